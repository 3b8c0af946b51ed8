import { useLayoutEffect, useReducer } from "preact/hooks";

/** A value outside the component tree. Components read it with {@link useStore}. */
export class Store<T> {
  private readonly listeners = new Set<() => void>();

  constructor(public value: T) {}

  set(value: T): void {
    if (value === this.value) return;
    this.value = value;
    for (const listener of [...this.listeners]) listener();
  }

  /** Calls `listener` after each change, until the returned function is called. */
  subscribe(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }
}

/** Returns a function that renders the component again. */
export function useRerender(): () => void {
  return useReducer<number, void>((n) => n + 1, 0)[1];
}

/** Returns the store's value, and renders the component again when it changes. */
export function useStore<T>(store: Store<T>): T {
  const rerender = useRerender();
  const { value } = store;
  useLayoutEffect(() => {
    if (store.value !== value) rerender();
    return store.subscribe(rerender);
  }, [store]);
  return value;
}
