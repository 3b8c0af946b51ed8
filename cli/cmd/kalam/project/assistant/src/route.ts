import { useSyncExternalStore } from "react";

function subscribe(changed: () => void) {
  addEventListener("hashchange", changed);
  return () => removeEventListener("hashchange", changed);
}

/** Reads #CHAT or #CHAT/TURN. Without a chat, the page shows a new one. */
export function useRoute() {
  const [, chat, turn] = /^#(\d+)(?:\/(\d+))?$/.exec(useSyncExternalStore(subscribe, () => location.hash)) ?? [];
  return { chat, turn };
}
