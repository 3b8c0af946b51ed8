import type { UIMessage, UIMessageChunk } from "ai";
import { KalamError } from "../errors.js";
import type { LiveEvent } from "../events.js";
import { applyChunks, chunksOf, parseChunks, withoutSideEffects } from "./messages.js";
import { closingChunks } from "./state.js";
import { errorTextOf, type ChatTable, type MessageRow } from "./table.js";
import { Watchdog } from "./watchdog.js";

/** How much of an answer a device has received. */
export interface Progress {
  readonly rowId: string;
  /** The length of `chunks`. */
  length: number;
  ended: boolean;
}

/**
 * Yields the chunks of an answer from its start, until it ends or `signal` is aborted. If
 * `resumed`, they begin with the parts that the message had before this answer continued it.
 * If `isWatched`, a watcher closes the calls that this device may have run, and keeps their results.
 *
 * It uses events rather than `live`, which merges commits: a device that catches up after a lost
 * connection must see the end of the answer even if the row has been replaced since.
 */
export async function* readAnswer(
  table: ChatTable, progress: Progress, resumed: boolean, isWatched: () => boolean, signal: AbortSignal,
): AsyncGenerator<UIMessageChunk, void> {
  let row: MessageRow | undefined;
  let inSnapshot = false; // the current snapshot has the row
  let failure: KalamError | undefined;
  let wake = (): void => undefined;
  const fail = (error: KalamError): void => {
    failure ??= error;
    wake();
  };
  const gone = (): void => fail(new KalamError("NOT_FOUND", "the answer was replaced or deleted; load the chat's messages"));
  const onEvent = (event: LiveEvent): void => {
    if (row && row.status !== "streaming") return;
    if (event.type === "resync") inSnapshot = false;
    else if (event.type === "delete") gone();
    else if (event.type === "update" && event.append) {
      if (row && event.append.column === "chunks") row = { ...row, chunks: row.chunks + event.append.text };
    } else if (event.type !== "schema" && event.rows.length > 0) {
      row = event.rows[0] as unknown as MessageRow;
      inSnapshot = true;
    } else if (event.type === "snapshot" && event.ready && !inSnapshot) gone();
    watchdog.observe(row);
    wake();
  };
  const subscription = table.db.subscribe(`${table.select} AND id = $2`, onEvent,
    { ...table.options, params: [table.chatId, progress.rowId], onError: fail });
  const watchdog = new Watchdog(table, () => {
    row = { ...row!, status: "error" };
    wake();
  }, fail);
  const close = (): void => {
    subscription.close();
    watchdog.close();
    wake();
  };
  signal.addEventListener("abort", close);
  try {
    let base: UIMessage | undefined;
    let baseJson: string | null = null;
    while (!signal.aborted) {
      if (row && row.base !== baseJson && hasMessageId(row)) {
        const withParts = resumed && !base;
        baseJson = row.base;
        base = JSON.parse(baseJson!) as UIMessage;
        yield { type: "start", messageId: base.id, messageMetadata: base.metadata };
        if (withParts) yield* base.parts.flatMap(chunksOf);
      } else if (row && base && row.status !== "streaming" && !progress.ended) {
        const { status } = row;
        const replayed = resumed && progress.length === 0;
        const chunks = [...parseChunks(row.chunks.slice(progress.length)),
          ...closingChunks(await applyChunks(row), status, isWatched() && !replayed)];
        Object.assign(progress, { length: row.chunks.length, ended: true });
        yield* replayed ? withoutSideEffects(chunks) : chunks;
      } else if (row && base && progress.length < row.chunks.length) {
        const chunks = parseChunks(row.chunks.slice(progress.length));
        progress.length = row.chunks.length;
        yield* chunks;
      } else if (row?.status === "done") return;
      else if (row?.status === "error") return yield { type: "error", errorText: errorTextOf(row) };
      else if (row?.status === "stopped") {
        // The chat recognizes a stop by this name. After a normal end, sendAutomaticallyWhen could continue.
        throw Object.assign(new Error("the answer was stopped"), { name: "AbortError" });
      } else if (failure) throw failure;
      else await new Promise<void>((resolve) => (wake = resolve));
    }
  } finally {
    signal.removeEventListener("abort", close);
    close();
  }
}

/** Reports whether an answer's id can be shown. The first chunk of a new answer may still change it. */
function hasMessageId(row: MessageRow): boolean {
  return row.status !== "streaming" || /\S/.test(row.chunks) || (JSON.parse(row.base!) as UIMessage).parts.length > 0;
}
