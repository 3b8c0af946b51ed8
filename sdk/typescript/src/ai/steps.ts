// Makes the steps of an unfinished answer acceptable to providers. See docs/format/ai-sdk.md.
//
// The AI SDK sends a part that has an `itemId` to OpenAI as a reference, without its text. The
// items of an aborted response can't be referred to, and one bad item fails every later request.
import { getToolName, isToolUIPart, type UIMessage } from "ai";
import type { AnswerStatus } from "./state.js";

type Part = UIMessage["parts"][number] & { interrupted?: boolean };

/**
 * Marks the last step of an answer that is not "done", if the model can't get it as it is. The mark
 * is stored only when the answer continues, because its row's status is then lost.
 */
export function markInterruptedStep<M extends UIMessage>(message: M, status: AnswerStatus | undefined): M {
  if (status === undefined || status === "done") return message;
  const step = stepsOf(message).at(-1)!;
  if (step[0]?.type !== "step-start" || !step.some((part) => part.type === "reasoning" || hasItemId(part))) return message;
  return { ...message, parts: message.parts.map((part) => part === step[0] ? { ...part, interrupted: true } : part) };
}

/** Returns a message without the ids of its interrupted steps, and without reasoning that led to nothing. */
export function withAcceptableSteps(message: UIMessage): UIMessage {
  if (message.role !== "assistant") return message;
  return { ...message, parts: stepsOf(message).flatMap((step) => {
    const parts = step[0]?.interrupted ? repairStep(step) : step;
    return parts.some(isResponse) ? parts : parts.filter((part) => part.type !== "reasoning");
  }) };
}

function repairStep(step: Part[]): Part[] {
  const hasIds = step.some(hasItemId);
  const end = step.map(isResponse).lastIndexOf(true);
  return step.flatMap((part, i): Part[] => {
    if (part.type === "step-start") return [{ type: "step-start" }];
    if (part.type === "reasoning" && (i > end || hasItemId(part))) return [];
    if (part.type === "text" && part.text === "") return [];
    if (hasIds && isToolUIPart(part) && part.providerExecuted && !part.approval) {
      return [{ type: "text", text: `[The result of the call of ${getToolName(part)} is no longer available.]` }];
    }
    if (!hasItemId(part)) return [part];
    const entries = metadataOf(part).map(([provider, values]) =>
      [provider, Object.fromEntries(Object.entries(values ?? {}).filter(([name]) => name !== "itemId"))]);
    return [{ ...part, [metadataKey(part)]: Object.fromEntries(entries) }];
  });
}

/** Splits a message's parts before each "step-start". */
function stepsOf(message: UIMessage): Part[][] {
  const steps: Part[][] = [[]];
  for (const part of message.parts) {
    if (part.type === "step-start") steps.push([]);
    steps.at(-1)!.push(part);
  }
  return steps;
}

/** Reports whether a part is something that reasoning can lead to. Python's recipe stores a hosted call as data. */
function isResponse(part: Part): boolean {
  return part.type === "text" ? part.text !== "" : ["file", "data-openai-call"].includes(part.type) || isToolUIPart(part);
}

function metadataKey(part: Part): string {
  return isToolUIPart(part) ? "callProviderMetadata" : "providerMetadata";
}

function metadataOf(part: Part): [provider: string, values: { itemId?: unknown } | null][] {
  return Object.entries((part as Record<string, unknown>)[metadataKey(part)] ?? {});
}

function hasItemId(part: Part): boolean {
  return metadataOf(part).some(([, values]) => values?.itemId !== undefined);
}
