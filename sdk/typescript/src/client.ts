import { Login, type SignupResult } from "./auth.js";
import type { BindOptions, BoundRow, Values } from "./bound.js";
import { Connection } from "./connection.js";
import { Consumer, type ConsumeOptions, type TopicHandler } from "./consume.js";
import { KalamError } from "./errors.js";
import type { LiveEvent, SubscribeOptions } from "./events.js";
import { exportData, type ExportOptions } from "./exports.js";
import { filesOf, type ClientFiles } from "./files.js";
import { Groups } from "./groups.js";
import type { Call, Http } from "./http.js";
import { Inbox, type InboxOptions, type OnConversations } from "./inbox.js";
import { Live, type LiveOptions, type OnRows, type Stop } from "./live.js";
import { settle, type ClientOptions, type Settings } from "./options.js";
import type { Subscription } from "./subscription.js";
import { arrayReader, encodeParam, rowReader, type Param, type Row } from "./values.js";
import type { Column, DoctorReport, User, WireAnswer, WireResult } from "./wire.js";

/** Options for one request. */
export interface QueryOptions {
  /** The namespace for unqualified table names. Defaults to the client's. */
  namespace?: string;
  /** The user to act for. Defaults to the client's. */
  as?: string;
  /**
   * The group whose rows plain table names refer to, or "" for the user's own. Defaults to the
   * client's.
   */
  group?: string;
  /**
   * Makes a write idempotent: for 24 hours, the server applies a write with this id only once. The
   * default is a new unique id, which the client reuses when it retries the request.
   */
  requestId?: string;
  /**
   * Indicates that a request with this `requestId` was already sent and that its outcome is
   * unknown, for example before a page reload. If the retry fails permanently, the server records
   * that error for the id, so the original request has no effect if it arrives late.
   */
  retry?: boolean;
  /** The `seq` of an earlier write. Guarantees that a read sees that write. */
  minSeq?: string;
  /** Aborts the request. */
  signal?: AbortSignal;
  /** Returns each row as an array in the order of `columns`, which may then have equal names. */
  arrays?: boolean;
}

/** Options for `download`. */
export interface DownloadOptions extends Pick<QueryOptions, "namespace" | "as" | "group" | "minSeq" | "signal"> {
  /** One JSON object per line, which is the default, or CSV with a header. */
  format?: "ndjson" | "csv";
}

/** Options for `query` and `exec`. */
export interface StatementOptions extends QueryOptions {
  /**
   * Files to upload with the statement. `FILE('name')` in the SQL stores one in a FILE column. The
   * file and the row are stored atomically.
   */
  files?: Record<string, Blob>;
}

/** The result of one statement. */
export interface Result<T = Row> {
  /** The rows, as objects keyed by column name. */
  rows: T[];
  /** The columns, in order. */
  columns: Column[];
  /** The number of rows returned or changed. */
  rowCount: number;
  /** The status text of a statement that returns no rows. */
  message: string;
  /** The position of a write. Pass it as `minSeq` to make a later read see the write. */
  seq: string;
  /**
   * The server's warnings, for example about an unknown request field or a clause that has no
   * effect.
   */
  warnings: string[];
}

/** One statement in a transaction. */
export interface Statement {
  sql: string;
  /** The values for `$1` or `?` placeholders. */
  params?: Param[];
}

/** Sends requests to one server as one user. Create one with {@link createClient}. */
export class Client {
  /** Creates groups and manages their members. */
  readonly groups = new Groups(this);
  /**
   * The user's files in the client's namespace. Call it, as in `files("chat")`, for another
   * namespace.
   *
   * @example
   * await db.files("chat").put("notes/today.txt", "sunny", "text/plain");
   * const text = await (await db.files("chat").get("notes/today.txt")).text();
   */
  readonly files: ClientFiles;
  private readonly settings: Settings;
  private readonly auth: Login;
  private readonly http: Http;
  private readonly connection: Connection;
  private readonly consumers = new Set<{ stop(): void }>();
  private user: string | undefined;

  constructor(options: ClientOptions) {
    this.settings = settle(options);
    this.auth = new Login(this.settings, options.auth);
    this.http = this.auth.http;
    this.files = filesOf(this.http, this.settings);
    this.connection = new Connection(this.settings, this.auth);
    if (options.auth && "user" in options.auth) this.user = options.auth.user;
    if (options.auth && "tokens" in options.auth) this.user = options.auth.tokens.user.id;
  }

