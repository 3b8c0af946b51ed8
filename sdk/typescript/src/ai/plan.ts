// Decides what a request of the transport does to a chat.
import { isToolUIPart, type UIMessage, type UIMessageChunk } from "ai";
import { unsentMessages } from "./messages.js";
import { closeCalls, closeWaitingCalls, decidedCalls, notRunChunks, withToolResults } from "./state.js";

/** The body that the AI SDK's transports post. */
export interface ChatRequest {
  id: string;
  messages: UIMessage[];
  trigger: "submit-message" | "regenerate-message";
  messageId?: string;
  /** Whether the page can show references to files. */
  fileReferences?: boolean;
}

/** The first part of a stub, which stands for a stored message and all before it. No valid message has it. */
export const stubPart = { type: "stored" };

/** A request that is refused with an HTTP status. */
export class Refusal extends Error {
  constructor(readonly status: 400 | 403 | 409 | 413, message: string) {
    super(message);
  }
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

/** The change to a chat. */
export interface Plan {
  /** How many of the stored messages stay. */
  keep: number;
  added: UIMessage[];
  /** The answer that continues, with the device's tool results and approvals. */
  base?: UIMessage;
  /** The chunks that show the sender which of the calls in `base` were closed. */
  firstChunks?: UIMessageChunk[];
}

/**
 * Plans a request, given the stored messages and whether the last one is being written. The
 * device's list may be out of date, so a message is never removed just because the list lacks it.
 */
export function planRequest(stored: UIMessage[], running: boolean, request: ChatRequest): Plan {
  const { messages, trigger, messageId } = request;
  const outdated = new Refusal(409, "the chat was changed on another device; load its messages and try again");
  const ids = stored.map((m) => m.id);
  const last = messages.at(-1)!;
  const target = trigger === "submit-message" ? messages.find((m) => m.id === messageId) ?? last : undefined;
  if (target?.role === "assistant") { // tool outputs or approvals
    if (target !== last) throw new Refusal(409, "only the last message of a chat can be continued; send a new message");
    if (ids.length === 0) {
      // The tool may have run on another device before the chat was deleted.
      if (last.parts.some((part) => isToolUIPart(part) && part.state.startsWith("approval-"))) {
        throw new Refusal(409, "the request for this approval is not stored, or its chat was deleted; send a new message");
      }
      return { keep: 0, added: messages.slice(0, -1), base: closeWaitingCalls(last) };
    }
    if (ids.at(-1) !== last.id) throw outdated;
    const answer = stored.at(-1)!;
    const base = withToolResults(answer, last);
    if (base === answer && (running || repliesToClosedCall(answer, last))) throw outdated;
    if (base === answer) return { keep: ids.length - 1, added: [], base: closeCalls(answer, "followed") };
    return { keep: ids.length - 1, added: [], base: closeWaitingCalls(base), firstChunks: notRunChunks(base) };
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

/** Distinguishes a late approval or tool result from a plain request to go on, when neither adds to the answer. */
function repliesToClosedCall(stored: UIMessage, local: UIMessage): boolean {
  const lastPart = local.parts.at(-1);
  return decidedCalls(local).length > 0 || (lastPart !== undefined && isToolUIPart(lastPart) &&
    stored.parts.slice(local.parts.length).some((part) => part.type !== "step-start"));
}
