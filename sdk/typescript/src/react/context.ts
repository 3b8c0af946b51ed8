// How hooks find their client.
import { createContext, createElement, useCallback, useContext, useSyncExternalStore, type ReactElement, type ReactNode } from "react";
import type { Client } from "../client.js";
import { KalamError } from "../errors.js";
import type { OfflineClient } from "../offline/client.js";

export const Provided = createContext<Client | undefined>(undefined);

/**
 * Provides a client to the hooks in its child components.
 *
 * @example
 * const app = <KalamProvider client={db}><Messages /></KalamProvider>;
 */
export function KalamProvider(props: { client: Client; children?: ReactNode }): ReactElement {
  return createElement(Provided.Provider, { value: props.client }, props.children);
}

/**
 * Returns the client of the nearest `KalamProvider`, and throws if there is none.
 *
 * @example
 * const db = useClient();
 * const send = (text: string) => db.query("INSERT INTO chat.messages (content) VALUES ($1)", [text]);
 */
export function useClient(): Client {
  return demand(useContext(Provided));
}

/** Like {@link useClient}, for a client from `createOfflineClient`. */
export function useOfflineClient(): OfflineClient {
  const client = useClient();
  if ("mutate" in client) return client as OfflineClient;
  throw new KalamError("INVALID_PARAMETER", "this hook needs a client from createOfflineClient in @kalamdb/client/offline");
}

export function demand(client: Client | undefined): Client {
  if (client) return client;
  throw new KalamError("INVALID_PARAMETER",
    "no client is available; wrap the component in a KalamProvider, or pass a client as the first argument");
}

/** Returns a number that changes when the client's user does. */
export function useGeneration(client: Client): number {
  const current = (): number => client.generation;
  return useSyncExternalStore(useCallback((changed) => client.auth.changes.add(changed), [client]), current, current);
}
