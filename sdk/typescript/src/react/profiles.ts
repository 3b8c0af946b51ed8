// Hooks for tables with READERS = 'users'.
import { useMemo } from "react";
import type { Client } from "../client.js";
import type { KalamError } from "../errors.js";
import type { LiveOptions } from "../live.js";
import { quoted, tableName } from "../names.js";
import { ownerColumn } from "../place.js";
import type { Row } from "../values.js";
import { useClient } from "./context.js";
import { liveQuery, type LiveResult } from "./live.js";
import { useMounted, type Mounted, type Skippable } from "./mounted.js";

/** Options for {@link useProfile} and {@link useProfiles}. */
export type UseProfileOptions = Pick<LiveOptions, "namespace" | "as" | "group"> & Skippable;

/** The result of {@link useProfile}. */
export interface ProfileResult<T = Row> {
  /** The user's first row in the table. Undefined if they have none. */
  profile: T | undefined;
  loading: boolean;
  error: KalamError | undefined;
}

/** The result of {@link useProfiles}. */
export interface ProfilesResult<T = Row> {
  /** The members' profiles, by user id. */
  profiles: Map<string, T>;
  loading: boolean;
  error: KalamError | undefined;
}

/**
 * Subscribes to one user's profile. All components that show it share a live query. Without a user,
 * the query is skipped.
 *
 * @example
 * const { profile } = useProfile("chat.profiles", "bob");
 */
export function useProfile<T = Row>(table: string, user: string | null | undefined, options: UseProfileOptions = {}): ProfileResult<T> {
  const { rows, loading, error } = useSharedRows<T>(table, quoted(user ?? ""), { ...options, group: "", skip: options.skip || !user });
  return useMemo(() => ({ profile: rows[0], loading, error }), [rows[0], loading, error]);
}

/**
 * Subscribes to the profiles of all members of a group.
 *
 * @example
 * const { profiles } = useProfiles("chat.profiles", { group: "room-42" });
 */
export function useProfiles<T = Row>(table: string, options: UseProfileOptions = {}): ProfilesResult<T> {
  const { rows, loading, error } = useSharedRows<Row>(table, "@members", options);
  const profiles = useMemo(() => new Map(rows.map((row) => [row[ownerColumn] as string, row as T])), [rows]);
  return useMemo(() => ({ profiles, loading, error }), [profiles, loading, error]);
}

/** Queries that are not running are forgotten when a client has more than this. */
const maxShared = 1000;
const shared = new WeakMap<Client, Map<string, Mounted<LiveResult<unknown>>>>();

function useSharedRows<T>(table: string, owner: string, options: UseProfileOptions): LiveResult<T> {
  const client = useClient();
  return useMounted(client, () => {
    const [namespace, name] = tableName(table, options.namespace ?? client.settings.namespace).map(quoted);
    const sql = `SELECT * FROM ${namespace}.${owner}.${name}`;
    const queries = shared.get(client) ?? new Map<string, Mounted<LiveResult<unknown>>>();
    shared.set(client, queries);
    if (queries.size > maxShared) for (const [key, query] of queries) if (!query.running) queries.delete(key);
    const key = JSON.stringify([client.generation, sql, options.as, options.group]);
    if (!queries.has(key)) queries.set(key, liveQuery(client, sql, options));
    return queries.get(key) as Mounted<LiveResult<T>>;
  }, [table, owner], options);
}
