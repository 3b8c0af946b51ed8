import { Backoff, sleep } from "./backoff.js";
import { asError, KalamError } from "./errors.js";
import type { Http } from "./http.js";
import type { Requester, Result } from "./requests.js";
import { longestMs, TimeLimit } from "./time-limit.js";
import type { Param, Row } from "./values.js";

/** A message of a topic: one change to one row. */
export interface TopicMessage<T = Row> {
  partition: number;
  offset: number;
  /** The row's primary key, with commas between its columns. */
  key: string;
  /** The row. */
  payload: T;
  /** When the row changed. */
  time: Date;
  /** The id of the row's user or group, or null for a shared table. */
  owner: string | null;
  op: "INSERT" | "UPDATE" | "DELETE";
  /** The table, as `namespace.table`. */
  source: string;
}

/**
 * Processes one message. `signal` aborts when the consumer stops, and when the message could not be
 * kept hidden from other consumers.
 */
export type TopicHandler<T = Row> = (message: TopicMessage<T>, signal: AbortSignal) => unknown;

/** Options for `consume`. */
export interface ConsumeOptions {
  /** The consumer group, whose consumers share the messages. */
  group: string;
  /** How many messages are handled at once, up to 1,000. Defaults to 1. */
  concurrency?: number;
  /**
   * How long a message stays hidden after this process dies. It does not limit the handler's time.
   * Defaults to 60,000; the range is 100 ms to 24 days.
   */
  visibilityMs?: number;
  /** How long a message waits after the handler has failed, up to 30 days. Defaults to 5,000. */
  retryDelayMs?: number;
  /** Makes a new group skip the messages that already exist. */
  fromLatest?: boolean;
  /** Stops the consumer. */
  signal?: AbortSignal;
  /**
   * Receives the errors after which the consumer continues, including the handler's. Defaults to
   * `console.error`.
   */
  onError?: (error: unknown) => void;
}

interface MessageRow<T> extends Pick<TopicMessage<T>, "payload" | "op" | "source"> {
  partition_id: number;
  offset: unknown;
  key: string | null;
  timestamp_ms: unknown;
  user_id: string | null;
}

const waitMs = 20_000;
const settleMs = 30_000;
const longestDelayMs = 30 * 24 * 3_600_000;
const duration = (ms: number): string => `${Math.ceil(ms)}ms`;

/**
 * Takes one message per request. So an ACK never covers another message, and the server's order
 * holds however many handlers run.
 */
export class Consumer<T> {
  private readonly stopping = new AbortController();
  private readonly hiddenMs: number;
  private readonly delayMs: number;
  private readonly report: (error: unknown) => void;
  /** The login that started the consumer. */
  private epoch: number | undefined;

  constructor(
    private readonly db: Requester,
    private readonly http: Http,
    private readonly topic: string,
    private readonly handler: TopicHandler<T>,
    private readonly options: ConsumeOptions,
  ) {
    this.hiddenMs = options?.visibilityMs ?? 60_000;
    this.delayMs = options?.retryDelayMs ?? 5_000;
    this.report = options?.onError ?? ((error) => console.error(`consume ${topic}:`, error));
  }

  readonly stop = (): void => this.stopping.abort();

  /** Resolves once the consumer has stopped and all handlers have finished. */
  async run(requestTimeoutMs: number): Promise<void> {
    const concurrency = this.options?.concurrency ?? 1;
    const problem = !/^([a-z]\w*\.)?[a-z]\w*$/i.test(this.topic)
      ? `"${this.topic}" is not a valid topic name; use one such as app.orders`
      : !this.options?.group || typeof this.handler !== "function" ? "consume needs a handler and a group"
      : !(Number.isInteger(concurrency) && concurrency >= 1 && concurrency <= 1000)
        ? "concurrency must be an integer from 1 to 1000"
      : !(this.hiddenMs >= 100 && this.hiddenMs <= longestMs)
        ? "visibilityMs must be from 100 ms to 24 days"
      : !(this.delayMs >= 0 && this.delayMs <= longestDelayMs)
        ? "retryDelayMs must be from 0 to 30 days" : "";
    if (problem) throw new KalamError("INVALID_PARAMETER", problem);

    const { signal } = this.options;
    if (signal?.aborted) return;
    signal?.addEventListener("abort", this.stop);
    const wait = Math.min(waitMs, requestTimeoutMs / 2);
    const loops = await Promise.allSettled(Array.from({ length: concurrency },
      () => this.loop(wait).finally(this.stop)));
    signal?.removeEventListener("abort", this.stop);
    for (const loop of loops) if (loop.status === "rejected") throw loop.reason;
  }