  /**
   * Runs one statement and returns its result. `params` are the values for `$1` or `?`
   * placeholders.
   *
   * @example
   * const { rows } = await db.query("SELECT * FROM chat.messages WHERE sender = $1", ["alice"]);
   */
  async query<T = Row>(sql: string, params: Param[] = [], o: StatementOptions = {}): Promise<Result<T>> {
    const results = await this.exec<T>(sql, params, o);
    if (results.length !== 1) {
      throw new KalamError("INVALID_PARAMETER",
        `query expects one result, but the SQL returned ${results.length}; use exec`);
    }
    return results[0]!;
  }

  /**
   * Runs one or more statements and returns the result of each.
   *
   * @example
   * const [tables, groups] = await db.exec("SHOW TABLES; SHOW GROUPS");
   */
  async exec<T = Row>(sql: string, params: Param[] = [], o: StatementOptions = {}): Promise<Result<T>[]> {
    return this.run(params.length > 0 ? { sql, params: params.map(encodeParam) } : { sql }, o);
  }

  /**
   * Runs statements atomically: either all of them take effect or none do. Returns the result of
   * each.
   *
   * @example
   * await db.transaction([
   *   { sql: "DELETE FROM chat.messages WHERE content = $1", params: ["draft"] },
   *   { sql: "INSERT INTO chat.messages (content) VALUES ($1)", params: ["final"] },
   * ]);
   */
  async transaction<T = Row>(statements: Statement[], o: QueryOptions = {}): Promise<Result<T>[]> {
    return this.run({ atomic: true, statements: statements.map(({ sql, params }) =>
      (params ? { sql, params: params.map(encodeParam) } : { sql })) }, o);
  }

  /**
   * Calls a procedure and returns the result of its last step. If the procedure ends with RAISE,
   * the error has the code `RAISED` and the procedure's own message.
   *
   * @example
   * const { rows } = await db.call("chat.say", ["hello"], { group: "room-42" });
   */
  async call<T = Row>(procedure: string, args: Param[] = [], o: QueryOptions = {}): Promise<Result<T>> {
    if (!/^([a-z]\w*\.)?[a-z]\w*$/i.test(procedure)) {
      throw new KalamError("INVALID_PARAMETER",
        `"${procedure}" is not a valid procedure name; use a name such as app.buy`);
    }
    if (!Array.isArray(args)) {
      throw new KalamError("INVALID_PARAMETER", "the arguments of a procedure must be an array");
    }
    return this.query<T>(`CALL ${procedure}(${args.map(() => "?").join(", ")})`, args, o);
  }

  /**
   * Calls `handler` for each message of a topic, and keeps the message hidden from other consumers
   * meanwhile. If the handler succeeds, the message is acknowledged; if it throws, the message is
   * delivered again. Resolves after `options.signal` or {@link close} has stopped the consumer and
   * its handlers have finished. Rejects on an error that a retry can't fix.
   *
   * @example
   * await db.consume("chat.questions", async ({ owner, payload }) => {
   *   console.log(owner, payload);
   * }, { group: "agents", concurrency: 4 });
   */
  async consume<T = Row>(topic: string, handler: TopicHandler<T>, options: ConsumeOptions): Promise<void> {
    const consumer = new Consumer(this, this.http, topic, handler, options);
    this.consumers.add(consumer);
    try {
      await consumer.run(this.settings.requestTimeoutMs);
    } finally {
      this.consumers.delete(consumer);
    }
  }

  /**
   * Runs one query, and returns a response whose body streams the rows, however many there are. If
   * the query fails midway, reading a CSV body fails, and NDJSON ends with a line `{"error": {...}}`.
   *
   * @example
   * const csv = await (await db.download("SELECT * FROM chat.messages", [], { format: "csv" })).text();
   */
  download(sql: string, params: Param[] = [], o: DownloadOptions = {}): Promise<Response> {
    const call = this.sqlCall(params.length > 0 ? { sql, params: params.map(encodeParam) } : { sql }, o);
    const Accept = o.format === "csv" ? "text/csv" : "application/x-ndjson";
    return this.http.send({ ...call, headers: { ...call.headers, Accept } }, (response) => response);
  }

  private async run<T>(what: object, o: StatementOptions): Promise<Result<T>[]> {
    const answer = await this.http.json<WireAnswer>(this.sqlCall(what, o));
    return answer.results.map((r) => this.result<T>(r, answer.warnings ?? [], o.arrays));
  }

