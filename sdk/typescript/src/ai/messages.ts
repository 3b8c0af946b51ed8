// Conversions between rows, messages and chunks.
import { getToolName, isToolUIPart, readUIMessageStream, type UIMessage, type UIMessageChunk } from "ai";
import { closeCalls } from "./state.js";
import type { MessageRow } from "./table.js";

type Part = UIMessage["parts"][number];

/** Parses complete lines of the column `chunks`. Empty lines are heartbeats. */
export function parseChunks(lines: string): UIMessageChunk[] {
  return lines.split("\n").filter((line) => line !== "").map((line) => JSON.parse(line) as UIMessageChunk);
}

/** Returns a row's message. For an unfinished answer, that is the part written so far. */
export async function messageOf(
  row: Pick<MessageRow, "message" | "base" | "chunks" | "status" | "author" | "followed">, onError?: (error: unknown) => void,
): Promise<UIMessage> {
  const message = row.message === null ? await applyChunks(row, onError) : JSON.parse(row.message) as UIMessage;
  return withAuthor(row.status === "streaming" ? message : closeCalls(message, row.followed ? "followed" : row.status), row.author);
}

/** Sets `metadata.author` in a group's chat, in place of any value that the sender has claimed. */
export function withAuthor<M extends UIMessage>(message: M, author: string | null | undefined): M {
  return author === undefined ? message : { ...message, metadata: { ...(message.metadata as object), author } };
}

/** Returns the message that a row's chunks make of its base, without closing any call. */
export async function applyChunks(
  row: Pick<MessageRow, "base" | "chunks" | "status">, onError: (error: unknown) => void = () => undefined,
): Promise<UIMessage> {
  let message = JSON.parse(row.base!) as UIMessage;
  // Not every chunk causes a snapshot, but a start with an id does.
  const chunks = [...joinDeltas(parseChunks(row.chunks)), { type: "start" as const, messageId: message.id }];
  const stream = new ReadableStream<UIMessageChunk>({
    start(controller) {
      for (const chunk of chunks) controller.enqueue(chunk);
      controller.close();
    },
  });
  for await (const snapshot of readUIMessageStream({ message, stream, onError })) message = snapshot;
  if (row.status !== "streaming") {
    for (const part of message.parts) {
      if (part.type === "text" || part.type === "reasoning") part.state = "done";
    }
  }
  return message;
}

/** Joins adjacent deltas, because the AI SDK copies the message for every chunk. */
function joinDeltas(chunks: UIMessageChunk[]): UIMessageChunk[] {
  const joined: UIMessageChunk[] = [];
  for (const chunk of chunks) {
    const last = joined.at(-1);
    if ((chunk.type === "text-delta" || chunk.type === "reasoning-delta") &&
        last?.type === chunk.type && last.id === chunk.id) {
      Object.assign(last, chunk, { delta: last.delta + chunk.delta });
    } else if (chunk.type === "tool-input-delta" && last?.type === chunk.type && last.toolCallId === chunk.toolCallId) {
      last.inputTextDelta += chunk.inputTextDelta;
    } else joined.push(chunk);
  }
  return joined;
}

/** Reports whether a message is an answer that has no output. */
export function isEmptyAnswer(message: UIMessage): boolean {
  return message.role === "assistant" && message.parts.every((part) => part.type === "step-start");
}

/**
 * Returns the messages of a device that are yet to be stored. In a chat that has stored messages,
 * an unknown answer, and any unknown message before it, was removed by another device.
 */
export function unsentMessages<M extends UIMessage>(local: M[], storedIds: Set<string>): M[] {
  if (storedIds.size === 0) return local;
  let from = local.length;
  while (from > 0 && local[from - 1]!.role !== "assistant" && !storedIds.has(local[from - 1]!.id)) from--;
  return local.slice(from);
}

/**
 * Returns the chunks of a finished answer without their side effects, for a device that may already
 * have it. Only a tool call that still needs a result reaches `onToolCall`.
 */
export function withoutSideEffects(chunks: UIMessageChunk[]): UIMessageChunk[] {
  const latest = new Map(chunks.flatMap((chunk) => "toolCallId" in chunk ? [[chunk.toolCallId, chunk] as const] : []));
  return joinDeltas(chunks).flatMap((chunk): UIMessageChunk[] => {
    if ("transient" in chunk && chunk.transient) return [];
    if (chunk.type !== "tool-input-available" || latest.get(chunk.toolCallId) === chunk) return [chunk];
    const { input, ...call } = chunk;
    return [{ ...call, type: "tool-input-start" },
      { type: "tool-input-delta", toolCallId: chunk.toolCallId, inputTextDelta: JSON.stringify(input) ?? "" }];
  });
}

/** Returns chunks that rebuild a part, for a device that resumes an answer to which it belongs. */
export function chunksOf(part: Part, index: number): UIMessageChunk[] {
  if (part.type === "step-start") return [{ type: "start-step" }];
  if (part.type === "text" || part.type === "reasoning") {
    const id = `base-${index}`;
    return [{ type: `${part.type}-start`, id }, { type: `${part.type}-delta`, id, delta: part.text },
      { type: `${part.type}-end`, id }];
  }
  if (!isToolUIPart(part)) return [part as UIMessageChunk]; // files, sources and data have one form
  const { toolCallId } = part;
  const call = { toolCallId, toolName: getToolName(part), dynamic: part.type === "dynamic-tool",
    ...(part.providerExecuted ? { providerExecuted: true } : {}) };
  if (part.state === "input-available") return [{ type: "tool-input-available", ...call, input: part.input }];
  // tool-input-available would call onToolCall, and so run the tool a second time.
  const chunks: UIMessageChunk[] = [{ type: "tool-input-start", ...call },
    { type: "tool-input-delta", toolCallId, inputTextDelta: JSON.stringify(part.input) ?? "" }];
  // AI SDK 6 has no chunk for a decision, so an approved call would ask again until its result arrives.
  const approved = part.approval?.approved;
  if (part.approval && !approved) chunks.push({ type: "tool-approval-request", toolCallId, approvalId: part.approval.id });
  if (part.state === "output-available") chunks.push({ type: "tool-output-available", toolCallId, output: part.output });
  if (part.state === "output-error") chunks.push({ type: "tool-output-error", toolCallId, errorText: part.errorText });
  if (part.state === "output-denied" || (part.state === "approval-responded" && !approved)) {
    chunks.push({ type: "tool-output-denied", toolCallId });
  }
  return chunks;
}
