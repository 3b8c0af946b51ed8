import { sleep, type Backoff } from "./backoff.js";
import { BoundRow, type BindOptions, type Values } from "./bound.js";
import { asError, foreignErrors, KalamError, LoginChanged, notFromServer } from "./errors.js";
import type { LiveEvent, SubscribeOptions } from "./events.js";
import type { Credentials } from "./http.js";
import { callSafely } from "./listeners.js";
import type { Settings, SocketLike } from "./options.js";
import { blameOrigin } from "./origin.js";
import { frameError, Subscription } from "./subscription.js";
import type { Link, Receiver, Tenant } from "./tenant.js";
import { longestMs } from "./time-limit.js";
import { confirms, parseCloseReason, type Frame, type WireAnswer } from "./wire.js";

/** How long an opening, and a connection without subscriptions, may take. */
const openTimeoutMs = 10_000;
const idleMs = 1_000;
/** How long an old connection has to show that it lives, once the page or its network is back. */
const awakeMs = 3_000;
/** The pings without an answer after which a connection is given up. */
const unansweredPings = 2;
/** How long the close event may take after the error event. */
const errorMs = 50;
/** How long an answer of getToken counts for the server's messages. */
const recheckMs = 1_000;

/**
 * The one WebSocket of a client: open while it has tenants, opened again when it is lost. Whoever
 * listens to `onChange` learns of both.
 */
export class Connection implements Link {
  readonly backoff: Backoff;
  onChange: (connected: boolean, error?: KalamError) => void = () => undefined;
  /** Called when the client is closed. */
  declare onClose: (() => void) | undefined;

  private readonly tenants = new Set<Tenant>();
  /** The new tenants, while it is not known whether the socket's user is still signed in. */
  private readonly unchecked = new Set<Tenant>();
  private readonly byID = new Map<string, Receiver>();
  private readonly queries = new Map<string, Answered>();
  private lastID = 0;
  private socket: SocketLike | undefined;
  private admitted?: boolean; // tenants may send
  private reached = false; // they could be once
  private opening: object | undefined; // identifies the attempt that waits for a token
  private failures = 0;
  private unanswered = 0; // pings since the server was heard last
  private asleep: (() => void) | undefined; // ends listening for the page to come back
  private bearer: string | undefined; // what the connection goes by
  private expired: string | undefined; // what the server called expired
  private readonly timers: Partial<Record<Timer, ReturnType<typeof setTimeout>>> = {};
  private closed?: boolean;
  /** No socket is opened while this is above 0. */
  suspensions = 0;

  constructor(
    readonly settings: Settings,
    private readonly credentials: Credentials,
  ) {
    this.backoff = settings.backoff;
  }

  /** With `notBefore` set to Infinity, nothing is sent until the caller changes that. */
  subscribe(
    sql: string, onEvent: (event: LiveEvent) => void, options: SubscribeOptions, notBefore = 0,
  ): Subscription {
    const s = new Subscription(this, sql, onEvent, options);
    s.notBefore = notBefore;
    this.addTenant(s);
    this.look();
    return s;
  }

  bind(table: string, values: Values, options: BindOptions): BoundRow {
    const row = new BoundRow(this, table, values, options);
    this.addTenant(row);
    row.renew();
    return row;
  }

  private addTenant(t: Tenant): void {
    if (this.closed) throw new KalamError("CANCELLED", "the client was closed");
    if (!this.settings.WebSocket) {
      throw new KalamError("UNSUPPORTED",
        "there is no WebSocket; pass a class as the WebSocket option");
    }
    this.tenants.add(t);
    void this.check(t);
  }

  /** Holds a tenant back until getToken has told who is signed in. */
  private async check(t: Tenant): Promise<void> {
    for (let failures = 1; this.tenants.has(t); failures++) {
      const epoch = this.credentials.bind();
      if (typeof epoch === "number") break;
      this.unchecked.add(t);
      try {
        await epoch;
        break;
      } catch (thrown) {
        const error = asError(thrown);
        if (error.retryable) t.wait(error);
        else t.end(error);
        await sleep(this.backoff.after(failures));
      }
    }
    if (this.unchecked.delete(t)) this.look();
  }

  /** Ends all tenants, and the connection. */
  close(error?: KalamError): void {
    this.closed = error === undefined;
    for (const t of [...this.tenants]) t.end(error);
    this.disconnect();
    if (!error) this.onClose?.();
  }

  /** Connects as another user. Live queries start anew. If there was a user before, their bound rows end. */
  restart(reason: string, hadUser: boolean): void {
    this.disconnect();
    for (const t of [...this.tenants]) {
      if (hadUser && t instanceof BoundRow) t.end(new LoginChanged());
      else t.restart(reason);
    }
    this.look();
  }

  /** Stays disconnected while `replaceLogin` runs, so that tenants resume with the new login. */
  async suspendDuring<T>(replaceLogin: () => Promise<T>): Promise<T> {
    this.suspensions++;
    const connected = this.admitted;
    this.disconnect();
    if (connected) callSafely(() => this.onChange(false));
    try {
      return await replaceLogin();
    } finally {
      this.suspensions--;
      this.look();
    }
  }