  private sqlCall(what: object, o: StatementOptions): Call {
    const headers: Record<string, string> = {};
    if (o.as !== undefined) headers["X-USER-ID"] = o.as;
    if (o.minSeq) headers["X-Min-Seq"] = o.minSeq;
    if (o.retry) headers["X-Retry"] = "true";
    const namespace = o.namespace ?? this.settings.namespace;
    const json = {
      ...what,
      request_id: o.requestId ?? newID(),
      ...(namespace === undefined ? {} : { namespace_id: namespace }),
      group: (o.group ?? this.settings.group) || undefined,
    };
    return {
      method: "POST", path: "/v1/api/sql", headers, repeatable: true, signal: o.signal,
      ...(o.files ? formOf(json, o.files) : { json }),
    };
  }

  /**
   * Exports all of the user's data as a zip file, and resolves when it is ready to download.
   *
   * @example
   * const zip = await (await db.exportData()).blob();
   */
  exportData(options: ExportOptions = {}): Promise<Response> {
    return exportData(this.http, this.settings, options);
  }

  /**
   * Starts a live query. Calls `onRows` with the complete result, first with the current rows and
   * then after commits that change them. Returns a function that stops the query; its `loadOlder`
   * method loads more rows.
   *
   * @example
   * const stop = db.live("SELECT id, content FROM chat.messages", (rows) => console.log(rows));
   * // Later:
   * stop();
   */
  live<T = Row>(sql: string, onRows: OnRows<T>, options: LiveOptions = {}): Stop {
    const live = new Live(this.connection, sql, onRows as OnRows<Row>, options);
    return Object.assign(() => live.stop(), {
      loadOlder: (rows: number) => live.loadOlder(rows),
    });
  }

  /**
   * Starts a live query that delivers individual events: a snapshot, then changes in commit order.
   * To get the current result instead, use {@link Client.live}.
   *
   * @example
   * const subscription = db.subscribe("SELECT * FROM chat.messages", (event) => {
   *   if (event.type === "insert") console.log(event.rows);
   * });
   * // Later:
   * subscription.close();
   */
  subscribe(
    sql: string, onEvent: (event: LiveEvent) => void, options: SubscribeOptions = {},
  ): Subscription {
    return this.connection.subscribe(sql, onEvent, options);
  }

  /**
   * Subscribes to the user's conversations: every group with its newest message in `table` and its
   * unread count, newest first.
   *
   * @example
   * const inbox = db.inbox("chat.messages", (conversations) => console.log(conversations), {
   *   marks: "chat.read_marks",
   * });
   * await inbox.markRead("room-42");
   */
  inbox<T = Row>(table: string, onChange: OnConversations<T>, options: InboxOptions): Inbox<T> {
    return new Inbox(this, this.connection, table, onChange, options);
  }

  /**
   * Writes a row to a STREAM table and keeps it there while the client is connected, for example
   * to show who is online. `values` is keyed by column name; columns that have a default may be
   * omitted.
   *
   * @example
   * const row = db.bindRow("chat.presence", { state: "here" }, { group: "room-42" });
   * row.set({ state: "away" });
   * row.close();
   */
  bindRow(table: string, values: Values = {}, options: BindOptions = {}): BoundRow {
    return this.connection.bind(table, values, options);
  }

  /**
   * Logs in, and keeps only the tokens: once the login has ended, call this again. If the user
   * changes, live queries restart with the new user's rows.
   */
  async login(user: string, password: string): Promise<User> {
    return this.switchTo(await this.auth.login(user, password));
  }

  /**
   * Creates an account on a server with `auth.signup`, and logs in like {@link login}. If you give
   * an email address, the server sends a verification mail to it.
   */
  async signup(user: string, password: string, email?: string): Promise<SignupResult> {
    return this.switchTo(await this.auth.signup(user, password, email));
  }

  /** Verifies an address with the token from a verification mail. Needs no login. */
  async verifyEmail(token: string): Promise<void> {
    await this.auth.send("verify", { token });
  }

  /** Asks for a new verification mail to the user's address. */
  async sendVerification(): Promise<void> {
    await this.auth.send("verify/send", {}, false);
  }

  /** Asks for a mail with a reset link. Succeeds whether or not the address has an account. */
  async requestPasswordReset(email: string): Promise<void> {
    await this.auth.send("reset", { email });
  }

