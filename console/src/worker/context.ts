import type { Client } from "@kalamdb/client";

/** What the worker passes to every task. */
export interface TaskContext<Event = never> {
  db: Client;
  signal: AbortSignal;
  /** Sends a progress report or an update to the page. */
  emit(event: Event): void;
}
