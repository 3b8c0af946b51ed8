import type { Change, Older, Snapshot } from "./events.js";
import { KalamError } from "./errors.js";
import { ownerColumn } from "./place.js";
import { keyOrder, utf8Length, type Row, type Value } from "./values.js";
import type { Append, Column } from "./wire.js";

/** Thrown when a change does not fit the rows: the result has to be read anew. */
export class Inconsistent extends Error {}

interface Keyed {
  /** Equal for rows of one key. */
  id: string;
  key: Value[];
  row: Row;
}

/**
 * The result of a live query, put together from its events.
 *
 * Rows are told apart by their key: the columns that were named, else those that the schema
 * marks as primary key, else the whole row. They stand in the order of the snapshot. When that
 * is the order of the key, an inserted row goes to its place in it; where a change names a
 * position, that counts; otherwise a new row goes to the end.
 *
 * A snapshot that was limited to its last rows is a part of the result: what becomes of rows that
 * are not there is not for this set.
 */
export class Rowset {
  private keyedRows: Keyed[] = [];
  private sorted = false;
  private order: (a: Value[], b: Value[]) => number = () => 0;
  private part = false;

  /**
   * `named` gives the columns that tell rows apart, where the schema does not say it all. `merged`
   * says that changes may have been merged on their way, as by policy conflate. `ofGroups` reports
   * whether a column _owner comes from a query over all groups, and not from one over members.
   */
  constructor(
    private readonly named: () => string[] | undefined,
    private readonly merged: boolean,
    private readonly lastRows = Infinity,
    private readonly ofGroups = () => true,
  ) {}

  rows(): Row[] {
    return this.keyedRows.map((k) => k.row);
  }

  /** Adds a batch of the snapshot. */
  load(e: Snapshot): void {
    for (const row of e.rows) this.keyedRows.push(this.keyed(e.schema, row));
    if (!e.ready) return;
    this.seal(e.schema);
    this.part = this.keyedRows.length >= this.lastRows;
  }

  /** Puts rows behind a window, or none of them. */
  loadOlder(e: Older): void {
    const before = [this.keyedRows, this.sorted] as const;
    this.keyedRows = [...this.keyedRows, ...e.rows.map((row) => this.keyed(e.schema, row))];
    try {
      this.seal(e.schema);
    } catch {
      [this.keyedRows, this.sorted] = before;
      throw new Inconsistent(); // older rows are already in the result
    }
  }

  /** Applies the changes of a commit, or none of them. */
  apply(commit: Change[]): void {
    const before = [this.keyedRows, this.sorted] as const;
    if (commit.length > 1 || Math.max(commit[0]?.rows.length ?? 0, commit[0]?.old.length ?? 0) > 1) {
      this.keyedRows = this.keyedRows.slice(); // one change that fails changes nothing, several may
    }
    try {
      for (const e of commit) this.change(e);
    } catch (thrown) {
      [this.keyedRows, this.sorted] = before;
      throw thrown;
    }
  }

  private seal(schema: Column[]): void {
    const columns = this.columns(schema);
    if (columns.length === 0) return;
    const types = new Map(schema.map((c) => [c.name, c.data_type]));
    const orders = columns.map((c) => keyOrder(types.get(c)));
    this.order = (a, b) => {
      for (let i = 0; i < orders.length; i++) {
        const n = orders[i]!(a[i] ?? null, b[i] ?? null);
        if (n !== 0) return n;
      }
      return 0;
    };
    // Groups are read as they come, and have no order of their own.
    if (columns.includes(ownerColumn) && this.ofGroups()) this.keyedRows.sort((a, b) => this.order(a.key, b.key));
    this.sorted = this.keyedRows.every((k, i) => i === 0 || this.order(this.keyedRows[i - 1]!.key, k.key) < 0);
    if (!this.sorted && new Set(this.keyedRows.map((k) => k.id)).size < this.keyedRows.length) {
      throw ambiguous();
    }
  }

  private change(e: Change): void {
    if (e.leftGroup !== undefined) {
      this.keyedRows = this.keyedRows.filter((k) => k.row[ownerColumn] !== e.leftGroup);
      return;
    }
    for (let i = 0; i < Math.max(e.rows.length, e.old.length); i++) {
      const row = e.rows[i];
      const old = e.old[i];
      if (e.type === "delete") this.remove(this.keyed(e.schema, old ?? row!), e.position);
      else if (!row) throw new Inconsistent(); // a change without rows
      else if (e.append) this.extend(this.keyed(e.schema, row), e.append);
      else if (e.type === "insert") this.insert(e.schema, this.keyed(e.schema, row), e.position);
      else this.replace(e.schema, this.keyed(e.schema, row), old, e.position);
    }
    if (e.reason === "enter") this.part ||= this.keyedRows.length >= this.lastRows; // of a group, its last ones
  }

