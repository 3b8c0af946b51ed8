/** Lists and undoes the changes in tables with `HISTORY`. */
import type { Client } from "./client.js";
import { KalamError } from "./errors.js";
import { quoted, tableName } from "./names.js";
import type { OfflineClient } from "./offline/client.js";
import type { QueryOptions } from "./requests.js";
import type { RowChange } from "./wire.js";

export type { RowChange };

/** A change in a table's history. */
export interface RecordedChange extends RowChange {
  label: string | null;
  /** Null for the server's own writes, or if the user may not know the author. */
  author: string | null;
  /** The time of the commit, as an RFC 3339 timestamp. */
  changed_at: string;
}

/** Options for {@link listChanges}. */
export interface ChangesOptions extends Pick<QueryOptions, "namespace" | "as" | "group" | "minSeq" | "signal"> {
  /** A table such as "app.notes". The default is all tables with `HISTORY`. */
  table?: string;
  /** Lists only the changes with this label. */
  label?: string;
  /** Keeps only that many of the newest changes. */
  limit?: number;
  /** Skips that many of the newest changes. It needs `limit`. */
  offset?: number;
}

/** Options for {@link undo}. */
export interface UndoOptions extends Pick<QueryOptions, "as" | "group" | "requestId" | "signal" | "dryRun"> {
  /** Leaves the rows that were changed since as they are, and undoes the others. */
  skipConflicts?: boolean;
  /** The label of the undo itself. The default is a new one. */
  label?: string;
}

/** The result of {@link undo}. */
export interface UndoResult {
  /** The label of the undo itself. Undo it to redo. */
  label: string;
  /** The numbers of rows. */
  undone: number;
  skipped: number;
  /** The first 100 skipped rows. */
  conflicts: { table_name: string; key: string; reason: string }[];
  /** Names the changes of the label that were not undone. Show these to the user. */
  warnings: string[];
  /** The position of the commit, for `minSeq`. */
  seq: string;
  /** For a dry run, what the undo would change. */
  changes?: RowChange[];
}

/** Lists changes, oldest first. */
export async function listChanges(client: Client, options: ChangesOptions = {}): Promise<RecordedChange[]> {
  const { table, label, limit, offset, ...rest } = options;
  if (offset !== undefined && limit === undefined) throw new KalamError("INVALID_PARAMETER", "offset needs a limit");
  let sql = "SHOW CHANGES";
  if (table !== undefined) sql += ` IN ${tableName(table, rest.namespace ?? client.settings.namespace).map(quoted).join(".")}`;
  const clauses = Object.entries({ LABEL: label, LIMIT: limit, OFFSET: offset }).filter(([, value]) => value !== undefined);
  for (const [keyword] of clauses) sql += ` ${keyword} ?`;
  return (await client.query<RecordedChange>(sql, clauses.map(([, value]) => value), rest)).rows;
}

/**
 * Reverts the user's changes with a label in one commit. If rows were changed since, it fails with
 * `UNDO_CONFLICT`, unless `skipConflicts` is set. While an offline client still has writes with the
 * label to send, it fails with `IN_USE`.
 */
export async function undo(client: Client, label: string, options: UndoOptions = {}): Promise<UndoResult> {
  const { skipConflicts, ...rest } = options;
  if ("hasPendingLabel" in client && await (client as OfflineClient).hasPendingLabel(label)) {
    throw new KalamError("IN_USE", `writes with the label "${label}" are still pending; wait for them, or cancel them`);
  }
  const sql = `UNDO CHANGES LABEL ?${skipConflicts ? " SKIP CONFLICTS" : ""}`;
  const { rows: [row], seq, changes, warnings } = await client.query<UndoResult>(sql, [label], rest);
  if (!row) throw new KalamError("ALREADY_APPLIED", "the undo was applied, but the server no longer has its result; see listChanges");
  return { ...row, undone: Number(row.undone), skipped: Number(row.skipped), warnings, seq, ...(changes && { changes }) };
}