  /** Does what is to be done: opens, has tenants send, or closes what nobody needs. */
  look(): void {
    if (this.tenants.size === 0) {
      this.asleep?.();
      this.asleep = undefined;
      this.cancel("reconnect");
      if (this.socket) this.startTimer("idle", idleMs, () => this.tenants.size === 0 && this.disconnect());
      return;
    }
    this.asleep ??= this.settings.lifecycle.add((event) => event !== "pause" && this.awake());
    this.cancel("idle");
    if (!this.socket) {
      if (!this.opening && this.suspensions === 0 && this.timers.reconnect === undefined) void this.connect();
      return;
    }
    if (!this.admitted) return;
    const now = Date.now();
    let next = Infinity;
    for (const t of this.tenants) {
      if (this.unchecked.has(t)) continue;
      if (t.due > now) next = Math.min(next, t.due - now);
      else t.begin();
    }
    if (next < Infinity) this.startTimer("retry", Math.min(next, longestMs), () => this.look());
  }

  send(message: object): void {
    try {
      this.socket?.send(JSON.stringify(message));
    } catch {
      // it is closing, which is told by its own event
    }
  }

  /** Sends what opens a live query, under an id that its messages will have. */
  start(s: Receiver): void {
    const id = `s${++this.lastID}`;
    this.byID.set(id, s);
    this.send(s.open(id));
  }

  /** Runs a statement on this connection. Without one, or when it is lost, that is UNREACHABLE. */
  query(what: object): Promise<WireAnswer> {
    return new Promise((resolve, reject) => {
      if (!this.admitted) return reject(lostError());
      const id = `q${++this.lastID}`;
      this.queries.set(id, { resolve, reject });
      this.send({ type: "query", id, ...what });
    });
  }

  forget(s: Receiver): void {
    this.byID.delete(s.id);
  }

  remove(t: Tenant): void {
    this.tenants.delete(t);
    this.look();
  }

  private async connect(): Promise<void> {
    const attempt = this.opening = {};
    try {
      const token = await this.credentials.token(this.expired);
      if (this.opening !== attempt) return; // the token may be that of the last user
      if (this.tenants.size > 0 && !this.socket && this.suspensions === 0) this.dial(token);
      this.expired = this.opening = undefined;
    } catch (thrown) {
      if (this.opening !== attempt) return;
      this.opening = undefined;
      const error = asError(thrown);
      // Running queries outlast what getToken throws. With tokens the URL is right, so a gateway has answered the refresh.
      this.lost(error, error.retryable || (this.reached && error !== thrown) || (foreignErrors.has(error) && !!this.credentials.tokens));
    }
  }

  private dial(token: string | undefined): void {
    const socket = new this.settings.WebSocket!(this.settings.url.replace(/^http/, "ws") + "/v1/ws");
    this.socket = socket;
    this.bearer = token;
    const mine = (f: (event: any) => void) => (event: unknown): void => {
      if (this.socket === socket) f(event); // else it was given up
    };
    socket.onopen = mine(() => {
      if (token === undefined) this.admit();
      else {
        this.send({ type: "authenticate", method: "jwt", token, features: ["append"], on_disconnect: this.settings.onDisconnect });
      }
    });
    // Messages wait until getToken has told who is signed in. Pongs do too, so a long wait ends the connection.
    const held: unknown[] = [];
    const release = (): void => held.splice(0).forEach(mine((data) => this.receive(data)));
    socket.onmessage = mine((event: { data: unknown }) => {
      if (held.push(event.data) > 1) return;
      const epoch = Math.abs(Date.now() - this.credentials.answeredAt) < recheckMs ? 0 : this.credentials.bind();
      if (typeof epoch === "number") release();
      else epoch.then(release, mine((thrown) => this.ended(asError(thrown), true)));
    });
    // The close event follows and says more, but not on every platform.
    socket.onerror = mine(() => this.startTimer("error", errorMs, () => {
      if (this.socket === socket) this.interrupt("the connection failed");
    }));
    socket.onclose = mine((event: { code?: number; reason?: unknown }) => {
      const r = parseCloseReason(String(event.reason ?? ""));
      const code = r.code || (r.reconnect ? "UNREACHABLE" : "CANCELLED");
      this.ended(new KalamError(code, r.message || "the connection was lost"), r.reconnect === true);
    });
    this.limitOpening(openTimeoutMs);
  }

  private limitOpening(ms: number): void {
    this.startTimer("open", ms, () => this.interrupt("the server did not respond in time"));
  }

  private admit(): void {
    if (this.admitted) return;
    this.admitted = this.reached = true;
    this.failures = 0;
    this.cancel("open");
    this.unanswered = 0;
    this.probe(this.settings.pingIntervalMs);
    callSafely(() => this.onChange(true));
    this.look();
  }