  private insert(schema: Column[], k: Keyed, position: number | undefined): void {
    if (this.columns(schema).length > 0 && this.locate(k).found) {
      if (!this.merged) throw ambiguous();
      this.replace(schema, k, undefined, position);
      return;
    }
    this.put(k, position);
  }

  /** `old` holds the key and the columns that changed. */
  private replace(
    schema: Column[], k: Keyed, old: Row | undefined, position: number | undefined,
  ): void {
    const was = this.columns(schema).length > 0 ? k : this.keyed(schema, { ...k.row, ...old });
    const { at, found } = this.locate(was);
    if (!found) {
      if (this.part) return;
      if (!this.merged) throw new Inconsistent(); // an update of a row that is not in the result
      this.put(k, position);
    } else if (position === undefined || position === at) {
      this.keyedRows[at] = k;
    } else {
      if (position < 0 || position >= this.keyedRows.length) throw new Inconsistent(); // a position outside the window
      this.keyedRows.splice(at, 1);
      this.put(k, position);
    }
  }

  /** Takes a row out: that at the position, since rows without a key may be there twice. */
  private remove(k: Keyed, position: number | undefined): void {
    const { at, found } = position === undefined
      ? this.locate(k) : { at: position, found: this.keyedRows[position]?.id === k.id };
    if (found) this.keyedRows.splice(at, 1);
    else if (!this.merged && !this.part) throw new Inconsistent(); // a delete of a row that is not in the result
  }

  private extend(k: Keyed, a: Append): void {
    const { at, found } = this.locate(k);
    const there = this.keyedRows[at];
    if (!found && this.part) return;
    if (!found || !there || !(a.column in there.row)) {
      throw new Inconsistent(); // an append to a row that is not in the result
    }
    let before = String(there.row[a.column] ?? "");
    // React Native has no TextDecoder. A code unit has at most 3 bytes, so no step cuts too much.
    for (let excess; (excess = utf8Length(before) - a.offset) !== 0;) {
      if (!(excess > 0 && before)) throw new Inconsistent(); // the offset is outside the text
      before = before.slice(0, -Math.ceil(excess / 3));
    }
    const row = { ...there.row };
    for (const [name, value] of Object.entries(k.row)) {
      if (name in row) row[name] = value; // what comes beside the key, _seq
    }
    row[a.column] = before + a.text;
    this.keyedRows[at] = { ...there, row };
  }

  private put(k: Keyed, position: number | undefined): void {
    let at = this.keyedRows.length;
    if (position !== undefined) {
      if (position < 0 || position > this.keyedRows.length) throw new Inconsistent(); // a position outside the window
      at = position;
      this.sorted &&= this.fits(k, at);
    } else if (this.sorted) {
      at = this.locate(k).at;
    }
    this.keyedRows.splice(at, 0, k);
  }

  private fits(k: Keyed, at: number): boolean {
    const before = this.keyedRows[at - 1];
    const after = this.keyedRows[at];
    return (!before || this.order(before.key, k.key) < 0) &&
      (!after || this.order(k.key, after.key) < 0);
  }

  /** Returns where the row of a key is, or would be. */
  private locate(k: Keyed): { at: number; found: boolean } {
    if (!this.sorted) {
      const at = this.keyedRows.findIndex((x) => x.id === k.id);
      return { at, found: at >= 0 };
    }
    let low = 0;
    let high = this.keyedRows.length;
    while (low < high) {
      const mid = (low + high) >>> 1;
      if (this.order(this.keyedRows[mid]!.key, k.key) < 0) low = mid + 1;
      else high = mid;
    }
    return { at: low, found: this.keyedRows[low]?.id === k.id };
  }

  private columns(schema: Column[]): string[] {
    return this.named() ?? schema.filter((c) => c.flags?.includes("pk")).map((c) => c.name);
  }

  private keyed(schema: Column[], row: Row): Keyed {
    let columns = this.columns(schema);
    if (columns.length === 0) columns = schema.map((c) => c.name);
    else {
      const missing = columns.find((c) => !(c in row));
      if (missing !== undefined) {
        throw new KalamError("INVALID_PARAMETER",
          `the query does not select key column "${missing}"; add it to the SELECT list`);
      }
    }
    const key = columns.map((c) => row[c] ?? null);
    return { id: identity(key), key, row };
  }
}

function identity(key: Value[]): string {
  return JSON.stringify(key, (_, v: Value) => (typeof v === "bigint" ? `${v}` : v));
}

function ambiguous(): KalamError {
  return new KalamError("INVALID_PARAMETER",
    "two rows have the same key; select every primary key column, or set the key option");
}
