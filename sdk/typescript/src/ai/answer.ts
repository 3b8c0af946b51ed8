import type { UIMessage, UIMessageChunk } from "ai";
import { sleep } from "../backoff.js";
import type { Client } from "../client.js";
import { asError, KalamError } from "../errors.js";
import { callSafely } from "../listeners.js";
import { ChatFiles } from "./files.js";
import { modelHistory } from "./history.js";
import { StreamingInputs } from "./inputs.js";
import { messageOf, parseChunks } from "./messages.js";
import { parseRequest, Refusal } from "./plan.js";
import { concludeAttempt, hasContent } from "./regenerate.js";
import type { AnswerStatus, FinalStatus } from "./state.js";
import { ChatTable, type TableOptions } from "./table.js";
import { beginTurn, type Turn } from "./turn.js";

/** The pause between two appends. Chunks that arrive meanwhile are written together. */
const appendPauseMs = 40;
/** How often the writer checks for a stop. It polls so that the server needs no WebSocket. */
const pollMs = 250;
/** The number of unwritten characters above which the model's stream is not read. */
const maxPending = 1 << 20;
/** The most characters in an append of several chunks, so that a chunk which is too large fails alone. */
const maxBatch = 1 << 17;
const heartbeatsPerTimeout = 6;
/** How long the response waits for the answer's id. A transport of release 0.3 reads the id only once. */
const messageIdWaitMs = 500;
/** How long a stream may take to end after a stop, for a call with incomplete input to count as not run. */
const streamEndWaitMs = 250;
const filteredText = "The provider's content filter ended the answer.";
const tooLongText = "The model reached its output limit before the end of the answer.";

/** Calls the model with the chat's stored history. Pass `abortSignal` on, so that a stop ends the call. */
export type Generate<M extends UIMessage = UIMessage> = (call: { messages: M[]; abortSignal: AbortSignal }) =>
  ReadableStream<UIMessageChunk> | PromiseLike<ReadableStream<UIMessageChunk>>;

/** Options for {@link streamAnswer}. */
export interface AnswerOptions extends TableOptions {
  /** How long devices wait for a sign of life from this process before the answer fails. Defaults to 30000. */
  timeoutMs?: number;
  /** The most messages that the model gets. Older ones are left out, half of this number at a time. Defaults to all. */
  maxMessages?: number;
  /** The most bytes of files that the model gets. Older files become notes. Defaults to 12 MiB. */
  maxFileBytes?: number;
  /** The memory of this process for the messages and files that it has read. Defaults to 64 MiB. */
  cacheBytes?: number;
  /** Whether to store attachments as files. Defaults to the transport's option of this name. */
  fileReferences?: boolean;
  /** Receives the errors of `generate`, of writing the answer and of files. Defaults to `console.error`. */
  onError?: (error: unknown) => void;
}

/** The result of {@link streamAnswer}. */
export interface Answer {
  /** The response for the transport. Its status is 400, 403, 409 or 413 if the request was refused. */
  response: Response;
  /** Resolves when the answer has ended, and never rejects. A serverless function must wait for it. */
  done: Promise<void>;
}

/**
 * Handles a request of `KalamChatTransport`, given its parsed JSON body. Stores the new messages,
 * and returns while the stream from `generate` is being written to the table.
 */
