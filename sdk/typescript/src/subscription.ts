import { KalamError, worthRetry } from "./errors.js";
import type { Change, LiveEvent, SubscribeOptions } from "./events.js";
import { callSafely } from "./listeners.js";
import { groupFor } from "./options.js";
import { leftGroup, Place } from "./place.js";
import type { Link, Tenant } from "./tenant.js";
import { decoder, encodeParam, type Row, type Value } from "./values.js";
import { serverWarnings } from "./warn.js";
import type { Column, Frame, Json, WireRow } from "./wire.js";

/** The changes of one commit that are held back until it is whole, at most. */
const maxCommit = 1 << 20;

/** The phases of a subscription. */
const idle = 0;
const active = 1;
const ended = 2;

/**
 * A live query that delivers individual events. After a lost connection it resumes from the last
 * delivered commit, so no event is lost or repeated. Create one with `subscribe`.
 */
export class Subscription implements Tenant {
  /** @internal */
  id = "";
  /**
   * @internal Called where a query over all groups may have others than before: with a snapshot, which is
   * `anew`, with the group that was left, and when a cursor comes behind no change, as of groups without rows.
   */
  onGroups: (anew: boolean, left?: string) => void = () => undefined;
  /** @internal Called when the server has accepted the query; `altered` if it resumes after a change of its table. */
  onAccepted: ((altered: boolean) => void) | undefined;
  /** @internal Called when `omittedGroups` changes. */
  onOmitted: (groups: number) => void = () => undefined;

  // idle: to be sent when notBefore has passed; active: sent on this connection
  private phase: typeof idle | typeof active | typeof ended = idle;
  /** @internal */
  notBefore = 0;
  /** @internal */
  encodedParams: Json[] | undefined;
  private failures = 0;
  /** @internal */
  schema: Column[] = [];
  /** @internal */
  keyColumns: string[] | undefined;
  private noted: string[] = [];
  private omitted = 0;
  /** @internal */
  version = -1;
  private decoders = new Map<string, (v: Json) => Value>();
  private pending: Change[] = [];
  private lastChange: Frame | undefined;
  /** @internal */
  place: Place;
  private snapshotReady = false; // the snapshot is whole, so the cursor counts
  private told?: boolean; // a ready snapshot was told
  private begun?: boolean; // a part of one was told, or a change
  private grown = 0; // rows that were asked for behind a window
  private widened?: boolean; // the window has more rows than its LIMIT
  private asked?: boolean; // load_older was sent and not answered

  /** @internal */
  constructor(
    private readonly connection: Link,
    readonly sql: string,
    private readonly onEvent: (event: LiveEvent) => void,
    private readonly ownOptions: SubscribeOptions,
  ) {
    this.place = new Place(ownOptions.from);
    this.encodedParams = ownOptions.params?.map(encodeParam);
  }

  /**
   * The position to pass as `from` to resume in another subscription; undefined until the first
   * snapshot is complete. For a query over all groups, resuming may repeat changes that were
   * already delivered.
   */
  get cursor(): string | undefined {
    return this.place.cursor;
  }

  /** The primary key columns in key order, if the query selects all of them. */
  get key(): string[] | undefined {
    return this.keyColumns;
  }

  /**
   * The server's warnings about the query, for example about a failed conversion. A later row
   * can add one.
   */
  get warnings(): string[] {
    return this.noted;
  }

  /**
   * The number of the user's groups that a query over all groups does not follow at present,
   * usually because there are more than the server's setting `live.groups`.
   */
  get omittedGroups(): number {
    return this.omitted;
  }

  /** Whether the subscription has ended. */
  get closed(): boolean {
    return this.phase === ended;
  }

  /**
   * Extends the window of a query with ORDER BY and LIMIT by the given number of rows, which then
   * receive changes too. The rows arrive in an `older` event, and one event may answer several
   * calls. After a lost connection, the client requests the extended window again.
   */
  loadOlder(rows: number): void {
    if (!Number.isInteger(rows) || rows < 1) {
      throw new KalamError("INVALID_PARAMETER", `the number of rows must be a positive integer, got ${rows}`);
    }
    if (this.phase === ended) throw new KalamError("CANCELLED", "the query has ended");
    this.grown += rows;
    if (this.phase === active && this.snapshotReady && this.told) this.ask(rows);
  }

  /** Ends the subscription. No events are delivered afterwards. */
  close(): void {
    this.end(undefined);
  }

  /** @internal Drops what is known: a resync is told and a new snapshot follows. */
  restart(reason: string): void {
    if (this.phase === ended) return;
    this.leave();
    this.resync(reason);
    this.connection.look();
  }

