// A regenerate sets the old messages aside in their rows, until its attempt has replaced them or
// has failed. Readers derive the outcome from the attempt's row, so it needs no living writer.
// See docs/format/ai-sdk.md.
import type { UIMessage } from "ai";
import type { Statement } from "../requests.js";
import { isEmptyAnswer, messageOf, parseChunks } from "./messages.js";
import { completeCalls, mayHaveRun } from "./state.js";
import { inChatOrder, type ChatTable, type LastRow, type MessageRow } from "./table.js";

/** The text before a message that is set aside. To a reader of release 0.5, the whole is an empty answer. */
const prefixOf = (attempt: number): string => `{"replacedBy":${attempt},"id":"replaced","role":"assistant","parts":[],"message":`;

/** Returns the position of the attempt for which a row is set aside. */
function attemptOf({ message }: MessageRow): number | undefined {
  const attempt = Number(/^\{"replacedBy":(\d+),/.exec(message ?? "")?.[1]);
  return message?.startsWith(prefixOf(attempt)) ? attempt : undefined;
}

/** Returns a row as it was before it was set aside. */
export function unwrapped(row: MessageRow): MessageRow {
  const replacedBy = attemptOf(row);
  if (replacedBy === undefined) return row;
  const message = row.message!.slice(prefixOf(replacedBy).length, -1);
  return { ...row, replacedBy, message: message === "null" ? null : message };
}

/** Reports whether the last row is the attempt of a regenerate. */
export function endsWithAttempt(rows: MessageRow[]): boolean {
  return rows.length > 1 && attemptOf(rows.at(-2)!) === rows.at(-1)!.position;
}

/** Reports whether a row has not changed for its whole timeout, by the server's clock. */
export function isSilent(row: LastRow): boolean {
  return row.status === "streaming" && row.idle_seconds * 1000 > (row.timeout_ms ?? 0);
}

/** Reports whether a text has more than white space. */
export function hasContent(text: string): boolean {
  return /\P{White_Space}/u.test(text);
}

/** Reports whether the rows are a single answer that is not complete. An attempt that is cut by length may replace only that. */
export function isIncompleteAnswer([row, ...later]: MessageRow[]): boolean {
  return later.length === 0 && Boolean(row?.base) &&
    (row!.status !== "done" || /^(?=.*"type":"finish").*"finishReason":"length"/m.test(row!.chunks));
}

/** Reports whether an attempt has text, a file or a tool call, and whether a tool may have run. */
function outcomeOf(message: UIMessage, chunks: string): { hasOutput: boolean; hasActed: boolean } {
  const { parts } = message;
  const calls = completeCalls(message, parseChunks(chunks));
  // Data is an answer only if no model has begun one.
  const isOnlyData = parts.length > 0 && parts.every((part) => part.type.startsWith("data-"));
  return {
    hasOutput: isOnlyData || calls.length > 0 || parts.some((part) => part.type === "text" ? hasContent(part.text) : part.type === "file"),
    hasActed: calls.some(mayHaveRun),
  };
}

async function hasFailed(attempt: MessageRow): Promise<boolean> {
  if (attempt.status === "streaming") return false;
  const { hasOutput, hasActed } = outcomeOf(await messageOf(attempt), attempt.chunks);
  return !hasActed && (attempt.status !== "done" || !hasOutput);
}

/** Returns the rows that make up the chat. Of each regenerate, these are either the old rows or the attempt. */
export async function visibleRows(stored: MessageRow[], adopted?: MessageRow): Promise<MessageRow[]> {
  const rows = stored.map(unwrapped);
  const attempts = new Set(rows.map((row) => row.replacedBy));
  const hasFailedAt = new Map<number | undefined, boolean>();
  for (const row of rows) if (attempts.has(row.position)) hasFailedAt.set(row.position, row.id !== adopted?.id && await hasFailed(row));
  return rows.filter((row) => hasFailedAt.get(row.position) !== true && hasFailedAt.get(row.replacedBy) !== false);
}

/**
 * Returns the last row if it is a stopped attempt with output, and a request of its author has its
 * message. That page still shows the attempt, for example without `watch`, so the model must get it.
 */
export async function adoptedAttempt(rows: MessageRow[], shownIds: Set<string>, caller: string | undefined): Promise<MessageRow | undefined> {
  const last = rows.at(-1);
  if (last?.status !== "stopped" || last.author !== caller || !endsWithAttempt(rows)) return undefined;
  const message = await messageOf(last);
  // If the attempt has reused an id, the page may be showing the old answer.
  const old = await Promise.all(rows.map(unwrapped).filter((row) => row.replacedBy === last.position).map((row) => messageOf(row)));
  const isShown = shownIds.has(message.id) && !old.some((m) => m.id === message.id);
  return isShown && outcomeOf(message, last.chunks).hasOutput ? last : undefined;
}

/** Returns the rows for a reader that can't wait for a timeout. An attempt whose writer is silent counts as failed. */
export async function withoutSilentAttempt(table: ChatTable, rows: MessageRow[]): Promise<MessageRow[]> {
  const last = rows.at(-1);
  if (last?.status !== "streaming" || !endsWithAttempt(rows)) return rows;
  const current = await table.lastRow();
  return current?.id === last.id && isSilent(current) ? [...rows.slice(0, -1), { ...last, status: "error" }] : rows;
}

/** Returns the chat's last row if it is a failed attempt. */
export async function failedAttempt(table: ChatTable): Promise<MessageRow | undefined> {
  const rows = await withoutSilentAttempt(table, inChatOrder((await table.query(`${table.select} ORDER BY position DESC LIMIT 2`)).rows));
  return endsWithAttempt(rows) && await hasFailed(rows[1]!) ? rows[1] : undefined;
}

/** Returns statements that set rows aside for an attempt, and delete all others from the first of them on. */
export function setAside({ name, chatId }: ChatTable, rows: MessageRow[], messages: UIMessage[], attempt: number): Statement[] {
  const ids = rows.filter((_, i) => !isEmptyAnswer(messages[i]!)).map((row) => row.id);
  const tail = "WHERE chat_id = $1 AND position >= $2";
  const params = [chatId, rows[0]!.position, prefixOf(attempt)];
  return [
    { sql: `DELETE FROM ${name} ${tail} AND id NOT IN ($3)`, params: [chatId, rows[0]!.position, ids] },
    ...[...new Set(rows.flatMap((row) => row.replacedBy ?? []))].map((earlier) => ({
      sql: `UPDATE ${name} SET message = CONCAT($3, SUBSTRING(message, ${prefixOf(earlier).length + 1})) ${tail} AND LOCATE($4, message) = 1`,
      params: [...params, prefixOf(earlier)],
    })),
    { sql: `UPDATE ${name} SET message = CONCAT($3, COALESCE(message, 'null'), '}') ${tail} AND COALESCE(LOCATE($3, message), 0) <> 1`, params },
  ];
}

/** Returns the condition for the rows that have the prefix `$2`, and that the caller may change. */
function asideCondition({ options }: ChatTable): string {
  return "chat_id = $1 AND LOCATE($2, message) = 1" +
    (options.group ? " AND (author = CURRENT_USER() OR COALESCE(GROUP_ROLE(), 'admin') = 'admin')" : "");
}

/** Returns a statement that undoes {@link setAside}. */
export function restoreAside(table: ChatTable, attempt: number): Statement {
  const { length } = prefixOf(attempt);
  return {
    sql: `UPDATE ${table.name} SET message = NULLIF(SUBSTRING(message, ${length + 1}, CHAR_LENGTH(message) - ${length + 1}), 'null') ` +
      `WHERE ${asideCondition(table)}`,
    params: [table.chatId, prefixOf(attempt)],
  };
}

/** Returns a statement that deletes the rows which an attempt has replaced. */
export function deleteAside(table: ChatTable, attempt: number): Statement {
  return { sql: `DELETE FROM ${table.name} WHERE ${asideCondition(table)}`, params: [table.chatId, prefixOf(attempt)] };
}

/** Returns the statements that follow the end of an attempt. They use the stored status, which a device may have set. */
export function concludeAttempt(table: ChatTable, attempt: number, message: UIMessage, chunks: string): Statement[] {
  const { hasOutput, hasActed } = outcomeOf(message, chunks);
  if (!hasOutput) return [];
  const deletion = deleteAside(table, attempt);
  const succeeded = hasActed ? "" : " AND a.status = 'done'";
  return [{ ...deletion,
    sql: `${deletion.sql} AND EXISTS (SELECT 1 FROM ${table.name} a WHERE a.chat_id = $1 AND a.position = ${attempt}${succeeded})` }];
}
