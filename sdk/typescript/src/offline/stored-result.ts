// A live query's record in the store. See docs/format/client-store.md.
import type { Connection } from "../connection.js";
import type { LiveOptions } from "../live.js";
import { groupFor } from "../options.js";
import { encodeParam, type Row } from "../values.js";
import type { Column } from "../wire.js";
import type { Cache } from "./cache.js";
import type { TableSchema } from "./schema.js";
import { calledProcedure } from "./sql/statements.js";
import { is, tokenize } from "./sql/tokens.js";
import { stampOf, type Stamp } from "./tables/versions.js";
import { flatten } from "./temporary-keys.js";

/** How far a result has come. */
export interface Position {
  /** The seq of a query over one owner. */
  seq?: string | undefined;
  /** For a query over all groups, the last seq of each that has had a change. */
  groups?: [string, string][] | undefined;
  /** The snapshot of such a query has no seqs. It is at least as new as these, which the device had seen at the time `at`. */
  floor?: { seqs: [string, string][]; at: number } | undefined;
}

export interface StoredResult extends Position {
  columns: Column[];
  /** The schema version that the server has reported. If the query reads several tables, it may be that of any of them. */
  version: number;
  /** For such a query, the version of the table that the rows are from, if it was known. */
  tableVersion?: number | undefined;
  /** The table's id, if it was known. */
  table?: string | undefined;
  /** For a CALL, the hash of the row type that the page has expected, if it had one. */
  resultType?: string | undefined;
  key: string[] | undefined;
  rows: Row[];
  /** Missing if the query can't resume from these rows. */
  cursor: string | undefined;
  /** When it was saved, in Unix milliseconds. */
  at?: number;
  /** The table's AUTHOR column, as release 0.3 has stored it. */
  author?: string | null;
}

/** Returns the name under which a query's rows are stored. */
export function queryName({ settings }: Connection, sql: string, o: LiveOptions): string {
  return JSON.stringify([sql, o.params?.map(encodeParam) ?? [], o.namespace ?? settings.namespace, o.as ?? settings.as,
    groupFor(o, settings), o.lastRows, o.key]);
}

/** Deletes the results that differ from the named call's only in their arguments. */
export async function forgetCalls(cache: Cache, name: string): Promise<void> {
  const withoutArguments = (result: string): string => {
    const [sql, , namespace, as, group] = JSON.parse(result) as [string, unknown, ...(string | null)[]];
    return JSON.stringify([calledProcedure(sql, namespace ?? undefined), as, group]);
  };
  for (const [other] of await cache.list()) {
    if (other.startsWith("[") && withoutArguments(other) === withoutArguments(name)) cache.remove(other);
  }
}

/** Returns a function that gives the stamp up to which a result has an owner's changes. */
export function stampsOf({ seq = "0", groups, floor }: Position): (owner: string) => Stamp {
  const stamp = stampOf(seq, "server");
  if (!groups) return () => stamp;
  const afterFloor = (seen: string): Stamp => stampOf(seen, "afterServer", String(floor?.at ?? 0).padStart(16, "0"));
  const stamps = new Map(floor?.seqs.map(([owner, seen]) => [owner, afterFloor(seen)]));
  for (const [owner, last] of groups) if (stampOf(last, "server") > (stamps.get(owner) ?? "")) stamps.set(owner, stampOf(last, "server"));
  const unknown = afterFloor("0");
  return (owner) => stamps.get(owner) ?? unknown;
}

/** Reports whether a query has a subquery. */
export function hasSubquery(sql: string): boolean {
  return flatten(tokenize(sql)).filter((token) => is(token, "select")).length > 1;
}

/** Reports whether a result is from before its table was altered or created again. */
export function predates({ version, table }: Pick<StoredResult, "version" | "table">, schema: TableSchema | undefined): boolean {
  return schema !== undefined && (version < (schema.since ?? schema.version) || (table ?? schema.id) !== schema.id);
}

/** Reports whether all rows of a stream's result have expired. */
export function hasExpired({ at = Infinity }: StoredResult, schema: TableSchema | undefined): boolean {
  return at + (schema?.ttlMs ?? Infinity) < Date.now();
}