export async function streamAnswer<M extends UIMessage = UIMessage>(
  db: Client, body: unknown, generate: Generate<M>, options: AnswerOptions = {},
): Promise<Answer> {
  const { timeoutMs = 30_000, maxMessages = Infinity, maxFileBytes = 12 << 20, cacheBytes = 64 << 20 } = options;
  const onError = (error: unknown): void => callSafely(() => (options.onError ?? console.error)(error));
  if (!Number.isInteger(timeoutMs) || timeoutMs < 1000 || timeoutMs > 86_400_000) {
    throw new KalamError("INVALID_PARAMETER", `timeoutMs must be an integer from 1000 to 86400000, got ${timeoutMs}`);
  }
  checkLimit("maxMessages", maxMessages, 2);
  checkLimit("maxFileBytes", maxFileBytes, 0);
  checkLimit("cacheBytes", cacheBytes, 0);
  try {
    const request = parseRequest(body);
    const table = new ChatTable(db, request.id, options);
    const files = new ChatFiles(table);
    const fileReferences = options.fileReferences ?? request.fileReferences === true;
    const turnOptions = { timeoutMs, maxMessages, maxFileBytes, cacheBytes, fileReferences, onError };
    const turn = await beginTurn(table, files, request, turnOptions);
    const writer = new AnswerWriter(table, turn, timeoutMs, onError);
    const done = writer.run(async (abortSignal) => {
      const messages = structuredClone(await modelHistory(turn.messages, files, turnOptions)) as M[];
      abortSignal.throwIfAborted();
      return generate({ messages, abortSignal });
    }).then(async () => {
      await files.deleteUnused(turn.removedFiles);
      await files.sweep(turn.user);
    }).catch(onError);
    await writer.firstChunk();
    return { response: Response.json({ answerId: turn.rowId, group: options.group }), done };
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return { response: new Response(error.message, { status: error.status }), done: Promise.resolve() };
  }
}

function checkLimit(name: string, value: number, min: number): void {
  if (value >= min && (Number.isInteger(value) || value === Infinity)) return;
  throw new KalamError("INVALID_PARAMETER", `${name} must be an integer of at least ${min}, got ${value}`);
}

const hasCall = (lines: string): boolean => lines.includes('"toolCallId"');
const hasText = (lines: string): boolean => parseChunks(lines).some((chunk) => chunk.type === "text-delta" && hasContent(chunk.delta));

/** Starts the stream of an answer. */
type OpenStream = (abortSignal: AbortSignal) => Promise<ReadableStream<UIMessageChunk>>;

/**
 * Appends a stream to the row of an answer. One append is in flight at a time, and the client
 * retries it under the same request id, so every chunk is stored once and in order. Appends name
 * only the row's key: with a condition on the status, the server would rewrite the row each time.
 */
class AnswerWriter {
  /** Aborted when the answer ends early. */
  private readonly abort = new AbortController();
  private status: AnswerStatus = "streaming";
  private error: string | null = null;
  private pending = "";
  private written = "";
  private appending: Promise<void> | undefined;
  private appendFailed = false;
  /** Whether this is the attempt of a regenerate, and has stored no text or tool call yet. */
  private awaitsOutput: boolean;
  private hasStart = false;
  private finishReason: string | undefined;
  /** The number of text and reasoning parts that have started but not ended. */
  private openParts = 0;
  private readonly inputs = new StreamingInputs();
  /** Resolves to whether the stream had no more chunks than were read. */
  private isExhausted = Promise.resolve(true);
  private onChunk = (): void => undefined;

  constructor(
    private readonly table: ChatTable,
    private readonly turn: Turn,
    private readonly timeoutMs: number,
    private readonly onError: (error: unknown) => void,
  ) {
    this.awaitsOutput = turn.isAttempt;
  }

  async run(open: OpenStream): Promise<void> {
    const { signal } = this.abort;
    const polling = this.poll();
    for (const chunk of this.turn.firstChunks) this.append(`${JSON.stringify(chunk)}\n`);
    const heartbeat = setInterval(() => this.appending ?? this.append("\n"), this.timeoutMs / heartbeatsPerTimeout);
    // A generator that ignores the signal must not keep the answer open.
    await new Promise((resolve) => {
      signal.addEventListener("abort", resolve);
      void this.copy(open).catch((error) => signal.aborted || this.fail(error)).then(resolve);
    });
    this.onChunk();
    clearInterval(heartbeat);
    if (await this.isExhausted) for (const chunk of this.inputs.notRunChunks()) this.append(`${JSON.stringify(chunk)}\n`);
    await this.appending;
    this.end("done");
    await this.finish().catch(this.onError);
    await polling;
  }

