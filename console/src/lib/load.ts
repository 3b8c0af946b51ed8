// Hooks that load data, and load it again periodically.
import type { KalamError, Param, QueryOptions } from "@kalamdb/client";
import { useEffect, useMemo } from "preact/hooks";
import { asError } from "./errors";
import { session } from "./session";
import { Store, useRerender } from "./store";

/** `data` is the last result, if there is one. `error` is set if the last attempt failed. */
export interface Loaded<T> {
  data?: T;
  error?: KalamError;
}

const reloads = new Store(0);

/** Reloads everything on the page, after an action that may have changed it. */
export function reloadAll(): void {
  reloads.set(reloads.value + 1);
}

/**
 * Calls `load` now, after {@link reloadAll}, and every `everyMs` while the tab is visible. A slow
 * load is repeated less often, so that it takes at most a tenth of the time. Returns a function
 * that stops it.
 */
export function poll<T>(
  load: (signal: AbortSignal) => Promise<T>, everyMs: number | undefined, onResult: (result: Loaded<T>) => void,
): () => void {
  let request = new AbortController();
  let timer: ReturnType<typeof setTimeout> | undefined;
  const cancel = (): void => {
    request.abort();
    clearTimeout(timer);
  };
  const schedule = (delay: number): void => {
    timer = setTimeout(() => (document.hidden ? schedule(500) : void run()), delay);
  };
  const run = async (): Promise<void> => {
    cancel();
    const { signal } = (request = new AbortController());
    const started = performance.now();
    const result = await load(signal).then((data): Loaded<T> => ({ data }), (e): Loaded<T> => ({ error: asError(e) }));
    if (signal.aborted) return;
    // A load that waited for a restart says nothing about its cost, hence the upper limit.
    const pause = Math.min(10 * (performance.now() - started), 30_000);
    if (everyMs !== undefined) schedule(Math.max(everyMs, pause));
    else if (result.error?.retryable) schedule(Math.max(3000, pause));
    onResult(result);
  };
  void run();
  const unsubscribe = reloads.subscribe(() => void run());
  return () => {
    cancel();
    unsubscribe();
  };
}

/** Follows a source of results. Results for earlier `deps` are never returned, not even briefly. */
export function useSource<T>(start: (onResult: (result: Loaded<T>) => void) => () => void, deps: unknown[]): Loaded<T> {
  const rerender = useRerender();
  const state = useMemo<{ current: Loaded<T> }>(() => ({ current: {} }), deps);
  useEffect(() => start(({ data, error }) => {
    state.current = { data: error ? state.current.data : data, error };
    rerender();
  }), [state]);
  return state.current;
}

export function useLoad<T>(load: (signal: AbortSignal) => Promise<T>, deps: unknown[], everyMs?: number): Loaded<T> {
  return useSource((onResult) => poll(load, everyMs, onResult), deps);
}

export async function select<T>(sql: string, params: Param[] = [], options: QueryOptions = {}): Promise<T[]> {
  return (await session().db.query<T>(sql, params, options)).rows;
}

/** Returns the first value of a query, as a number. */
export async function selectNumber(sql: string, params: Param[] = [], options: QueryOptions = {}): Promise<number> {
  return Number((await select<unknown[]>(sql, params, { ...options, arrays: true }))[0]?.[0] ?? 0);
}

/** Loads the rows of a query, as the signed-in account. */
export function useRows<T>(sql: string, params: Param[] = [], everyMs?: number): Loaded<T[]> {
  return useLoad((signal) => select<T>(sql, params, { signal }), [sql, ...params], everyMs);
}