  private receive(data: unknown): void {
    let f: Frame & WireAnswer;
    try {
      f = JSON.parse(String(data)) as typeof f;
      if (f.type === "result" && !f.error?.code && !confirms(f)) throw notFromServer();
    } catch {
      this.interrupt("the response is not from a KalamDB server");
      return;
    }
    this.unanswered = 0;
    if (f.reason === "access_revoked") this.checkLogin();
    if (f.subscription_id !== undefined) {
      this.byID.get(f.subscription_id)?.handle(f);
      return;
    }
    switch (f.type) {
      case "auth_success":
        this.admit();
        break;
      case "result":
        this.queries.get(f.id ?? "")?.resolve(f);
        this.queries.delete(f.id ?? "");
        break;
      case "auth_expiring":
        void this.renewToken();
        break;
      case "auth_error":
      case "error": {
        const e = frameError(f);
        this.ended(e, e.retryable);
        break;
      }
    }
  }

  /** Finds out whether the server has ended the login, so that the application is told. */
  private checkLogin(): void {
    if (this.credentials.refreshable) this.credentials.token(this.bearer).catch(() => undefined);
  }

  /** Replaces the token in place; the subscriptions stay. */
  private async renewToken(): Promise<void> {
    if (!this.credentials.renewable) return;
    const socket = this.socket;
    try {
      const token = await this.credentials.token(this.bearer);
      if (this.socket !== socket) return;
      this.bearer = token;
      this.send({ type: "authenticate", method: "jwt", token });
    } catch {
      // the server ends the connection, and opening another meets the same error
    }
  }

  /**
   * Asks for a sign of life each interval. Unanswered pings count, not the time: that of a page in
   * the background goes in leaps.
   */
  private probe(after: number, afterWake?: boolean): void {
    this.startTimer("ping", after, () => {
      if (this.unanswered >= unansweredPings) {
        this.interrupt("the server stopped responding to pings");
        if (afterWake) this.settings.lifecycle.emit("wake", true); // the requests' connections are dead too
        return;
      }
      this.ping();
      this.probe(this.settings.pingIntervalMs);
    });
  }

  private ping(): void {
    this.unanswered++;
    this.send({ type: "ping" });
  }

  /** Connects at once, or finds out soon whether the connection is still one. */
  private awake(): void {
    if (this.timers.reconnect !== undefined) {
      this.cancel("reconnect");
      this.failures = 0;
      this.look();
    } else if (this.admitted && globalThis.navigator?.onLine === false) {
      this.interrupt();
    } else if (this.admitted) {
      this.unanswered = unansweredPings - 1;
      this.ping();
      this.probe(Math.min(awakeMs, this.settings.pingIntervalMs), true);
    } else if (this.socket) this.limitOpening(awakeMs);
  }

  /** Gives the socket up, and connects again. */
  private interrupt(why?: string): void {
    this.ended(lostError(why), true);
  }

  private ended(error: KalamError, reconnect: boolean): void {
    if (error.code === "TOKEN_EXPIRED" && this.credentials.renewable) {
      this.expired = this.bearer;
      reconnect = true;
    }
    if (/^(INVALID_CREDENTIALS|ACCOUNT_SUSPENDED|PERMISSION_DENIED)$/.test(error.code)) this.checkLogin();
    this.disconnect();
    callSafely(() => this.onChange(false, error));
    this.lost(error, reconnect);
    if (reconnect && !this.reached) void this.explain(error);
  }

  /** Tells those who wait where the page is to blame. */
  private async explain(error: KalamError): Promise<void> {
    const better = await blameOrigin(this.settings, error);
    if (better === error || this.reached) return;
    for (const t of [...this.tenants]) t.wait(better);
  }

  private lost(error: KalamError, reconnect: boolean): void {
    if (!reconnect) {
      for (const t of [...this.tenants]) t.end(error);
      return;
    }
    if (this.tenants.size === 0) return;
    for (const t of [...this.tenants]) t.wait(error);
    this.startTimer("reconnect", this.backoff.after(++this.failures), () => this.look());
  }

  /** Lets go of the socket; tenants begin again on the next one. */
  private disconnect(): void {
    const socket = this.socket;
    this.socket = this.opening = undefined;
    this.admitted = false;
    for (const t of Object.keys(this.timers) as Timer[]) this.cancel(t);
    this.byID.clear();
    for (const q of this.queries.values()) q.reject(lostError());
    this.queries.clear();
    for (const t of this.tenants) t.drop();
    if (!socket) return;
    socket.onerror = () => undefined; // what it tells now is of no interest
    try {
      socket.close(1000);
    } catch {
      // it was not open yet
    }
  }

  private startTimer(timer: Timer, ms: number, f: () => void): void {
    this.cancel(timer);
    this.timers[timer] = setTimeout(() => {
      delete this.timers[timer];
      f();
    }, ms);
  }

  private cancel(timer: Timer): void {
    clearTimeout(this.timers[timer]);
    delete this.timers[timer];
  }
}

interface Answered {
  resolve: (answer: WireAnswer) => void;
  reject: (error: KalamError) => void;
}

function lostError(why = "the connection was lost"): KalamError {
  return new KalamError("UNREACHABLE", why);
}

type Timer = "idle" | "reconnect" | "retry" | "open" | "ping" | "error";
