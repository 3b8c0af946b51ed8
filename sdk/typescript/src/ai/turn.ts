// Applies a request of the transport to the stored history, and creates the row of its answer.
import { generateId, isToolUIPart, safeValidateUIMessages, type UIMessage, type UIMessageChunk } from "ai";
import { KalamError } from "../errors.js";
import { newID } from "../ids.js";
import type { Statement } from "../requests.js";
import type { Param } from "../values.js";
import { hashesIn, withoutLinks, type ChatFiles } from "./files.js";
import { windowStart } from "./history.js";
import { awaitStoppedWriter } from "./inputs.js";
import { isEmptyAnswer, messageOf, withAuthor } from "./messages.js";
import { planRequest, Refusal, stubPart, type ChatRequest, type Plan } from "./plan.js";
import { withoutRefusedFiles } from "./refused-files.js";
import {
  adoptedAttempt, deleteAside, endsWithAttempt, isIncompleteAnswer, isSilent, restoreAside, setAside, unwrapped, visibleRows,
} from "./regenerate.js";
import { closeCalls, notRunText, withToolResults } from "./state.js";
import { markInterruptedStep } from "./steps.js";
import { StoredChat } from "./stored-chat.js";
import type { ChatTable, MessageRow } from "./table.js";

/** How often a request is applied again after another one has changed the chat. */
const maxAttempts = 10;
/** The number of statements in a transaction is limited, so each inserts many rows. */
const rowsPerInsert = 500;
/** The characters of `base` and `chunks` above which an answer may be too large to store again. */
const largeAnswer = 1 << 17;

/** The options of `streamAnswer`, with their defaults applied. */
export interface TurnOptions {
  timeoutMs: number;
  maxMessages: number;
  maxFileBytes: number;
  cacheBytes: number;
  fileReferences: boolean;
  onError: (error: unknown) => void;
}

/** An answer that has its row, and is ready to be generated. */
export interface Turn {
  rowId: string;
  position: number;
  /** The message that the chunks extend. It has parts if the answer continues after a tool call. */
  base: UIMessage;
  /** The chunks that precede the model's. */
  firstChunks: UIMessageChunk[];
  /** The history for the model, with references to files. */
  messages: UIMessage[];
  /** The user who asked. */
  user: string;
  /** The hashes of the files in the messages that the request has removed. */
  removedFiles: string[];
  /** Whether a regenerate has set messages aside for this answer. */
  isAttempt: boolean;
  /** Whether those messages are only an answer that is not complete. */
  replacesIncomplete: boolean;
}

/** Stores a request's messages and an empty answer in one transaction, after stopping any running answer. */
export async function beginTurn(table: ChatTable, files: ChatFiles, request: ChatRequest, options: TurnOptions): Promise<Turn> {
  let messages = request.messages.map(withoutLinks);
  let keepLarge = false;
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    try {
      await files.restoreUploads(options.onError);
      const turn = await tryTurn(table, files, { ...request, messages }, options, keepLarge);
      if (turn) return turn;
    } catch (error) {
      if (!(error instanceof KalamError)) throw error;
      if (table.options.group && ["PERMISSION_DENIED", "GROUP_NOT_FOUND"].includes(error.code)) {
        throw new Refusal(403, error.message);
      }
      if (error.code === "PAYLOAD_TOO_LARGE" && !keepLarge) keepLarge = true;
      else if (error.code === "PAYLOAD_TOO_LARGE" && messages.at(-1)!.role === "assistant") {
        throw new Refusal(409, "this answer is too large to continue; send a new message");
      } else if (!["DUPLICATE_KEY", "TRANSACTION_CONFLICT"].includes(error.code)) {
        const smaller = files.withoutUnstorable(messages, error);
        if (!smaller) throw error;
        messages = smaller;
      }
    }
  }
  throw new Refusal(409, "other requests keep changing this chat; try again");
}

/** A plan for the newest rows of a chat. */
interface PlannedRows {
  plan: Plan;
  /** The number of earlier rows, which were not read. */
  skipped: number;
  allRows: MessageRow[];
  /** Those of `allRows` that are visible. */
  rows: MessageRow[];
  stored: UIMessage[];
  /** The index in `rows` at which the model's history begins. */
  start: number;
}

