import type { UIMessageChunk } from "ai";
import { sleep } from "../backoff.js";
import { parseChunks } from "./messages.js";
import { incompleteText } from "./state.js";
import type { ChatTable, MessageRow } from "./table.js";

/** How long a request waits for the writer of a stopped answer. That is more than it needs to notice the stop. */
const writerWaitMs = 1000;
const writerPollMs = 50;

/**
 * Follows the calls whose input is streaming. Only a living writer can tell that such a call has
 * not run: the row may lack the last chunks, so readers must assume that it has.
 */
export class StreamingInputs {
  private readonly texts = new Map<string, string>();

  /** Takes the stream's next chunk. */
  observe(chunk: UIMessageChunk): void {
    if (chunk.type === "start-step") this.texts.clear();
    if (!("toolCallId" in chunk)) return;
    const { toolCallId } = chunk;
    const text = this.texts.get(toolCallId);
    // A provider runs its own tools whether or not we read on, and plain text has no visible end.
    if (chunk.type === "tool-input-start" && !chunk.providerExecuted && chunk.inputEncoding !== "text") this.texts.set(toolCallId, "");
    else if (chunk.type === "tool-input-delta" && text !== undefined) this.texts.set(toolCallId, text + chunk.inputTextDelta);
    else this.texts.delete(toolCallId);
  }

  /** Returns results for the calls whose input breaks off. An empty input may be complete. */
  notRunChunks(): UIMessageChunk[] {
    return [...this.texts].filter(([, text]) => isFragment(text))
      .map(([toolCallId]) => ({ type: "tool-output-error", toolCallId, errorText: incompleteText }));
  }
}

/**
 * If an answer was stopped within the input of a call, waits briefly for its writer to record that
 * the call has not run. Returns whether the row has changed.
 */
export async function awaitStoppedWriter(table: ChatTable, row: MessageRow): Promise<boolean> {
  if (row.status !== "stopped" || row.message !== null) return false;
  const inputs = new StreamingInputs();
  for (const chunk of parseChunks(row.chunks)) inputs.observe(chunk);
  if (inputs.notRunChunks().length === 0) return false;
  for (let waited = 0; waited < writerWaitMs; waited += writerPollMs) {
    await sleep(writerPollMs);
    const { rows } = await table.query(`SELECT id FROM ${table.name} WHERE chat_id = $1 AND id = $2 AND message IS NULL`, row.id);
    if (rows.length === 0) return true;
  }
  return false;
}

function isFragment(text: string): boolean {
  try {
    JSON.parse(text);
    return false;
  } catch {
    return /^[ \t\r\n]*\{/.test(text);
  }
}
