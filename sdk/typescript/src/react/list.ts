// Hooks for lists.
import { observeList, type ListQueryOptions, type ListResult } from "../queries/list.js";
import type { Pending, TypedQuery } from "../typed.js";
import type { Param, Row } from "../values.js";
import { useOfflineClient } from "./context.js";
import { useObserver, useSuspenseObserver } from "./observe.js";

/** Options for {@link useList}. */
export type UseListOptions = ListQueryOptions;

/** Like `useList(sql, params, options)`, for a query from a builder such as Kysely. */
export function useList<T>(query: TypedQuery<T>, options?: UseListOptions): ListResult<Pending<T>>;
/**
 * Loads a query in pages while the component is mounted, and keeps all loaded rows live.
 *
 * @example
 * const { rows, hasOlder, loadOlder } = useList("SELECT id, content FROM chat.messages", [], { group: "room-42" });
 */
export function useList<T = Row>(sql: string, params?: Param[], options?: UseListOptions): ListResult<T>;
export function useList<T>(...args: unknown[]): ListResult<T> {
  const client = useOfflineClient();
  return useObserver(client, observeList<T>(client, args));
}

/** Like {@link useList}, but suspends until the first rows arrive, and throws the error that ends the list. */
export function useSuspenseList<T>(query: TypedQuery<T>, options?: UseListOptions): ListResult<Pending<T>>;
export function useSuspenseList<T = Row>(sql: string, params?: Param[], options?: UseListOptions): ListResult<T>;
export function useSuspenseList<T>(...args: unknown[]): ListResult<T> {
  const client = useOfflineClient();
  return useSuspenseObserver(client, observeList<T>(client, args));
}