/** Plans a request, and reads only the rows that it and the model need. Returns undefined if the chat has changed. */
async function planRows(
  chat: StoredChat, request: ChatRequest, caller: string | undefined, maxMessages: number,
  skipped = windowStart(chat.length - 2, maxMessages),
): Promise<PlannedRows | undefined> {
  const allRows = await chat.rows(skipped);
  if (!allRows) return undefined;
  const ids = new Set(request.messages.map((m) => m.id));
  const rows = await visibleRows(allRows, await adoptedAttempt(allRows, ids, caller));
  const stored = await Promise.all(rows.map((row) => messageOf(row)));
  // Unless one of the request's messages is among these, the others may be old rather than new.
  // If the first row is hidden, some skipped ones may be too, and must not count as messages.
  const needsAll = !stored.some((m) => ids.has(m.id)) || rows[0]?.id !== allRows[0]?.id;
  if (skipped > 0 && needsAll) return planRows(chat, request, caller, maxMessages, 0);
  // A page that still shows a failed attempt can't name the message that it wants to replace.
  const aside = rows.findIndex((row) => row.replacedBy === allRows.at(-1)!.position);
  const isRetry = request.trigger === "regenerate-message" && stored[aside - 1]?.id === request.messages.at(-1)!.id;
  const plan = planRequest(stored, rows.at(-1)?.status === "streaming", isRetry ? { ...request, messageId: stored[aside]!.id } : request);
  const start = windowStart(skipped + plan.keep + plan.added.length + (plan.base ? 1 : 0), maxMessages);
  return start < skipped ? planRows(chat, request, caller, maxMessages, start) : { plan, skipped, allRows, rows, stored, start: start - skipped };
}

/**
 * Returns undefined if the chat has changed, and must be read again. With `keepLarge`, a large last
 * answer stays in its chunks, because storing it again has exceeded one of the server's limits.
 */