  private async loop(wait: number): Promise<void> {
    const { signal } = this.stopping;
    const sql = `CONSUME FROM ${this.topic} GROUP ? LIMIT 1 WAIT ? VISIBILITY ?` +
      (this.options.fromLatest ? " FROM LATEST" : "");
    const params = [this.options.group, duration(wait), duration(this.hiddenMs)];
    const backoff = new Backoff();
    for (let failures = 0; !signal.aborted;) {
      let rows: MessageRow<T>[] = [];
      try {
        this.epoch ??= await this.http.credentials.bind();
        ({ rows } = await this.runStatement<MessageRow<T>>(sql, params, signal));
        failures = 0;
      } catch (error) {
        if (signal.aborted) return;
        if (!asError(error).retryable) throw error;
        this.report(error);
        await pause(backoff.after(++failures), signal);
      }
      for (const row of rows) await this.process(row);
    }
  }

  /** Calls the handler, and then sends ACK or NACK. */
  private async process(row: MessageRow<T>): Promise<void> {
    const stopping = this.stopping.signal;
    const handling = new AbortController();
    const handled = new AbortController();
    const abort = (): void => handling.abort(stopping.reason);
    if (stopping.aborted) abort();
    stopping.addEventListener("abort", abort);
    const lost = this.keepHidden(row, handled.signal).then(() => undefined, (error: unknown) => {
      handling.abort(error);
      return error;
    });
    let failure: { error: unknown } | undefined;
    try {
      await this.handler({
        partition: row.partition_id, offset: Number(row.offset), key: row.key ?? "", payload: row.payload,
        time: new Date(Number(row.timestamp_ms)), owner: row.user_id, op: row.op, source: row.source,
      }, handling.signal);
    } catch (error) {
      failure = { error };
    }
    handled.abort();
    stopping.removeEventListener("abort", abort);
    const loss = await lost;
    if (loss) this.report(loss);
    if (failure && !stopping.aborted) this.report(failure.error);
    if (failure && loss) return; // a NACK would take the message from its new consumer

    const delay = this.delayMs === 0 ? [] : [duration(this.delayMs)];
    const limit = new TimeLimit(settleMs);
    await (!failure ? this.send("ACK", row, "UPTO OFFSET ?", [], limit.signal)
      : stopping.aborted ? this.giveBack(row, limit.signal)
      : this.send("NACK", row, delay.length > 0 ? "OFFSET ? DELAY ?" : "OFFSET ?", delay, limit.signal))
      .finally(() => limit.end()).catch(this.report);
  }

  /**
   * Extends a message until `handled` aborts. Rejects if the server refuses, or if no attempt
   * succeeds within the visibility timeout.
   */
  private async keepHidden(row: MessageRow<T>, handled: AbortSignal): Promise<void> {
    const interval = this.hiddenMs / 4;
    let until = Date.now() + this.hiddenMs;
    while (await pause(interval, handled)) {
      const sent = Date.now();
      const attempt = new TimeLimit(Math.max(until - sent, interval), handled);
      try {
        await this.send("EXTEND", row, "OFFSET ? BY ?", [duration(this.hiddenMs)], attempt.signal);
        until = sent + this.hiddenMs;
      } catch (cause) {
        if (handled.aborted) return;
        const error = attempt.signal.aborted
          ? new KalamError("UNREACHABLE", "the server did not respond in time") : asError(cause);
        if (!error.retryable || until - Date.now() < interval) {
          throw new KalamError(error.code, `could not keep offset ${String(row.offset)} of partition ` +
            `${row.partition_id} hidden from other consumers: ${error.message}`, { cause });
        }
      } finally {
        attempt.end();
      }
    }
  }

  /** Gives a message back at once, without counting its delivery. */
  private giveBack(row: MessageRow<T>, signal: AbortSignal): Promise<unknown> {
    return this.http.json<object>({
      method: "POST", path: "/v1/api/topics/nack", signal, epoch: this.epoch,
      json: {
        topic_id: this.topic, group_id: this.options.group, partition_id: row.partition_id,
        offset: Number(row.offset), release: true,
      },
    }, (answer) => "dead_letter" in answer);
  }

  private send(
    verb: string, row: MessageRow<T>, clause: string, params: Param[], signal: AbortSignal,
  ): Promise<unknown> {
    return this.runStatement(`${verb} ${this.topic} GROUP ? PARTITION ? ${clause}`,
      [this.options.group, row.partition_id, String(row.offset), ...params], signal);
  }

  private runStatement<R>(sql: string, params: Param[], signal: AbortSignal): Promise<Result<R>> {
    return this.db.query<R>(sql, params, { signal, epoch: this.epoch });
  }
}

/** Waits, and returns false if the signal ended the wait. */
function pause(ms: number, signal: AbortSignal): Promise<boolean> {
  return sleep(ms, signal).then(() => true, () => false);
}
