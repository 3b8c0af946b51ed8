// Prepares a chat's messages for the model. Both limits move in steps that depend only on the
// chat, so that a request usually begins like the previous one, in whichever process it runs.
import type { FileUIPart, UIMessage } from "ai";
import { routeCache } from "./cache.js";
import { base64Of, fileNote, fileParts, hashesIn, hashOf, mapFiles, type ChatFiles } from "./files.js";
import { isEmptyAnswer } from "./messages.js";
import { withoutInterruptedProviderCalls } from "./state.js";
import { withAcceptableSteps } from "./steps.js";

/** Returns how many of the oldest messages the model does not get. It grows by half of the limit at a time. */
export function windowStart(count: number, maxMessages: number): number {
  const step = Math.ceil(maxMessages / 2);
  return count <= maxMessages ? 0 : Math.ceil((count - maxMessages) / step) * step;
}

/** Returns the messages with the contents of their files, or with notes in their place. */
export async function modelHistory(
  messages: UIMessage[], files: ChatFiles, { maxFileBytes, cacheBytes }: { maxFileBytes: number; cacheBytes: number },
): Promise<UIMessage[]> {
  const found = await files.find(hashesIn(messages));
  const dropped = droppedFiles(messages, maxFileBytes, (part) => found.get(hashOf(part) ?? "")?.size ?? inlineSize(part));
  const needed = new Set(fileParts(messages).filter((part) => !dropped.has(part)).map(hashOf));
  const contents = new Map<string, string | undefined>();
  for (const [hash, file] of found) {
    if (!needed.has(hash)) continue;
    // Users can share an entry: `find` has shown that this one may read a file with the same content.
    const content = routeCache.get<string>(hash) ?? await files.download(hash, file);
    if (content !== undefined) routeCache.set(hash, content, content.length, cacheBytes);
    contents.set(hash, content);
  }
  const acceptable = messages.map(withoutInterruptedProviderCalls).map(withAcceptableSteps).filter((m) => !isEmptyAnswer(m));
  return acceptable.map((message) => mapFiles(message, (part) => {
    if (dropped.has(part)) return fileNote(part, "is left out, because the files of this chat are too large");
    const hash = hashOf(part);
    if (!hash) return part;
    const content = contents.get(hash);
    return content === undefined ? fileNote(part, "is no longer available") : { ...part, url: `data:${part.mediaType};base64,${content}` };
  }));
}

function inlineSize(part: FileUIPart): number {
  return Math.floor((base64Of(part)?.replace(/==?$/, "").length ?? 0) * 3 / 4);
}

/** Returns the files that exceed the limit alone, and the oldest ones, without which the rest fit. Each time, it makes room for half of the limit. */
function droppedFiles(messages: UIMessage[], maxBytes: number, sizeOf: (part: FileUIPart) => number): Set<FileUIPart> {
  const files: { part: FileUIPart; size: number }[] = [];
  const oversized: FileUIPart[] = [];
  let count = 0;
  let total = 0;
  for (const message of messages) {
    const earlier = files.length;
    for (const part of fileParts([message])) {
      const size = sizeOf(part);
      if (size > maxBytes) oversized.push(part);
      else if (size > 0) {
        files.push({ part, size });
        total += size;
      }
    }
    if (total <= maxBytes) continue;
    while (total > (count < earlier ? maxBytes / 2 : maxBytes)) total -= files[count++]!.size;
  }
  return new Set([...oversized, ...files.slice(0, count).map((file) => file.part)]);
}
