import type { TableSchema } from "../schema.js";
import { rowKey, type TableRow } from "../sql/rows.js";
import { agrees, exists, isFromServer, merged, seqOf, withVersion, type History, type Version } from "./versions.js";

/** The most computed values of one row. Each set of parameters adds one. */
const maxComputed = 16;

/** A row that is known, or known to be deleted. */
export interface Entry {
  history: History;
  /** The table's revision when it last changed. */
  revision: number;
  /** The last values that queries have received for expressions such as subqueries, by signature. They are not stored. */
  computed: TableRow | undefined;
}

/** A live query that uses a table. */
export interface Reader {
  /** Returns the name of its stored result. */
  name(): string;
  /** Reports whether its result has a row. */
  holds(owner: string, key: string): boolean;
  /** Called when rows have changed; `byWrite` if the cause is one of the device's writes. */
  changed(byWrite: boolean): void;
}

/** The rows of one table that the device knows, by owner and key. */
export class Table {
  readonly owners = new Map<string, Map<string, Entry>>();
  /** The highest seq that the device has seen for each owner. */
  readonly latest = new Map<string, string>();
  readonly readers = new Set<Reader>();
  /** The keys whose rows differ from those in the store, by owner. */
  unsaved = new Map<string, Set<string>>();
  revision = 0;
  /** Set while the stored rows are being read. It never rejects. */
  loading: Promise<void> | undefined;
  /** Whether a query with, and one without, a stored result has read the table. */
  readonly usage = { stored: false, unstored: false };
  private readonly integerKey: string | undefined;

  constructor(readonly schema: TableSchema) {
    const [first = "", second] = schema.primaryKey;
    this.integerKey = second === undefined && schema.column(first)?.data_type.endsWith("Int") ? first : undefined;
  }

  get size(): number {
    return [...this.owners.values()].reduce((sum, rows) => sum + rows.size, 0);
  }

  /** The rows of a SHARED table have the owner "", whoever reads them. */
  ownerOf(owner: string): string {
    return this.schema.kind === "shared" ? "" : owner;
  }

  /** Returns undefined if a key column is unknown. */
  keyOf(row: TableRow): string | undefined {
    if (this.integerKey === undefined) return rowKey(this.schema, row);
    const value = row[this.integerKey] ?? undefined;
    return value === undefined ? undefined : String(value);
  }

  get(owner: string, key: string): History | undefined {
    return this.owners.get(owner)?.get(key)?.history;
  }

  add(owner: string, key: string, version: Version): void {
    const old = this.get(owner, key);
    const [stamp, values] = version;
    const known = old !== undefined && values !== null && isFromServer(stamp) && agrees(old, values);
    if (known && old.every(([other, some]) => !some || other >= stamp)) return;
    this.set(owner, key, withVersion(old, version));
    if (!known) this.markUnsaved(owner, key); // a newer stamp alone is not worth a write
  }

  /** Takes a row from the store. */
  merge(owner: string, key: string, stored: History): void {
    const old = this.get(owner, key);
    const history = old ? merged(stored, old) : stored;
    if (!old || JSON.stringify(history) !== JSON.stringify(old)) this.set(owner, key, history);
  }

  computedOf(owner: string, key: string): TableRow {
    return this.owners.get(owner)?.get(key)?.computed ?? {};
  }

  /** Values that are not `fresh` come from a stored result, and only fill gaps. */
  noteComputed(owner: string, key: string, values: TableRow, fresh: boolean): void {
    const entry = this.owners.get(owner)?.get(key);
    if (!entry || !exists(entry.history)) return;
    const all = Object.entries(fresh ? { ...entry.computed, ...values } : { ...values, ...entry.computed });
    entry.computed = Object.fromEntries(all.slice(-maxComputed));
  }

  noteSeq(owner: string, seq: string): void {
    if (seq > (this.latest.get(owner) ?? "")) this.latest.set(owner, seq);
  }

  forgetOwner(owner: string): void {
    for (const map of [this.owners, this.latest, this.unsaved]) map.delete(owner);
    this.revision++;
  }

  /** Forgets the rows that were seen longest ago and are in no open result, until `keep` are left. Reports whether there were any. */
  trim(keep: number): boolean {
    const readers = [...this.readers];
    const unused = [...this.owners].flatMap(([owner, rows]) => [...rows]
      .filter(([key]) => !readers.some((reader) => reader.holds(owner, key)))
      .map(([key, { history }]) => ({ owner, key, stamp: history[0]![0] })));
    const oldest = unused.sort((a, b) => Number(a.stamp > b.stamp) - Number(a.stamp < b.stamp)).slice(0, Math.max(0, this.size - keep));
    for (const { owner, key } of oldest) {
      this.owners.get(owner)!.delete(key);
      this.markUnsaved(owner, key);
    }
    this.revision++;
    return oldest.length > 0;
  }

  private set(owner: string, key: string, history: History): void {
    const rows = getOrCreate(this.owners, owner, () => new Map<string, Entry>());
    rows.set(key, { history, revision: ++this.revision, computed: exists(history) ? rows.get(key)?.computed : undefined });
    this.noteSeq(owner, seqOf(history[0]![0]));
  }

  private markUnsaved(owner: string, key: string): void {
    getOrCreate(this.unsaved, owner, () => new Set<string>()).add(key);
  }
}

export function getOrCreate<K, V>(map: { get(key: K): V | undefined; set(key: K, value: V): unknown }, key: K, create: () => V): V {
  let value = map.get(key);
  if (value === undefined) map.set(key, value = create());
  return value;
}
