// The hook for queries that are not live.
import { useCallback, useEffect, useMemo, useState } from "react";
import { asError, type KalamError } from "../errors.js";
import { keyOf, requestOf, type SharingOptions, type Target } from "../queries/request.js";
import type { TypedQuery } from "../typed.js";
import type { Param, Row } from "../values.js";
import { useClient, useGeneration } from "./context.js";

/** Options for {@link useQuery}. */
export interface UseQueryOptions extends Target, Pick<SharingOptions, "skip"> {
  /** Sends the query only after it has stayed the same for this long. */
  debounceMs?: number;
  /** While a changed query is loading, keeps the previous rows, unless the user or group has changed too. */
  keepPrevious?: boolean;
}

/** The result of {@link useQuery}. */
export interface QueryResult<T = Row> {
  rows: T[];
  /** True until the current query has returned or failed. */
  loading: boolean;
  error: KalamError | undefined;
  /** Runs the query again. The rows stay until it has returned. */
  refetch(): void;
}

interface Answer<T> {
  owner: object;
  request: object;
  key: string;
  rows: T[];
  error: KalamError | undefined;
}

const noRows: never[] = [];

/** Like `useQuery(sql, params, options)`, for a query from a builder such as Kysely. */
export function useQuery<T>(query: TypedQuery<T>, options?: UseQueryOptions): QueryResult<T>;
/**
 * Runs a query once, and again when its SQL, parameters, options or user change. A request that is no
 * longer needed is aborted, and its answer is ignored.
 *
 * @example
 * const { rows } = useQuery("SELECT id FROM chat.messages WHERE content LIKE $1", ["%hello%"], { debounceMs: 200 });
 */
export function useQuery<T = Row>(sql: string, params?: Param[], options?: UseQueryOptions): QueryResult<T>;
export function useQuery<T>(...args: unknown[]): QueryResult<T> {
  const client = useClient();
  const generation = useGeneration(client);
  const { sql, params, options: { debounceMs = 0, keepPrevious, skip = false, ...target } } = requestOf<UseQueryOptions>(args);
  const key = JSON.stringify([sql, params]);
  const [attempt, setAttempt] = useState(0);
  const [answer, setAnswer] = useState<Answer<T>>();
  // These are compared by identity, so that an old answer does not count again when its query returns.
  const owner = useMemo(() => ({}), [client, generation, keyOf(client, "query", "", { ...target, skip })]);
  const request = useMemo(() => ({}), [owner, key, attempt]);

  useEffect(() => {
    if (skip) return undefined;
    const controller = new AbortController();
    const { signal } = controller;
    const finish = (rows: T[], error?: KalamError): void => {
      if (!signal.aborted) setAnswer({ owner, request, key, rows, error });
    };
    // Even without a delay, the timer keeps StrictMode from sending the query twice.
    const timer = setTimeout(() => {
      client.query<T>(sql, params, { ...target, signal }).then(({ rows }) => finish(rows), (thrown) => finish(noRows, asError(thrown)));
    }, debounceMs);
    return () => {
      clearTimeout(timer);
      controller.abort();
    };
  }, [request]);

  const refetch = useCallback(() => setAttempt((n) => n + 1), []);
  const rows = answer?.owner === owner && (keepPrevious || answer.key === key) ? answer.rows : noRows;
  const current = answer?.request === request ? answer : undefined;
  return useMemo(() => ({ rows, loading: !skip && !current, error: current?.error, refetch }), [rows, skip, current]);
}