  /** Waits briefly until the stream has begun or ended. */
  firstChunk(): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, messageIdWaitMs);
      this.onChunk = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  private async copy(open: OpenStream): Promise<void> {
    const { signal } = this.abort;
    const reader = (await open(signal)).getReader();
    // Cancelling rejects if the stream has already failed, and read reports that.
    const cancel = (): void => void reader.cancel().catch(() => undefined);
    if (signal.aborted) return cancel();
    let read: ReturnType<typeof reader.read>;
    signal.addEventListener("abort", () => {
      if (this.inputs.notRunChunks().length === 0) return cancel();
      // A stream that is read late, or that ignores the signal, may still complete the call and run it.
      const hasEnded = read.then(({ done, value }) => done || ["abort", "error"].includes(value?.type), () => true);
      this.isExhausted = Promise.race([hasEnded, sleep(streamEndWaitMs).then(() => false)]).finally(cancel);
    });
    for (;;) {
      read = reader.read();
      const { done, value: chunk } = await read;
      if (signal.aborted) return;
      if (done) return this.checkFinished();
      if (typeof chunk?.type !== "string") {
        throw new TypeError("generate must return a stream of UI message chunks, such as toUIMessageStream()");
      }
      if (chunk.type === "error") return this.end("error", chunk.errorText);
      if (chunk.type === "abort") return this.end("stopped");
      if (chunk.type === "start") await this.adoptId(chunk.messageId);
      if (signal.aborted) return;
      if (chunk.type === "finish") this.finishReason = chunk.finishReason;
      if (chunk.type === "text-start" || chunk.type === "reasoning-start") this.openParts++;
      if (chunk.type === "text-end" || chunk.type === "reasoning-end") this.openParts--;
      this.inputs.observe(chunk);
      this.onChunk();
      // Readers take the id from the base.
      this.append(`${JSON.stringify(chunk.type === "start" ? { ...chunk, messageId: undefined } : chunk)}\n`);
      while (this.pending.length > maxPending && !this.appendFailed && !signal.aborted) await sleep(appendPauseMs);
    }
  }

  /**
   * Fails an answer that the provider has not finished. The reason "other" stands both for a cut
   * stream and for a provider that never gives a reason. So it fails an answer only if a part was
   * cut too, or if the answer would replace another.
   */
  private checkFinished(): void {
    const reason = this.finishReason;
    if (this.turn.isAttempt && reason === "content-filter") this.end("error", filteredText);
    if (this.turn.isAttempt && reason === "length" && !this.turn.replacesIncomplete) this.end("error", tooLongText);
    if (reason === "interrupted") throw new Error("the provider's stream broke off before the end of the answer");
    const isUnconfirmed = reason === "other" || reason === "unknown";
    if (reason === "error" || (isUnconfirmed && (this.openParts > 0 || this.turn.isAttempt))) {
      throw new Error(`the model's stream ended with the finish reason "${reason}", so the answer may be cut; ` +
        "if this provider never gives a reason, pass sendFinish: false to toUIMessageStream");
    }
  }

  /** Gives a new answer the id from the stream's first start chunk. A continued answer keeps its own. */
  private async adoptId(id: string | undefined): Promise<void> {
    const { table, turn } = this;
    if (this.hasStart) return;
    this.hasStart = true;
    if (!id || turn.base.parts.length > 0) return;
    if (turn.messages.some((m) => m.id === id)) {
      return this.onError(new Error(`the chat already has a message ${id}, so the answer got another id; generate unique ids`));
    }
    turn.base = { ...turn.base, id };
    await table.query(`UPDATE ${table.name} SET base = $3 WHERE chat_id = $1 AND id = $2`, turn.rowId, JSON.stringify(turn.base));
  }

  /** Ends the answer once its row is stopped, timed out, deleted or no longer the last. */
  private async poll(): Promise<void> {
    const { table, turn } = this;
    for (;;) {
      await sleep(pollMs);
      if (this.status !== "streaming") return;
      try {
        const { rows } = await table.query(`SELECT id, status FROM ${table.name} WHERE chat_id = $1 AND position >= $2`,
          turn.position);
        if (rows.length !== 1 || rows[0]!.id !== turn.rowId || rows[0]!.status !== "streaming") this.end("stopped");
      } catch (error) {
        if (!asError(error).retryable) this.fail(error);
      }
    }
  }

  private append(lines: string): void {
    this.pending += lines;
    if (!this.appendFailed) this.appending ??= this.appendPending();
  }

  private async appendPending(): Promise<void> {
    let lines = "";
    try {
      while (this.pending !== "") {
        const end = this.pending.lastIndexOf("\n", maxBatch) + 1 || this.pending.indexOf("\n") + 1;
        lines = this.pending.slice(0, end);
        this.pending = this.pending.slice(end);
        await this.appendLines(lines);
        await sleep(appendPauseMs);
      }
    } catch (error) {
      this.appendFailed = true;
      const isRefused = ["PAYLOAD_TOO_LARGE", "QUOTA_EXCEEDED"].includes(asError(error).code);
      // The stream may be holding the calls of tools that are already running.
      if (isRefused) await sleep(2 * appendPauseMs);
      this.fail(error);
      if (isRefused) await this.appendCalls(lines + this.pending).catch(this.onError);
    }
    this.appending = undefined;
  }

  /** Stores only the tool calls of chunks that can't be stored, so that the model does not repeat them. */
  private async appendCalls(lines: string): Promise<void> {
    const chunks = parseChunks(lines).flatMap((chunk): UIMessageChunk[] => {
      if (chunk.type === "start-step") return [chunk];
      if (chunk.type !== "tool-input-available") return [];
      // Unlike the original chunk, these don't make a device run the tool. The metadata may refer to lost reasoning.
      const { input, ...call } = chunk;
      delete call.providerMetadata;
      const text = JSON.stringify(input) ?? "{}";
      return [{ ...call, type: "tool-input-start" },
        { type: "tool-input-delta", toolCallId: call.toolCallId, inputTextDelta: text.length > maxBatch ? "{}" : text }];
    });
    const calls = chunks.map((chunk) => `${JSON.stringify(chunk)}\n`).join("");
    if (hasCall(calls)) await this.appendLines(calls);
  }

  /** Text that arrives after a stop must not replace the old answer of a regenerate. A tool call is always stored. */
  private async appendLines(lines: string): Promise<void> {
    const { table, turn } = this;
    const onlyIfRunning = this.awaitsOutput && hasText(lines) && !hasCall(lines);
    const { rowCount } = await table.query(`UPDATE ${table.name} SET chunks = CONCAT(chunks, $3) WHERE chat_id = $1 AND id = $2` +
      (onlyIfRunning ? " AND status = 'streaming'" : ""), turn.rowId, lines);
    if (onlyIfRunning && rowCount === 0) {
      this.end("stopped");
      this.pending = hasCall(this.pending) ? lines + this.pending : "";
      this.awaitsOutput = this.pending === "";
      return;
    }
    this.written += lines;
    this.awaitsOutput &&= !onlyIfRunning && !hasCall(lines);
  }

  /** The error's message is not stored, because it may contain secrets. */
  private fail(error: unknown): void {
    this.onError(error);
    this.end("error");
  }

  private end(status: FinalStatus, error: string | null = null): void {
    if (this.status !== "streaming") return;
    this.status = status;
    this.error = error;
    if (status !== "done") this.abort.abort();
  }

  /** Stores the complete message, and the status unless a device has already set one. */
  private async finish(): Promise<void> {
    const { table, turn } = this;
    const message = await messageOf(
      { message: null, base: JSON.stringify(turn.base), chunks: this.written, status: this.status },
      (error) => {
        this.onError(error);
        this.status = "error";
      });
    const setStatus = table.endTurn(turn.rowId, this.status as FinalStatus, this.error);
    // A later regenerate may have set the message aside already.
    const setMessage = {
      sql: `UPDATE ${table.name} SET message = $3 WHERE chat_id = $1 AND id = $2 AND message IS NULL`,
      params: [table.chatId, turn.rowId, JSON.stringify(message)],
    };
    // A failed append may still have been applied. Readers then build the message from the chunks.
    if (!this.appendFailed) {
      try {
        const conclusion = turn.isAttempt ? concludeAttempt(table, turn.position, message, this.written) : [];
        await table.db.transaction([setMessage, setStatus, ...conclusion], table.options);
        return;
      } catch (error) {
        this.onError(error); // for example a quota, which the status alone does not exceed
      }
    }
    await table.apply(setStatus);
  }
}
