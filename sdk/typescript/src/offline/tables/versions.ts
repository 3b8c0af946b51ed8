// What the device knows of one row, and since when.
//
// Queries select different columns and are at different cursors, so each value has its own stamp, and
// the highest stamp wins. Facts can therefore arrive in any order and more than once: from a stored
// result, a live query, a confirmed write or another tab. An old fact never replaces a newer value or
// brings back a deleted row.
import type { TableRow } from "../sql/rows.js";

/** A commit's seq of 20 digits, a digit for the source, and a tie-breaker. Stamps compare as strings. */
export type Stamp = string;

/** Some of a row's values, or null if the row was deleted. */
export type Version = [stamp: Stamp, values: TableRow | null];

/** Newest first. Each column is in one version, and a deletion can only be the last. It is never changed in place. */
export type History = readonly Version[];

const seqDigits = 20;
/** In the order in which they count within one commit. */
const sources = { doubt: "0", write: "1", server: "2", afterServer: "3" };
/** The seq of a write that the server has not confirmed. */
export const pendingSeq = "9".repeat(seqDigits);

export function stampOf(seq: string, source: keyof typeof sources, tieBreaker = ""): Stamp {
  return seq.padStart(seqDigits, "0") + sources[source] + tieBreaker;
}

export function seqOf(stamp: Stamp): string {
  return stamp.slice(0, seqDigits);
}

/** Reports whether the values were computed on the device. */
export function isOwnWrite(stamp: Stamp): boolean {
  return stamp[seqDigits] === sources.write;
}

/** Reports whether a version only records that the row is missing from some result. */
export function isDoubtful(stamp: Stamp): boolean {
  return stamp[seqDigits] === sources.doubt;
}

/** Reports whether the device has inserted a row after a stamp. Another query may have received some of its columns since. */
export function isInsertedAfter(history: History, stamp: Stamp): boolean {
  const [first, values] = history.at(-1)!;
  return first > stamp && isOwnWrite(first) && (!values || history.some(([each]) => isFromServer(each)));
}

export function isFromServer(stamp: Stamp): boolean {
  return stamp[seqDigits]! >= sources.server;
}

export function exists(history: History | undefined): history is History {
  return Boolean(history?.[0]?.[1]);
}

/** Returns the history with one more version, which wins over those with the same stamp. */
export function withVersion(history: History | undefined, version: Version): History {
  if (!history) return [version];
  const versions: Version[] = [];
  const seen = new Set<string>();
  for (const next of [...history.filter(([stamp]) => stamp > version[0]), version, ...history.filter(([stamp]) => stamp <= version[0])]) {
    const [stamp, values] = next;
    if (!values) return [...versions, next];
    const names = Object.keys(values);
    const visible = names.filter((name) => !seen.has(name));
    if (visible.length === names.length) versions.push(next);
    else if (visible.length > 0) versions.push([stamp, Object.fromEntries(visible.map((name) => [name, values[name]!]))]);
    for (const name of visible) seen.add(name);
  }
  return versions;
}

export function merged(history: History | undefined, preferred: History): History {
  return history ? preferred.reduceRight(withVersion, history) : preferred;
}

/** Returns a row's values that are newer than a stamp. */
export function valuesOf(history: History, after = ""): TableRow {
  return Object.assign({}, ...history.map(([stamp, values]) => stamp > after && values)) as TableRow;
}

/** Returns the values that conditions may rely on. A row that has left a result has doubtful ones, since one of them has changed. */
export function certainValuesOf(history: History): TableRow {
  return Object.assign({}, ...history.map(([stamp, values]) => !isDoubtful(stamp) && values)) as TableRow;
}

/** Reports whether a history has all these values from the server, whatever their stamps. */
export function agrees(history: History, values: TableRow): boolean {
  return Object.keys(values).every((name) => history.some(([stamp, known]) =>
    known && isFromServer(stamp) && Object.hasOwn(known, name) && sameValue(known[name], values[name])));
}

export function sameValue(a: unknown, b: unknown): boolean {
  return a === b || (typeof a === "object" && typeof b === "object" && JSON.stringify(a) === JSON.stringify(b));
}