  /** @internal */
  get due(): number {
    return this.phase === idle ? this.notBefore : Infinity;
  }

  /** @internal */
  begin(): void {
    this.connection.start(this);
  }

  /** @internal Returns the message that subscribes under an id. */
  open(id: string): object {
    if (this.grown > 0 || this.widened) this.place.clear(); // no base of a window that begins small again
    const { namespace, as, policy, batchSize, lastRows } = this.ownOptions;
    const o = { ...this.place.options, policy, batch_size: batchSize, last_rows: lastRows };
    this.snapshotReady = this.place.cursor !== undefined;
    if (!this.snapshotReady && this.begun) this.resync("reconnected");
    this.phase = active;
    this.id = id;
    const { settings } = this.connection;
    return { type: "subscribe", subscription: { // JSON leaves out what is undefined
      id, sql: this.sql, params: this.encodedParams, namespace: namespace ?? settings.namespace,
      as: as ?? settings.as, group: groupFor(this.ownOptions, settings), options: o,
    } };
  }

  /** @internal Forgets the connection's part. */
  drop(): void {
    if (this.phase !== active) return;
    this.phase = idle;
    this.id = "";
    this.pending = [];
    this.asked = false;
  }

  /** @internal */
  end(error: KalamError | undefined): void {
    if (this.phase === ended) return;
    this.leave();
    this.phase = ended;
    this.connection.remove(this);
    if (error) callSafely(() => this.ownOptions.onError?.(error));
  }

  /** @internal Tells why nothing comes for now. */
  wait(error: KalamError): void {
    callSafely(() => this.ownOptions.onWait?.(error));
  }

  /** @internal Takes a message of the server about this subscription. */
  handle(f: Frame): void {
    let altered;
    switch (f.type) {
      case "subscription_ack":
        this.failures = 0;
        this.noted = serverWarnings(f, this.connection.settings);
        this.noteOmitted(f);
        altered = this.adopt(f) && this.snapshotReady;
        this.onAccepted?.(altered);
        break;
      case "warning":
        this.noted = [...new Set([...this.noted, ...serverWarnings(f, this.connection.settings)])];
        break;
      case "schema":
        this.adopt(f);
        break;
      case "initial_data_batch":
        this.batch(f);
        break;
      case "change":
        this.lastChange = f;
        this.change(f);
        break;
      case "append":
        this.change(expandAppend(f, this.lastChange!));
        break;
      case "progress":
        if (this.snapshotReady && this.pending.length === 0) this.place.reach(f.cursor, f.seq);
        this.noteOmitted(f);
        if (f.regrouped) this.onGroups(false);
        break;
      case "resync":
        this.resync(f.reason ?? "");
        break;
      case "unsubscribed":
        if (this.snapshotReady && f.cursor !== undefined) this.place.reach(f.cursor);
        this.refused(endOf(f.reason));
        break;
      case "error":
        this.refused(frameError(f));
        break;
    }
  }

  private noteOmitted({ omitted_groups: groups = 0 }: Frame): void {
    if (groups === this.omitted) return;
    this.omitted = groups;
    this.onOmitted(groups);
  }

  private leave(): void {
    if (this.phase === active) {
      this.connection.send({ type: "unsubscribe", subscription_id: this.id });
    }
    this.connection.forget(this);
    this.drop();
  }

  private resync(reason: string): void {
    this.place.clear();
    this.snapshotReady = this.told = this.begun = this.asked = false;
    this.pending = [];
    this.tell({ type: "resync", reason });
  }

  private ask(rows: number): void {
    this.asked = true;
    this.connection.send({ type: "load_older", subscription_id: this.id, count: rows });
  }

  private tell(event: LiveEvent): void {
    callSafely(() => {
      if (this.phase !== ended) this.onEvent(event);
    });
  }

  /** Takes the columns of a message, and reports whether they or the table were altered. */
  private adopt(f: Frame): boolean {
    // The version is that of one table, so it misses a change of a view or of a joined table.
    const changed = this.version >= 0 && JSON.stringify([f.schema_version, f.schema]) !== JSON.stringify([this.version, this.schema]);
    this.version = f.schema_version ?? 0;
    this.schema = f.schema ?? [];
    this.keyColumns = f.key;
    this.decoders.clear();
    for (const c of this.schema) {
      const d = decoder(c, this.connection.settings.bigint);
      if (d) this.decoders.set(c.name, d);
    }
    if (changed) {
      this.pending = []; // a commit that had begun is told again
      this.tell({ type: "schema", schema: this.schema });
    }
    return changed;
  }

  private decodeRows(rows: WireRow[] | undefined): Row[] {
    if (!rows) return [];
    if (this.decoders.size === 0) return rows;
    return rows.map((r) => {
      const row: Row = { ...r };
      for (const [name, decode] of this.decoders) {
        if (name in r) row[name] = decode(r[name]!);
      }
      return row;
    });
  }