  /** Sets a new password with the token from a reset mail, and ends all of the account's logins. */
  async resetPassword(token: string, password: string): Promise<void> {
    await this.auth.send("reset/confirm", { token, password });
  }

  /**
   * Changes the user's password and ends all of their logins. This client continues with a new one,
   * and its live queries resume.
   */
  async changePassword(current: string, password: string): Promise<void> {
    await this.connection.suspendDuring(() => this.auth.changePassword(current, password));
  }

  private switchTo<U extends User>(u: U): U {
    if (this.user !== undefined && this.user !== u.id) this.connection.restart("user_changed");
    this.user = u.id;
    return u;
  }

  /** Refreshes the access token now. The client also does this automatically. */
  async refresh(): Promise<User> {
    return this.auth.refresh();
  }

  /** Logs out, and closes all live queries and bound rows. */
  async logout(): Promise<void> {
    this.user = undefined;
    this.connection.close(new KalamError("AUTH_REQUIRED", "logged out"));
    await this.auth.logout();
  }

  /** Returns the user that the client is authenticated as. */
  async me(): Promise<User> {
    return this.http.json<User>({ method: "GET", path: "/v1/api/auth/me", repeatable: true,
      brief: true });
  }

  /** Checks whether the server can run statements. Needs no login. */
  async health(): Promise<{ status: string; version: string }> {
    return this.http.json({
      method: "GET", path: "/v1/api/healthcheck", anonymous: true, repeatable: true,
      brief: true,
    });
  }

  /** Runs the checks of `kalam doctor` on the server. Requires the role dba or monitor. */
  doctor(signal?: AbortSignal): Promise<DoctorReport> {
    return this.http.json({ method: "GET", path: "/v1/api/doctor", repeatable: true, signal });
  }

  /** Returns the server's metrics in Prometheus's text format. Requires the role dba or monitor. */
  metrics(signal?: AbortSignal): Promise<string> {
    return this.http.send({
      method: "GET", path: "/metrics", headers: { Accept: "text/plain" }, repeatable: true, brief: true, signal,
    }, (response) => response.text());
  }

  /** Calls `listener` whenever the WebSocket connects or is lost. Replaces any earlier listener. */
  onConnection(listener: (connected: boolean, error?: KalamError) => void): void {
    this.connection.onChange = listener;
  }

  /** Closes all live queries, bound rows and the WebSocket, and stops all consumers. */
  close(): void {
    for (const consumer of this.consumers) consumer.stop();
    this.connection.close();
  }

  private result<T>(r: WireResult, warnings: string[], arrays = false): Result<T> {
    const read = (arrays ? arrayReader : rowReader)(r.schema, this.settings.bigint);
    return {
      rows: r.rows.map((values) => read(values) as T),
      columns: r.schema,
      rowCount: r.row_count,
      message: r.message ?? "",
      seq: r.seq ?? "",
      warnings: [...warnings, ...(r.warnings ?? [])],
    };
  }
}

/**
 * Creates a client. It does no I/O; the client logs in on its first request.
 *
 * @example
 * const db = createClient({
 *   url: "http://localhost:8080",
 *   auth: { user: "alice", password: "wonderland" },
 * });
 */
export function createClient(options: ClientOptions): Client {
  return new Client(options);
}

/** Returns a request with files as a form. */
function formOf(json: object, files: Record<string, Blob>): { body: FormData; size: number } {
  const body = new FormData();
  for (const [name, value] of Object.entries(json)) {
    if (value !== undefined) body.append(name, typeof value === "string" ? value : JSON.stringify(value));
  }
  let size = 0;
  for (const [name, file] of Object.entries(files)) {
    body.append(`file:${name}`, file, "name" in file ? String(file.name) : name);
    size += file.size;
  }
  return { body, size };
}

let lastIDTime = 0n;

/**
 * Returns an increasing time in nanoseconds and 64 random bits, as text. The server need not search
 * for an earlier copy of a request whose id is higher than all that it has.
 */
function newID(): string {
  const now = BigInt(Math.trunc(Date.now())) * 1_000_000n;
  lastIDTime = now > lastIDTime ? now : lastIDTime + 1n;
  let id = lastIDTime.toString(16).padStart(16, "0");
  for (const word of globalThis.crypto.getRandomValues(new Uint32Array(2))) {
    id += word.toString(16).padStart(8, "0");
  }
  return id;
}
