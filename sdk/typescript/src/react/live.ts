// Hooks for live queries, conversations and presence.
import { useContext, useEffect, useMemo, useRef, useState } from "react";
import type { BindOptions, BoundRow, Values } from "../bound.js";
import type { Client } from "../client.js";
import type { Conversation } from "../conversations.js";
import { asError, type KalamError } from "../errors.js";
import type { Inbox, InboxOptions } from "../inbox.js";
import type { LiveOptions, LiveState, Stop } from "../live.js";
import { encodeParam, type Param, type Row } from "../values.js";
import { demand, Provided, useGeneration } from "./context.js";
import { Mounted, notRunning, useMounted, type Skippable } from "./mounted.js";

/**
 * The result of `useLive` and `usePresence`. The object is replaced whenever one of its fields
 * changes.
 */
export interface LiveResult<T = Row> {
  /** The complete result of the query; empty while `loading`. */
  rows: T[];
  /** Metadata about the result; undefined until the first result arrives. */
  state: LiveState | undefined;
  /**
   * The error that ended the query. While `loading`, it is the reason that the query is being
   * retried.
   */
  error: KalamError | undefined;
  /** True until the first result arrives or the query fails. */
  loading: boolean;
  /**
   * Loads more rows of a query with ORDER BY and LIMIT. Resolves to whether there are more to
   * load.
   */
  loadOlder: Stop["loadOlder"];
}

/** Options for {@link useLive}. */
export type UseLiveOptions = Omit<LiveOptions, "params" | "onWait" | "onError"> & Skippable;

/** Like `useLive(sql, params, options)`, but uses the given client instead of a `KalamProvider`. */
export function useLive<T = Row>(
  client: Client, sql: string, params?: Param[], options?: UseLiveOptions): LiveResult<T>;
/**
 * Subscribes to a query while the component is mounted, and re-renders when the result changes.
 * Uses the client of the nearest `KalamProvider`.
 *
 * Changing the SQL, parameters or options restarts the query with no rows. They are compared by
 * value, so you don't need to memoize them.
 *
 * @example
 * const { rows, error, loading } = useLive<{ id: string; content: string }>(
 *   "SELECT id, content FROM chat.messages WHERE sender = $1", ["alice"]);
 */
export function useLive<T = Row>(
  sql: string, params?: Param[], options?: UseLiveOptions): LiveResult<T>;
export function useLive<T>(...args: unknown[]): LiveResult<T> {
  const provided = useContext(Provided);
  const [given, sql, params = [], options = {}] =
    (typeof args[0] === "string" ? [provided, ...args] : args) as Arguments;
  const client = demand(given);
  return useMounted(client, () => liveQuery<T>(client, sql, { ...options, params }), [sql, params.map(encodeParam)], options);
}

type Arguments = [Client | undefined, string, Param[]?, UseLiveOptions?];

/** The result of {@link useInbox}. */
export interface InboxResult<T = Row> {
  /** The user's conversations, newest first; empty while `loading`. */
  conversations: Conversation<T>[];
  /**
   * The error that ended the updates. While `loading`, it is the reason that the inbox is being
   * retried.
   */
  error: KalamError | undefined;
  /** True until the first conversations arrive or the inbox fails. */
  loading: boolean;
  /** The number of groups whose messages the inbox does not follow at present; see {@link Inbox}. */
  omittedGroups: number;
  /** Marks a group's messages as read up to `id`, or up to the newest message by default. */
  markRead: Inbox["markRead"];
}

/** Options for {@link useInbox}. */
export type UseInboxOptions = Omit<InboxOptions, "onWait" | "onError" | "onOmittedGroups"> & Skippable;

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
  const provided = useContext(Provided);
  const [given, table, options] =
    (typeof args[0] === "string" ? [provided, ...args] : args) as [Client | undefined, string, UseInboxOptions];
  const client = demand(given);
  return useMounted(client, () => mountedInbox<T>(client, table, options), table, options);
}

/** Options for {@link usePresence}. */
export type UsePresenceOptions = Pick<BindOptions, "namespace" | "as" | "group"> & Skippable;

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
  const provided = useContext(Provided);
  const [given, table, row, options = {}] =
    (typeof args[0] === "string" ? [provided, ...args] : args) as PresenceArguments;
  const client = demand(given);
  const live = useLive<T>(client, `SELECT * FROM ${table}`, [], { ...options, store: false });
  const generation = useGeneration(client);
  const own = useRef<BoundRow>(undefined);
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
    };
  }, [client, generation, table, present, JSON.stringify(options)]);
  useEffect(() => {
    if (row) own.current?.set(row);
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

type PresenceArguments = [Client | undefined, string, Values?, UsePresenceOptions?];

export function liveQuery<T>(client: Client, sql: string, options: LiveOptions): Mounted<LiveResult<T>> {
  let stop: Stop | undefined;
  return new Mounted<LiveResult<T>>({
    rows: [], state: undefined, error: undefined, loading: true,
    loadOlder: (rows) => stop?.loadOlder(rows) ?? notRunning(),
  }, (m) => {
    stop = client.live<T>(sql, (rows, state) => m.show({ rows, state }),
      { ...options, onWait: m.wait, onError: m.fail });
    return () => {
      stop?.();
      stop = undefined;
    };
  });
}

function mountedInbox<T>(client: Client, table: string, options: UseInboxOptions): Mounted<InboxResult<T>> {
  let inbox: Inbox<T> | undefined;
  return new Mounted<InboxResult<T>>({
    conversations: [], error: undefined, loading: true, omittedGroups: 0,
    markRead: (group, id) => inbox?.markRead(group, id) ?? notRunning(),
  }, (m) => {
    const onOmittedGroups = (omittedGroups: number) => {
      if (!m.current().loading) m.show({ omittedGroups });
    };
    inbox = client.inbox<T>(table,
      (conversations) => m.show({ conversations, omittedGroups: inbox?.omittedGroups ?? 0 }),
      { ...options, onWait: m.wait, onError: m.fail, onOmittedGroups });
    return () => {
      inbox?.close();
      inbox = undefined;
    };
  });
}
