import type { KalamError } from "./errors.js";
import type { Param, Row } from "./values.js";
import type { Append, Column } from "./wire.js";

/** A batch of rows from the query's initial result. */
export interface Snapshot {
  type: "snapshot";
  rows: Row[];
  /** Whether this is the last batch of the snapshot. */
  ready: boolean;
  /**
   * Whether an `older` event follows immediately, with the rows that `loadOlder` had loaded
   * before.
   */
  grows: boolean;
  schema: Column[];
}

/** A change to the query's result. Changes arrive in commit order. */
export interface Change {
  type: "insert" | "update" | "delete";
  /**
   * Set if the row only started or stopped matching the query, and was not itself inserted or
   * deleted.
   */
  reason?: "enter" | "leave";
  /** The new rows, with all selected columns. Usually empty for a delete. */
  rows: Row[];
  /**
   * The previous values: the key and the changed columns for an update, or the key and the old row
   * for a delete.
   */
  old: Row[];
  /**
   * Orders the changes of one owner. In a query over all groups, it orders changes only within
   * each group.
   */
  seq: string;
  /** Whether this is the last change of its commit. */
  commit: boolean;
  /** The row's zero-based index in the window of a query with ORDER BY and LIMIT. */
  position?: number;
  /** Text that was appended to a column. If set, `rows` has the key, but not that column. */
  append?: Append;
  /**
   * In a query over all groups, a group that the user has left or that is being reloaded. Remove
   * all of its rows; `old` contains only their `_owner`.
   */
  leftGroup?: string;
  schema: Column[];
}

/** Discard all rows received so far: a new snapshot follows. */
export interface Resync {
  type: "resync";
  reason: string;
}

/** The query's columns have changed. Later rows use the new schema. */
export interface SchemaChange {
  type: "schema";
  schema: Column[];
}

/** The response to `loadOlder`, with rows that come after the existing ones. */
export interface Older {
  type: "older";
  rows: Row[];
  /** Whether there are more rows to load. */
  more: boolean;
  /** The reason that no rows were loaded. */
  error?: KalamError;
  schema: Column[];
}

/** An event from `subscribe`. Check `type` to narrow it. */
export type LiveEvent = Snapshot | Change | Resync | SchemaChange | Older;

/**
 * What the server does when the client reads events more slowly than they arrive.
 * - `replay`, the default, sends them from the history when the client is ready.
 * - `conflate` may merge a row's changes into its latest state.
 * - `disconnect` ends the query with `SLOW_CONSUMER`.
 */
export type Policy = "replay" | "conflate" | "disconnect";

/** Options for `subscribe`. */
export interface SubscribeOptions {
  /** The values for `$1` or `?` placeholders. */
  params?: Param[];
  /** The namespace for unqualified table names. Defaults to the client's. */
  namespace?: string;
  /** The user to act for. Defaults to the client's. */
  as?: string;
  /**
   * The group whose rows plain table names refer to, or "" for the user's own. Defaults to the
   * client's.
   */
  group?: string;
  /**
   * Limits the snapshot to this many of its last rows, per group in a query over all groups. Rows
   * that are inserted later do not count toward the limit.
   */
  lastRows?: number;
  /** The number of rows per snapshot event. */
  batchSize?: number;
  /** Resumes after the `cursor` of an earlier subscription, without a snapshot. */
  from?: string;
  /** What the server does when the client reads too slowly. Defaults to "replay". */
  policy?: Policy;
  /**
   * Called before each retry while the query can't run, for example without a connection or at the
   * limit of live queries.
   */
  onWait?: (error: KalamError) => void;
  /** Called once if the query fails permanently or the server ends it. */
  onError?: (error: KalamError) => void;
}
