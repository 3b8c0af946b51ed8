// The states of a turn and of its tool calls. See docs/format/ai-sdk.md.
//
// A turn's state is its row's status, and a tool call's state is in the row's message. Three rules
// make an approved tool run at most once:
//
//  1. An approval is accepted only for a call that is stored as "approval-requested".
//  2. It is stored by the transaction that starts a turn, and only that turn passes it to the model.
//  3. When that turn ends in any way, the call gets a result. A call can't return to an earlier state.
import { getToolName, isToolUIPart, type DynamicToolUIPart, type ToolUIPart, type UIMessage, type UIMessageChunk } from "ai";

/** The state of an answer. */
export type AnswerStatus = "streaming" | "done" | "stopped" | "error";

/** The states in which a turn ends. Each follows "streaming", and is final. */
export type FinalStatus = Exclude<AnswerStatus, "streaming">;

type ToolPart = ToolUIPart | DynamicToolUIPart;
type CallState = ToolPart["state"] | "interrupted" | "preliminary";

const interruptedText = "The tool call was interrupted. It may or may not have taken effect.";
export const notRunText = "The tool was not run, because the chat went on before the approval was sent.";
export const incompleteText = "The tool was not run, because its input was incomplete.";

/** The states to which a device may advance a tool call. */
const deviceTransitions: Partial<Record<CallState, CallState[]>> = {
  "input-available": ["output-available", "output-error"],
  "approval-requested": ["approval-responded", "output-available", "output-error"],
  // A tool that runs on the device may deliver its result after the approval was sent.
  "approval-responded": ["output-available", "output-error"],
  "interrupted": ["output-available", "output-error"],
};

function callState(part: ToolPart): CallState {
  if (part.state === "output-error" && part.errorText === interruptedText) return "interrupted";
  return part.state === "output-available" && part.preliminary ? "preliminary" : part.state;
}

/** Returns the calls of a message, other than those whose input was incomplete or invalid. Only its chunks show the latter. */
export function completeCalls(message: UIMessage, chunks: UIMessageChunk[]): ToolPart[] {
  const invalid = new Set(chunks.flatMap((chunk) => chunk.type === "tool-input-error" ? [chunk.toolCallId] : []));
  // Some providers use the same ids in each step.
  for (const chunk of chunks) if (chunk.type === "tool-input-available") invalid.delete(chunk.toolCallId);
  return message.parts.filter(isToolUIPart).filter((part) => part.errorText !== incompleteText && !invalid.has(part.toolCallId));
}

/** Reports whether a complete call may have run. An automatic approval doesn't wait for the user. */
export function mayHaveRun(call: ToolPart): boolean {
  return call.state === "approval-requested" ? "isAutomatic" in call.approval : call.errorText !== notRunText;
}

/** Returns the calls that were approved or denied, and have no result yet. */
export function decidedCalls(message: UIMessage): ToolPart[] {
  return message.parts.filter(isToolUIPart).filter((part) => part.state === "approval-responded");
}

/** Returns `message` itself if no part changes. */
function mapCalls<M extends UIMessage>(message: M, change: (part: ToolPart) => object): M {
  const parts = message.parts.map((part) => isToolUIPart(part) ? change(part) : part);
  return parts.every((part, i) => part === message.parts[i]) ? message : { ...message, parts };
}

/**
 * Adds the tool outputs and approvals from a device's copy of a message. The rest of that copy may
 * be out of date, and is ignored. Returns `stored` itself if there is nothing to add.
 */
export function withToolResults<M extends UIMessage>(stored: M, local: UIMessage | undefined): M {
  const unmatched = local?.parts.filter(isToolUIPart) ?? [];
  return mapCalls(stored, (part) => {
    // Some providers use the same ids in each step, so calls with one id are paired in order.
    const index = unmatched.findIndex((p) => p.toolCallId === part.toolCallId);
    const [own] = index < 0 ? [] : unmatched.splice(index, 1);
    if (!own || !deviceTransitions[callState(part)]?.includes(callState(own))) return part;
    const { state, output, errorText } = own;
    const approved = own.approval?.approved;
    // The device supplies only the decision, and can't change one that is stored.
    const approval = part.state === "approval-requested" && approved !== undefined
      ? { ...part.approval, approved: approved === true, reason: own.approval?.reason } : part.approval;
    return state === "approval-responded" && approved === undefined ? part : { ...part, state, output, errorText, approval };
  });
}

/** How a message's turn has ended, or "followed" if the chat has also gone on. */
export type Ending = FinalStatus | "followed";

/** Reports whether a call needs a result from us, because neither a turn nor a device will deliver one. */
function isAbandoned(part: ToolPart, ending: Ending): boolean {
  const state = callState(part);
  if (state === "input-available") return ending !== "done";
  if (state === "approval-requested") return ending === "followed";
  return state === "input-streaming" || state === "preliminary" || state === "approval-responded";
}

/** Gives a final result to each abandoned call. `approvedText` is the result of an approved one. */
export function closeCalls<M extends UIMessage>(message: M, ending: Ending, approvedText = interruptedText): M {
  return mapCalls(message, (part) => {
    if (!isAbandoned(part, ending)) return part;
    if (part.state === "approval-responded") {
      return part.approval.approved ? { ...part, state: "output-error", errorText: approvedText } : { ...part, state: "output-denied" };
    }
    const failed = { ...part, state: "output-error", input: part.input ?? {}, output: undefined, preliminary: undefined };
    return part.state === "approval-requested"
      ? { ...failed, errorText: notRunText, approval: undefined } : { ...failed, errorText: interruptedText };
  });
}

/** Closes the calls that still wait for the user when their answer continues, because the model needs a result for each. */
export function closeWaitingCalls<M extends UIMessage>(message: M): M {
  const closed = closeCalls(message, "followed");
  return mapCalls(message, (part) => part.state === "approval-responded" ? part : closed.parts[message.parts.indexOf(part)]!);
}

/** Returns the chunks that withdraw a message's requests for approval from a page. */
export function notRunChunks(message: UIMessage): UIMessageChunk[] {
  return message.parts.filter(isToolUIPart).filter((part) => part.state === "approval-requested")
    .map(({ toolCallId }) => ({ type: "tool-output-error", toolCallId, errorText: notRunText }));
}

/**
 * Returns the chunks that do the same as {@link closeCalls}. With `keepRunning`, they leave out
 * the calls that the device may be running, whose results they would overwrite.
 */
export function closingChunks(message: UIMessage, status: FinalStatus, keepRunning: boolean): UIMessageChunk[] {
  return message.parts.filter(isToolUIPart)
    .filter((part) => isAbandoned(part, status) && !(keepRunning && part.state === "input-available"))
    .flatMap(({ toolCallId, state, input, approval }): UIMessageChunk[] => {
      if (approval?.approved === false) return [{ type: "tool-output-denied", toolCallId }];
      const failure = { type: "tool-output-error" as const, toolCallId, errorText: interruptedText };
      return state === "input-streaming" && input === undefined
        ? [{ type: "tool-input-delta", toolCallId, inputTextDelta: "{}" }, failure] : [failure];
    });
}

/** Replaces interrupted calls of a provider's own tools with notes, because a provider accepts only its own results for them. */
export function withoutInterruptedProviderCalls(message: UIMessage): UIMessage {
  return mapCalls(message, (part) => part.providerExecuted && !part.approval && callState(part) === "interrupted"
    ? { type: "text", text: `[The call of ${getToolName(part)} was interrupted. It may or may not have taken effect.]` } : part);
}