  private batch(f: Frame): void {
    const done = f.batch_control?.status === "ready";
    const rows = this.decodeRows(f.rows);
    if (this.told && (this.asked || rows.length > 0)) { // each request may get its own response
      this.asked = false;
      this.widened = true;
      const more = f.batch_control?.has_more === true;
      this.tell({ type: "older", rows, more, schema: this.schema });
      return;
    }
    if (this.snapshotReady && rows.length === 0 && this.told) return; // resumed
    if (done) {
      this.snapshotReady = true;
      this.place.reach(f.batch_control?.cursor, f.batch_control?.last_seq_id);
    }
    this.begun = true;
    this.told ||= done;
    const grows = done && this.grown > 0;
    if (grows) this.ask(this.grown);
    if (done) this.onGroups(true);
    this.tell({ type: "snapshot", rows, ready: done, grows, schema: this.schema });
    if (!done && this.phase === active) this.connection.send({ type: "next_batch", subscription_id: this.id });
  }

  private change(f: Frame): void {
    if (this.place.passed(f)) return;
    if (this.pending.length >= maxCommit) {
      this.end(new KalamError("RESULT_TOO_LARGE",
        `a commit has more than ${maxCommit} changes; narrow the query with WHERE`));
      return;
    }
    const left = leftGroup(f);
    this.pending.push({
      type: f.change_type ?? "update",
      ...((f.reason === "enter" || f.reason === "leave") && { reason: f.reason }),
      rows: this.decodeRows(f.rows), old: this.decodeRows(f.old_values), seq: f.seq ?? "0", commit: f.commit === true,
      ...(f.position !== undefined && { position: f.position }),
      ...(f.append !== undefined && { append: f.append }),
      ...(left !== undefined && { leftGroup: left }),
      schema: this.schema,
    });
    if (!f.commit) return;
    const commit = this.pending;
    this.pending = [];
    this.begun = true;
    if (left !== undefined) this.onGroups(false, left);
    for (const e of commit) {
      if (e.commit && this.snapshotReady) this.place.told(f);
      this.tell(e);
    }
  }

  /** Decides after an error whether to try again. */
  private refused(error: KalamError): void {
    const { code } = error;
    if (this.asked && ["INVALID_PARAMETER", "LIVE_UNSUPPORTED_QUERY", "UNSUPPORTED"].includes(code)) {
      this.asked = false; // the query itself goes on
      this.grown = 0;
      this.tell({ type: "older", rows: [], more: false, error, schema: this.schema });
      return;
    }
    this.connection.forget(this);
    this.drop();
    if (code === "CURSOR_TOO_OLD" && this.place.cursor !== undefined) {
      this.resync(code);
    } else if (worthRetry(error) && !(code === "SLOW_CONSUMER" && this.ownOptions.policy === "disconnect")) {
      this.notBefore = Date.now() + this.connection.backoff.after(++this.failures);
      this.wait(error);
    } else {
      this.end(error);
    }
    this.connection.look();
  }
}

/** Returns the change that the message `append` stands for: the previous one, with more text. */
function expandAppend({ seq, row_seq = seq, offset, text }: Frame, last: Frame): Frame {
  const rows = last.rows!.map((row) => "_seq" in row ? { ...row, _seq: row_seq! } : row);
  return { ...last, seq: seq!, rows, append: { ...last.append!, offset: offset!, text: text! } };
}

/**
 * The code and the cause for each reason that the server gives when it ends a live query. Any other
 * reason is CANCELLED, so the query stays ended.
 */
const endings: Record<string, [code: string, cause: string]> = {
  table_dropped: ["TABLE_NOT_FOUND", "its table was dropped"],
  schema_changed: ["CANCELLED", "its table was altered"],
  table_truncated: ["CANCELLED", "its table was truncated"],
  access_revoked: ["PERMISSION_DENIED", "you may no longer read its rows"],
  slow_consumer: ["SLOW_CONSUMER", "the client fell too far behind"],
  moved: ["NOT_LEADER", "its shard has moved"],
  shutting_down: ["SHUTTING_DOWN", "the server is shutting down"],
};

function endOf(reason = ""): KalamError {
  const [code, cause] = endings[reason] ?? ["CANCELLED", `the server gave the reason "${reason}"`];
  return new KalamError(code, `the live query ended because ${cause}`);
}

/** Returns the error in a message of the type `error` or `auth_error`. */
export function frameError(f: Frame): KalamError {
  return new KalamError(f.code ?? "INTERNAL", f.message ?? "", f);
}
