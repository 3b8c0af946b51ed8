// Hooks for live queries, conversations and presence.
import { useContext, useEffect, useMemo, useRef, useState } from "react";
import type { BindOptions, BoundRow, Values } from "../bound.js";
import type { Client } from "../client.js";
import { asError, type KalamError } from "../errors.js";
import { newID } from "../ids.js";
import { observeInbox, type InboxQueryOptions, type InboxResult } from "../queries/inbox.js";
import { observeLive, type LiveQueryOptions, type LiveResult } from "../queries/live.js";
import type { Pending, TypedQuery } from "../typed.js";
import { encodeParam, type Param, type Row } from "../values.js";
import { demand, Provided, useGeneration } from "./context.js";
import { useObserver, useSuspenseObserver } from "./observe.js";

/** Options for {@link useLive}. */
export type UseLiveOptions = LiveQueryOptions;

/** Like `useLive(sql, params, options)`, for a query from a builder such as Kysely. */
export function useLive<T>(query: TypedQuery<T>, options?: UseLiveOptions): LiveResult<Pending<T>>;
export function useLive<T>(client: Client, query: TypedQuery<T>, options?: UseLiveOptions): LiveResult<Pending<T>>;
/** Like `useLive(sql, params, options)`, but uses the given client instead of a `KalamProvider`. */
export function useLive<T = Row>(
  client: Client, sql: string, params?: Param[], options?: UseLiveOptions): LiveResult<T>;
/**
 * Subscribes to a query while the component is mounted, and re-renders when the result changes.
 * Uses the client of the nearest `KalamProvider`.
 *
 * Components with the same SQL, parameters and options share one subscription. They are compared by
 * value, so you don't need to memoize them.
 *
 * @example
 * const { rows, error, loading } = useLive<{ id: string; content: string }>(
 *   "SELECT id, content FROM chat.messages WHERE sender = $1", ["alice"]);
 */
export function useLive<T = Row>(
  sql: string, params?: Param[], options?: UseLiveOptions): LiveResult<T>;
export function useLive<T>(...args: unknown[]): LiveResult<T> {
  const [client, rest] = useClientArgument(args);
  return useObserver(client, observeLive<T>(client, rest));
}

/** Like {@link useLive}, but suspends until the first rows arrive, and throws the error that ends the query. */
export function useSuspenseLive<T>(query: TypedQuery<T>, options?: UseLiveOptions): LiveResult<Pending<T>>;
export function useSuspenseLive<T>(client: Client, query: TypedQuery<T>, options?: UseLiveOptions): LiveResult<Pending<T>>;
export function useSuspenseLive<T = Row>(client: Client, sql: string, params?: Param[], options?: UseLiveOptions): LiveResult<T>;
export function useSuspenseLive<T = Row>(sql: string, params?: Param[], options?: UseLiveOptions): LiveResult<T>;
export function useSuspenseLive<T>(...args: unknown[]): LiveResult<T> {
  const [client, rest] = useClientArgument(args);
  return useSuspenseObserver(client, observeLive<T>(client, rest));
}

/** Returns the client that is the first argument, or else the provider's, and the other arguments. */
function useClientArgument<A extends unknown[]>(args: unknown[]): [Client, A] {
  const provided = useContext(Provided);
  const [first, ...rest] = args;
  const isClient = first === undefined || (typeof first === "object" && first !== null && "live" in first);
  return isClient ? [demand(first as Client | undefined), rest as A] : [demand(provided), args as A];
}

/** Options for {@link useInbox}. */
export type UseInboxOptions = InboxQueryOptions;

/** Like `useInbox(table, options)`, but uses the given client instead of a `KalamProvider`. */
export function useInbox<T = Row>(client: Client, table: string, options: UseInboxOptions): InboxResult<T>;
/**
 * Subscribes to the user's conversations while the component is mounted, like the client's
 * `inbox`. Uses the client of the nearest `KalamProvider`.
 *
 * @example
 * const { conversations, markRead } = useInbox("chat.messages", { marks: "chat.read_marks" });
 */
export function useInbox<T = Row>(table: string, options: UseInboxOptions): InboxResult<T>;
export function useInbox<T>(...args: unknown[]): InboxResult<T> {
  const [client, [table, options]] = useClientArgument<[string, UseInboxOptions]>(args);
  return useObserver(client, observeInbox<T>(client, table, options));
}

/** Options for {@link usePresence}. */
export type UsePresenceOptions = Pick<BindOptions, "namespace" | "as" | "group"> & Pick<UseLiveOptions, "skip"> & {
  /** Limits changes of the row to one per interval, like the client's `coalesce`. */
  intervalMs?: number;
};

/**
 * Like `usePresence(table, row, options)`, but uses the given client instead of a `KalamProvider`.
 */
export function usePresence<T = Row>(
  client: Client, table: string, row?: Values, options?: UsePresenceOptions): LiveResult<T>;
/**
 * Keeps `row` in a STREAM table while the component is mounted and the client is connected, and
 * subscribes to all rows of the table. `row` may change between renders; pass undefined to only
 * subscribe. Uses the client of the nearest `KalamProvider`.
 *
 * @example
 * const { rows } = usePresence("chat.presence", { state: "here" }, { group: "room-42" });
 */
export function usePresence<T = Row>(
  table: string, row?: Values, options?: UsePresenceOptions): LiveResult<T>;
export function usePresence<T>(...args: unknown[]): LiveResult<T> {
  const [client, [table, row, { intervalMs, ...options } = {}]] = useClientArgument<[string, Values?, UsePresenceOptions?]>(args);
  const live = useLive<T>(client, `SELECT * FROM ${table}`, [], { ...options, store: false });
  const generation = useGeneration(client);
  const own = useRef<BoundRow>(undefined);
  const changes = useRef<Values>({});
  const [error, setError] = useState<KalamError>();
  const present = row !== undefined && !options.skip;
  useEffect(() => {
    if (!present) return undefined;
    setError(undefined);
    try {
      own.current = client.bindRow(table, row, { ...options, onError: setError });
    } catch (thrown) {
      setError(asError(thrown));
    }
    return () => {
      own.current?.close();
      own.current = undefined;
      changes.current = {};
    };
  }, [client, generation, table, present, JSON.stringify(options)]);
  const [writeKey] = useState(newID);
  useEffect(() => {
    const bound = own.current;
    // A change may omit columns, so it includes the changes that it replaces.
    const values = changes.current = { ...changes.current, ...row };
    client.coalesce(writeKey, intervalMs ?? 0, () => bound?.set(values))
      .catch(() => undefined); // the user has changed, and gets a new row
  }, [row && JSON.stringify(Object.entries(row).map(([name, v]) => [name, encodeParam(v)]))]);
  const loaded = useRef(false);
  useEffect(() => {
    // The first rows may be older than the write of the own row, which then follows as a change.
    const first = !loaded.current;
    loaded.current = !live.loading;
    if (first) return;
    // Another page of the user that has the same key takes the row along when it is closed.
    const key = Object.entries(own.current?.key ?? {});
    const there = live.rows.some((r) => key.every(([name, v]) => String((r as Row)[name]) === String(v)));
    if (key.length > 0 && !there) own.current?.renew();
  }, [live.rows, live.loading]);
  return useMemo(() => (present && error ? { ...live, error } : live), [live, present, error]);
}
