import type { Conversation } from "@kalamdb/client";
import { useConnection, useOfflineClient, type InboxResult } from "@kalamdb/client/react";
import { useEffect, useSyncExternalStore } from "react";
import { saveReceipt, type Message } from "../messages/sql";
import { useAction } from "../ui/useAction";

function onVisibilityChange(listener: () => void): () => void {
  document.addEventListener("visibilitychange", listener);
  return () => document.removeEventListener("visibilitychange", listener);
}

/** While the user looks at the end of a room, clears its unread count and tells the other members. */
export function useReading(
  room: Conversation<Message>,
  atEnd: boolean,
  markRead: InboxResult["markRead"],
  intervalMs: number,
) {
  const visible = useSyncExternalStore(onVisibilityChange, () => !document.hidden);
  const { connected } = useConnection();
  const { error, run } = useAction();
  const db = useOfflineClient();
  const newest = room.unread > 0 && !room.last?._pending ? room.last?.id : undefined;

  useEffect(() => {
    if (!newest || !atEnd || !visible || !connected) return;
    run(() => markRead(room.group, newest, { intervalMs }));
    const { group } = room;
    // <Status> reports a refusal.
    db.mutateLatest(`receipt ${group}`, intervalMs, saveReceipt(group, newest)).catch(() => undefined);
  }, [newest, atEnd, visible, connected]);
  useEffect(() => () => db.flushCoalesced(), [db]);
  return { error };
}
