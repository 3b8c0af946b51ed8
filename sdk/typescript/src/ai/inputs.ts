import type { UIMessageChunk } from "ai";
import { incompleteText } from "./state.js";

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

function isFragment(text: string): boolean {
  try {
    JSON.parse(text);
    return false;
  } catch {
    return /^[ \t\r\n]*\{/.test(text);
  }
}
