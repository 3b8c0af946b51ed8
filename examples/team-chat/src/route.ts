import { useSyncExternalStore } from "react";

/** The part of the address after `#`, which keeps invitation tokens out of the web server's log. */
export type Route = { room?: string; thread?: string; invite?: string };

export const href = (route: Route): string => `#${new URLSearchParams(route)}`;

export const navigate = (route: Route): void => location.assign(href(route));

function subscribe(onChange: () => void): () => void {
  addEventListener("hashchange", onChange);
  return () => removeEventListener("hashchange", onChange);
}

export function useRoute(): Route {
  const hash = useSyncExternalStore(subscribe, () => location.hash);
  return Object.fromEntries(new URLSearchParams(hash.slice(1)));
}
