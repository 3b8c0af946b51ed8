// The state of a query that runs while a component is mounted.
import { useMemo, useSyncExternalStore } from "react";
import type { Client } from "../client.js";
import { asError, KalamError } from "../errors.js";
import { useGeneration } from "./context.js";

/** The option that all hooks with a query have. */
export interface Skippable {
  /** Runs no query. The hook returns no rows, and is not loading. */
  skip?: boolean;
}

interface Loadable {
  error: KalamError | undefined;
  loading: boolean;
}

/** Follows what `create` returns. It starts anew when the user changes, or `query` or `options` by value. */
export function useMounted<R extends Loadable>(client: Client, create: () => Mounted<R>, query: unknown, options: Skippable | undefined): R {
  const identity = JSON.stringify([query, options], (_, value: unknown) => (typeof value === "bigint" ? String(value) : value));
  const mounted = useMemo(() => (options?.skip ? create().skipped() : create()), [client, useGeneration(client), identity]);
  return useSyncExternalStore(mounted.subscribe, mounted.current, mounted.atFirst);
}

export function notRunning(): Promise<never> {
  return Promise.reject(new KalamError("CANCELLED", "the component is not mounted"));
}

/** What components follow. It runs while React subscribes to it. */
export class Mounted<R extends Loadable> {
  private result: R;
  private come = false; // something to show
  private readonly subscribers = new Set<() => void>();
  private stop: (() => void) | undefined;
  private ending: ReturnType<typeof setTimeout> | undefined;

  /** `start` begins to follow, and returns what ends that. */
  constructor(private readonly first: R, private readonly start: (m: Mounted<R>) => () => void) {
    this.result = first;
  }

  readonly current = (): R => this.result;
  /** What a server renders, and a browser before it has taken that over. */
  readonly atFirst = (): R => this.first;

  readonly subscribe = (changed: () => void): (() => void) => {
    this.subscribers.add(changed);
    clearTimeout(this.ending);
    if (!this.stop) this.begin();
    return () => {
      this.subscribers.delete(changed);
      if (this.subscribers.size > 0) return;
      // StrictMode subscribes again at once: that is the same query.
      this.ending = setTimeout(() => {
        this.stop?.();
        this.stop = undefined;
      }, 0);
    };
  };

  get running(): boolean {
    return this.stop !== undefined;
  }

  /** Returns one that never starts. */
  skipped(): Mounted<R> {
    return new Mounted<R>({ ...this.first, loading: false }, () => () => undefined);
  }

  show(what: Partial<R>): void {
    this.come = true;
    this.tell({ ...what, error: undefined, loading: false });
  }

  readonly wait = (error: KalamError): void => {
    if (this.result.loading) this.tell({ error });
  };

  readonly fail = (error: KalamError): void => this.tell({ error, loading: false });

  private begin(): void {
    if (this.result.error) this.tell({ error: undefined, loading: !this.come });
    try {
      this.stop = this.start(this);
    } catch (thrown) {
      this.fail(asError(thrown));
    }
  }

  private tell(what: object): void {
    this.result = { ...this.result, ...what };
    for (const changed of this.subscribers) changed();
  }
}
