import { useList, type ListResult } from "@kalamdb/client/react";
import { useOffline } from "../ui/useOffline";
import { isUnsent, timeline, type Message } from "./sql";

/** Returns the latest messages of a room or thread, or those around `target` if that message is older. */
export function useMessages(group: string, thread: string | null, target: string | undefined): ListResult<Message> {
  const query = timeline(group, thread);
  const latest = useList(query, { key: "m.id" });
  const first = latest.rows.find((message) => !isUnsent(message));
  const isOlder = target !== undefined && latest.hasOlder && (!first || BigInt(target) < BigInt(first.id));
  const around = useList(query, { key: "m.id", around: target, skip: !isOlder });
  const offline = useOffline();
  // Only the latest messages are stored on the device.
  return isOlder && !around.incomplete && !(around.loading && offline) ? around : latest;
}