async function tryTurn(
  table: ChatTable, files: ChatFiles, request: ChatRequest, options: TurnOptions, keepLarge: boolean,
): Promise<Turn | undefined> {
  const user = await table.user();
  const caller = table.options.group ? user : undefined;
  const chat = await StoredChat.open(table, { user, maxBytes: options.cacheBytes });
  const planned = await planRows(chat, request, caller, options.maxMessages);
  if (!planned) return undefined;
  const { plan, skipped, allRows, rows, stored, start } = planned;
  const last = allRows.at(-1);
  if (last && await awaitStoppedWriter(table, last)) return undefined;
  await validate(last ? plan.added : request.messages, caller !== undefined);
  if (plan.base && last && rows.at(-1)?.author !== caller) {
    throw new Refusal(403, "only the member who asked can approve a tool, supply its result or continue the answer");
  }
  const storeFiles = async (m: UIMessage): Promise<UIMessage> => options.fileReferences ? files.store(m, options.onError) : m;
  if (await repeatsQuestion(table, planned, request, (m) => storeFiles(withAuthor(m, caller)))) {
    throw new Refusal(409, "this message was already sent; load the chat's messages, or regenerate its answer");
  }
  if (last?.status === "streaming") {
    if (last.author === caller) {
      // As a stopped answer, the output of a dead writer could replace the old one.
      const attempt = endsWithAttempt(allRows) ? await table.lastRow() : undefined;
      await table.apply(table.endTurn(last.id, attempt && isSilent(attempt) ? "error" : "stopped"));
      return undefined;
    }
    const current = await table.lastRow();
    if (current?.id !== last.id || current.status !== "streaming") return undefined;
    if (!isSilent(current)) {
      throw new Refusal(409, "another member's answer is still running; try again when it has ended");
    }
  }

  const history: UIMessage[] = [];
  // A changed row gets a new id, so that late writes of an earlier answer find no row.
  const changed: (Omit<MessageRow, "message"> & { message: UIMessage })[] = [];
  for (const [i, row] of rows.slice(0, plan.keep).entries()) {
    let message = stored[i]!;
    const staysAsIs = (keepLarge || row !== last) && (row.base?.length ?? 0) + row.chunks.length > largeAnswer;
    if (row.author === caller && row.replacedBy === undefined && !staysAsIs) {
      if (row === last) {
        message = closeCalls(withToolResults(message, request.messages.find((m) => m.id === message.id)), "followed", notRunText);
      }
      const hasChanged = row.base !== null || message !== stored[i];
      message = await storeFiles(message);
      if (hasChanged) changed.push({ ...row, message });
      // The inline files of an old chat may exceed the size of a transaction.
      else if (message !== stored[i]) await chat.replaceMessage(row.position, JSON.stringify(message));
    }
    history.push(markInterruptedStep(closeCalls(message, "followed"), row.status));
  }
  const added: UIMessage[] = [];
  for (const message of plan.added) added.push(await storeFiles(withAuthor(closeCalls(message, "followed"), caller)));
  const base = plan.base ? markInterruptedStep(plan.base, rows.at(-1)?.status)
    : withAuthor<UIMessage>({ id: generateId(), role: "assistant", parts: [] }, caller);
  const top = last?.position ?? 0;
  const { accepted, recordRefused } = withoutRefusedFiles(table, rows, history, caller);
  const messages = [...accepted, ...added, base].slice(start).filter((m) => !isEmptyAnswer(m));
  // Some providers refuse a history that begins with an answer.
  if (skipped + start > 0) messages.splice(0, messages.findIndex((m) => m.role === "user"));
  const tail = rows.slice(plan.keep);
  const removed = stored.slice(plan.keep);
  const visibleIds = new Set(rows.map((row) => row.id));
  const hidden = allRows.filter((row) => !visibleIds.has(row.id)).map(unwrapped);
  const removedFiles = hashesIn([...removed, ...await Promise.all(hidden.map((row) => messageOf(row)))]);
  const isAttempt = !plan.base && added.length === 0 && !removed.every(isEmptyAnswer);
  const { firstChunks = [] } = plan;
  const turn = { rowId: newID(), position: top + added.length + 1, base, firstChunks, messages, user, removedFiles, isAttempt,
    replacesIncomplete: isIncompleteAnswer(tail) };

  const messageRows = [
    ...changed.filter((row) => !isEmptyAnswer(row.message)),
    ...added.map((message, i) => ({ position: top + i + 1, status: "done", error: null, message })),
  ].map(({ position, status, error, message }) => ({ id: newID(), position, status, error, message: JSON.stringify(message) }));
  const settlement = settleAttempts(table, rows, hidden, (row) => row.author === caller || row.position > (tail[0]?.position ?? top));
  await table.db.transaction([
    failIfChanged(table, top),
    ...(last ? [failIfDeleted(table, last.id)] : []),
    ...files.failIfUploadsDeleted(),
    ...recordRefused,
    ...settlement.guards,
    ...deletions(table, changed, isAttempt ? undefined : tail[0]),
    ...(isAttempt ? setAside(table, tail, removed, turn.position) : []),
    // These come last, because a row that is written twice counts twice towards the transaction's size.
    ...settlement.changes,
    ...insertions(table, messageRows),
    ...insertions(table, [
      { id: turn.rowId, position: turn.position, status: "streaming", base: JSON.stringify(base), timeout_ms: options.timeoutMs }]),
  ], table.options);
  return turn;
}

/**
 * Reports whether a request sends the last question again, and must not replace its answer. A retry
 * by `sendMessage()` looks like an edit that changes nothing, so both are refused only where a tool
 * could run twice.
 */
async function repeatsQuestion(
  table: ChatTable, { rows, stored }: PlannedRows, request: ChatRequest, asStored: (m: UIMessage) => Promise<UIMessage>,
): Promise<boolean> {
  const [sent, question, answer] = [request.messages.at(-1)!, stored.at(-2), stored.at(-1)];
  if (request.trigger !== "submit-message" || question?.id !== sent.id || answer?.role !== "assistant") return false;
  const { status } = rows.at(-1)!;
  const current = status === "streaming" ? await table.lastRow() : undefined;
  const mayHaveActed = answer.parts.some(isToolUIPart) || (current !== undefined && !isSilent(current));
  if (request.messageId !== sent.id) return mayHaveActed || (status === "done" && !isEmptyAnswer(answer));
  if (!mayHaveActed) return false;
  const [before, after] = [await asStored(question), await asStored(sent)].map((m) => JSON.stringify([m.parts, m.metadata]));
  return before === after;
}

