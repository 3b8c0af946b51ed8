import { useSyncExternalStore } from "react";

function subscribe(changed: () => void) {
  addEventListener("hashchange", changed);
  return () => removeEventListener("hashchange", changed);
}

/** Reads #list=ID or #invite=TOKEN. After the #, a token stays out of web servers' logs. */
export function useRoute() {
  const params = new URLSearchParams(useSyncExternalStore(subscribe, () => location.hash.slice(1)));
  return { list: params.get("list"), invite: params.get("invite") };
}

export function linkTo(route: { list: string } | { invite: string }): string {
  return new URL(`#${new URLSearchParams(route)}`, location.href).href;
}
