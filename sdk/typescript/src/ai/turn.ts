// Applies a request of the transport to the stored history, and creates the row of its answer.
import { generateId, safeValidateUIMessages, type UIMessage } from "ai";
import { KalamError } from "../errors.js";
import { newID } from "../ids.js";
import type { Statement } from "../requests.js";
import { isEmptyAnswer, messageOf, unsentMessages, withToolResults } from "./messages.js";
import type { ChatTable, MessageRow } from "./table.js";

/** How often a request is applied again after another one has changed the chat. */
const maxAttempts = 10;

/** The body that the AI SDK's transports post. */
export interface ChatRequest {
  id: string;
  messages: UIMessage[];
  trigger: "submit-message" | "regenerate-message";
  messageId?: string;
}

/** A request that is refused with an HTTP status. */
export class Refusal extends Error {
  constructor(readonly status: 400 | 409, message: string) {
    super(message);
  }
}

/** An answer that has its row, and is ready to be generated. */
export interface Turn {
  rowId: string;
  /** The message that the chunks extend. It has parts if the answer continues after a tool call. */
  base: UIMessage;
  /** The history for the model. */
  messages: UIMessage[];
}

/** Checks the outline of a request's body. The parts of new messages are checked later. */
export function parseRequest(body: unknown): ChatRequest {
  const { id, messages, trigger } = (body ?? {}) as Partial<ChatRequest>;
  if (typeof id !== "string" || id === "" || id.length > 256) {
    throw new Refusal(400, "id must be the chat's id, of 1 to 256 characters");
  }
  if (trigger !== "submit-message" && trigger !== "regenerate-message") {
    throw new Refusal(400, "trigger must be submit-message or regenerate-message");
  }
  const isMessage = (m: UIMessage | null): boolean => typeof m?.id === "string" && Array.isArray(m.parts) &&
    m.parts.every((part: { type?: unknown } | null) => typeof part?.type === "string");
  if (!Array.isArray(messages) || messages.length === 0 || !messages.every(isMessage) ||
      new Set(messages.map((m) => m.id)).size < messages.length) {
    throw new Refusal(400, "messages must be a non-empty array of UI messages with different ids");
  }
  return body as ChatRequest;
}

/**
 * Stores a request's messages and an empty answer in one transaction, after stopping any running
 * answer. Concurrent requests claim the same position, so all but one of them start over.
 */
export async function beginTurn(table: ChatTable, request: ChatRequest, timeoutMs: number): Promise<Turn> {
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    const rows = await table.rows();
    const stored = await Promise.all(rows.map((row) => messageOf(row)));
    const local = new Map(request.messages.map((m) => [m.id, m]));
    const history = stored.map((m) => withToolResults(m, local.get(m.id)));
    const { keep, added, base = { id: generateId(), role: "assistant", parts: [] } } = plan(history, request);
    const unchecked = rows.length === 0 ? request.messages : added;
    if (unchecked.length > 0 && !(await safeValidateUIMessages({ messages: unchecked })).success) {
      throw new Refusal(400, "a new message is not a valid UI message; check its role and parts");
    }
    if (rows.some((row) => row.status === "streaming")) {
      await table.stop();
      continue;
    }

    const statements: Statement[] = [];
    const insert = (row: Partial<MessageRow>): string => {
      const values = { chat_id: table.chatId, id: newID(), ...row };
      const names = Object.keys(values);
      statements.push({
        sql: `INSERT INTO ${table.name} (${names}) VALUES (${names.map(() => "?")})`, params: Object.values(values),
      });
      return values.id;
    };
    // A changed row gets a new id, so that late writes of an earlier answer find no row.
    rows.forEach(({ id, position, status, error, base: hasChunks }, i) => {
      if (i < keep && !hasChunks && history[i] === stored[i]) return;
      statements.push({ sql: `DELETE FROM ${table.name} WHERE chat_id = ? AND id = ?`, params: [table.chatId, id] });
      if (i < keep && !isEmptyAnswer(history[i]!)) insert({ position, status, error, message: JSON.stringify(history[i]) });
    });
    let position = rows.at(-1)?.position ?? 0;
    for (const message of added) insert({ position: ++position, message: JSON.stringify(message) });
    const rowId = insert({ position: position + 1, status: "streaming", base: JSON.stringify(base), timeout_ms: timeoutMs });
    try {
      await table.db.transaction(statements, table.options);
      return { rowId, base, messages: [...history.slice(0, keep), ...added, base].filter((m) => !isEmptyAnswer(m)) };
    } catch (error) {
      if (!(error instanceof KalamError && ["DUPLICATE_KEY", "TRANSACTION_CONFLICT"].includes(error.code))) throw error;
    }
  }
  throw new Refusal(409, "other requests keep changing this chat; try again");
}

/**
 * Decides how many stored messages stay, which are added, and which answer continues, if any. The
 * device's list may be out of date, so a message is never removed just because the list lacks it.
 */
function plan(history: UIMessage[], request: ChatRequest): { keep: number; added: UIMessage[]; base?: UIMessage } {
  const { messages, trigger, messageId } = request;
  const outdated = new Refusal(409, "the chat was changed on another device; load its messages and try again");
  const ids = history.map((m) => m.id);
  const last = messages.at(-1)!;
  const target = trigger === "submit-message" ? messages.find((m) => m.id === messageId) ?? last : undefined;
  if (target?.role === "assistant") { // tool outputs or approvals
    if (target !== last) throw new Refusal(409, "only the last message of a chat can be continued; send a new message");
    if (ids.length === 0) return { keep: 0, added: messages.slice(0, -1), base: last };
    if (ids.at(-1) !== last.id) throw outdated;
    return { keep: ids.length - 1, added: [], base: history.at(-1)! };
  }
  const index = ids.indexOf(last.id);
  if (index < 0) { // a new message
    const added = unsentMessages(messages, new Set(ids));
    if (added.length === 0) throw outdated;
    return { keep: ids.length, added };
  }
  // Editing or regenerating a named message removes all after it; otherwise only one answer goes.
  if (!ids.includes(messageId ?? "") && index < ids.length - 2) throw outdated;
  return target && messageId === last.id ? { keep: index, added: [last] } : { keep: index + 1, added: [] };
}