async function validate(messages: UIMessage[], inGroup: boolean): Promise<void> {
  if (messages.some((m) => m.parts[0]?.type === stubPart.type)) {
    throw new Refusal(400, "the request leaves out messages that are not stored; send all messages");
  }
  if (messages.length > 0 && !(await safeValidateUIMessages({ messages })).success) {
    throw new Refusal(400, "a new message is not a valid UI message; check its role and parts");
  }
  if (inGroup && messages.some(({ metadata }) => typeof (metadata ?? {}) !== "object" || Array.isArray(metadata))) {
    throw new Refusal(400, "in a group, a message's metadata must be an object, because it carries the author");
  }
}

/**
 * Returns a statement that fails with DUPLICATE_KEY if another turn has begun since the chat was
 * read. Each turn raises the highest position. The unique key alone is not enough, because a second
 * turn may already have freed the position that the first one took.
 */
function failIfChanged({ name, chatId }: ChatTable, top: number): Statement {
  return {
    sql: `INSERT INTO ${name} (chat_id, id, position) SELECT chat_id, id, position FROM ${name} WHERE chat_id = ? AND position > ?`,
    params: [chatId, top],
  };
}

/** Returns a statement that fails with DUPLICATE_KEY, by inserting a row twice, if the last row was deleted since it was read. */
function failIfDeleted({ name, chatId }: ChatTable, rowId: string): Statement {
  return {
    sql: `INSERT INTO ${name} (chat_id, id, position) SELECT ?, ?, 0 FROM (SELECT 1 UNION ALL SELECT 2) AS twice ` +
      `WHERE NOT EXISTS (SELECT 1 FROM ${name} WHERE chat_id = ? AND id = ?)`,
    params: [chatId, rowId, chatId, rowId],
  };
}

/** Deletes the rows that earlier regenerates have left hidden, and restores those that failed ones have set aside. */
function settleAttempts(
  table: ChatTable, visible: MessageRow[], hidden: MessageRow[], mayDelete: (row: MessageRow) => boolean,
): Record<"guards" | "changes", Statement[]> {
  const failed = hidden.filter((row) => row.replacedBy === undefined);
  const replaced = new Set(hidden.flatMap((row) => row.replacedBy ?? []));
  const kept = new Map(visible.flatMap((row) => row.replacedBy === undefined ? [] : [[row.replacedBy, row.id] as const]));
  // Only the rows that are set aside tell that an attempt is one, so they stay as long as it does.
  for (const row of failed) if (!mayDelete(row)) kept.delete(row.position);
  return {
    guards: [...kept.values()].map((rowId) => failIfDeleted(table, rowId)),
    changes: [
      ...[...replaced].map((attempt) => deleteAside(table, attempt)),
      ...[...kept.keys()].map((attempt) => restoreAside(table, attempt)),
      ...deletions(table, failed.filter(mayDelete), undefined),
    ],
  };
}

/** Deletes some single rows, and all from the row `tail` on. */
function deletions({ name, chatId }: ChatTable, single: { id: string }[], tail: MessageRow | undefined): Statement[] {
  const where = (condition: string, params: Param[]): Statement =>
    ({ sql: `DELETE FROM ${name} WHERE chat_id = ? AND ${condition}`, params: [chatId, ...params] });
  return [
    ...(single.length > 0 ? [where(`id IN (${single.map(() => "?")})`, single.map((row) => row.id))] : []),
    ...(tail ? [where("position >= ?", [tail.position])] : []),
  ];
}

/** Inserts rows that all have the same columns. */
function insertions({ name, chatId }: ChatTable, rows: Record<string, Param>[]): Statement[] {
  const statements: Statement[] = [];
  for (let i = 0; i < rows.length; i += rowsPerInsert) {
    const batch = rows.slice(i, i + rowsPerInsert);
    const columns = ["chat_id", ...Object.keys(batch[0]!)];
    statements.push({
      sql: `INSERT INTO ${name} (${columns}) VALUES ${batch.map(() => `(${columns.map(() => "?")})`)}`,
      params: batch.flatMap((row) => [chatId, ...Object.values(row)]),
    });
  }
  return statements;
}
