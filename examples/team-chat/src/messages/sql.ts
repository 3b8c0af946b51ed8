import type { Statement } from "@kalamdb/client";

export interface Message {
  id: string;
  sender: string;
  sent_at: string;
  text: string;
  image: string | null;
  thread: string | null;
  edited: boolean;
  assistant: "writing" | "done" | "failed" | null;
  imported: { by?: string } | null;
  replies: string;
  reactions: { emoji: string; who: string }[] | null;
  /** Set until the server has the user's write. */
  _pending?: boolean;
}

/** Until the server has a message, its id is a temporary one. */
export const isUnsent = ({ id }: { id: string }): boolean => id.startsWith("pending:");

export interface Receipt {
  who: string;
  message: string;
}

export const selectMessages = `
  SELECT m.id, m.sender, m.sent_at, m.text, m.image, m.thread, m.edited, m.assistant, m.imported,
    (SELECT COUNT(*) FROM messages r WHERE r.thread = m.id) AS replies,
    (SELECT JSON_ARRAYAGG(JSON_OBJECT('emoji', x.emoji, 'who', x.who)) FROM reactions x WHERE x.message = m.id) AS reactions
  FROM messages m`;

export const sendText = "INSERT INTO messages (text, thread) VALUES ($1, $2)";
export const sendImage = "INSERT INTO messages (text, thread, image) VALUES ($1, $2, FILE('image'))";
export const editText = "UPDATE messages SET text = $1, edited = TRUE WHERE id = $2";

/** Returns the text that the user typed, if a queued write sends or edits a message. */
export function textOf({ statements: [first] }: { statements: readonly Statement[] }): string | undefined {
  return first && [sendText, sendImage, editText].includes(first.sql) ? String(first.params?.[0]) : undefined;
}
