// Lets a chat go on after a provider has refused one of its files. See docs/format/ai-sdk.md.
//
// A refusal can't be told from an outage, because errors are opaque here. So an answer that fails
// without output is blamed on the files that no answer has followed yet. A regenerate removes that
// answer, and so tries them again. A new message makes the decision permanent, in the status of
// their rows, because the empty answer is deleted and the history must not change back.
import type { UIMessage } from "ai";
import type { Statement } from "../requests.js";
import { fileNote, fileParts, mapFiles } from "./files.js";
import { isEmptyAnswer } from "./messages.js";
import type { ChatTable, MessageRow } from "./table.js";

/** Most models accept these, so one failure is more likely an outage. */
const commonType = /^(image\/(png|jpeg|gif|webp)|application\/pdf)$/;

/**
 * Returns the history with notes in place of refused files, and the statements that record the new
 * ones in the caller's rows. `history` has the messages of the first `rows`.
 */
export function withoutRefusedFiles(
  table: ChatTable, rows: MessageRow[], history: UIMessage[], caller: string | undefined,
): { accepted: UIMessage[]; recordRefused: Statement[] } {
  const blamed = new Set<MessageRow>();
  let unanswered: number[] = [];
  for (const [i, message] of history.entries()) {
    if (message.role === "user" && fileParts([message]).length > 0) unanswered.push(i);
    else if (message.role === "assistant" && !isEmptyAnswer(message)) unanswered = [];
    else if (message.role === "assistant" && hasFailed(rows[i]!)) {
      for (const j of unanswered) {
        if (j < i - 1 || !fileParts([history[j]!]).every((part) => commonType.test(part.mediaType))) blamed.add(rows[j]!);
      }
    }
  }
  const ids = [...blamed].filter((row) => row.author === caller && row.status !== "error").map((row) => row.id);
  return {
    accepted: history.map((message, i) => message.role === "user" && (rows[i]!.status === "error" || blamed.has(rows[i]!))
      ? mapFiles(message, (part) => fileNote(part, "is left out, because a request with it failed")) : message),
    recordRefused: ids.length === 0 ? []
      : [{ sql: `UPDATE ${table.name} SET status = 'error' WHERE chat_id = $1 AND id IN ($2)`, params: [table.chatId, ids] }],
  };
}

function hasFailed({ status }: MessageRow): boolean {
  return status === "error" || status === "streaming"; // a turn never follows a live writer
}
