// Runs the device's writes on the rows that it knows.
import type { Json } from "../../wire.js";
import type { ForeignKey, TableSchema } from "../schema.js";
import type { Inputs } from "../sql/expression.js";
import { generatedColumns, givenValues, keepVectors, matches, newRow, rowKey, sameKey, updatedRow, type TableRow } from "../sql/rows.js";
import { parseWrite, type Assignments, type Effect } from "../sql/statements.js";
import { coerce } from "../sql/types.js";
import { replaceInStatement, type KeyLookup } from "../temporary-keys.js";
import type { QueuedWrite } from "../write.js";
import { equalitiesOf, fixedValues } from "./equalities.js";
import { getOrCreate, type Table } from "./table.js";
import {
  certainValuesOf, exists, isOwnWrite, pendingSeq, sameValue, seqOf, stampOf, valuesOf, type History, type Stamp, type Version,
} from "./versions.js";

/** Starts the name under which a row has the `preview` of a result's computed column. */
export const previewPrefix = "\0";
/** Ends a cycle of foreign keys. */
const maxCascadeDepth = 32;

/** The rows that writes read and change: the tables themselves, or a draft on top of them. */
export interface Layer {
  get(table: Table, owner: string, key: string): History | undefined;
  keys(table: Table, owner: string): Iterable<string>;
  add(table: Table, owner: string, key: string, version: Version): void;
}

/** What one statement has done to one row: its new values, or null for a deletion. */
export type Pin = [statement: number, table: string, owner: string, key: string, values: TableRow | null];

export interface Environment {
  /** Returns a table, if its schema is known and its rows are wanted. */
  table(name: string): Table | undefined;
  /** Returns the foreign keys that change other rows when one of a table is deleted. */
  dependents(table: string): [child: string, key: ForeignKey][];
  realKey: KeyLookup;
  /** Notes an insert that may have been applied, and whose generated key is unknown. */
  awaitKey(table: Table, owner: string, temporaryKey: string, column: string, values: TableRow): void;
}

type Insert = Extract<Effect, { rows: unknown }>;

/**
 * Runs one write on a layer.
 *
 * A write's change can arrive before its response, and `SET n = n + 1` must not be applied to a row that
 * already includes it. So what a write does to each row is pinned, and once the write may have been
 * sent, the pinned values are used in place of the statement.
 */
export class WriteRunner {
  private index = 0;
  private foundNothing = false;
  private stamp: Stamp = "";
  private inputs: Inputs = { params: [] };
  /** The statement's pins from earlier runs. */
  private pinned: Pin[] = [];
  private readonly applied = new Map<string, boolean>();

  constructor(
    private readonly write: QueuedWrite,
    private readonly pins: Map<string, Pin>,
    private readonly layer: Layer,
    private readonly environment: Environment,
  ) {}

  /** `position` orders the writes that share a seq. */
  run(position: number): void {
    const { record, effects, user, outcome, mayHaveBeenSent } = this.write;
    if (!outcome && !mayHaveBeenSent) this.pins.clear();
    for (const [index, original] of record.statements.entries()) {
      const { sql, params } = replaceInStatement(original, this.environment.realKey);
      const effect = sql === original.sql ? effects[index] : parseWrite(sql, { namespace: record.namespace, group: record.group, user });
      const table = effect && this.environment.table(effect.table);
      if (!table || effect.owner === undefined || outcome?.missed?.statements.includes(index)) continue;
      const owner = table.ownerOf(effect.owner);
      const foundNothing = outcome?.seq === "" || (outcome?.result?.rowCount === 0 && index === effects.length - 1);
      // A DELETE that finds nothing shows that the rows were gone already.
      if (foundNothing && effect.kind !== "delete") continue;
      const seq = !outcome ? pendingSeq : outcome.seq ? highestSeq(outcome.seq) : String(BigInt(table.latest.get(owner) ?? 0) + 1n);
      this.index = index;
      this.foundNothing = foundNothing;
      this.stamp = stampOf(seq, "write", String(position).padStart(16, "0") + String(index).padStart(4, "0"));
      this.inputs = { params, now: record.createdAt, user };
      this.pinned = [...this.pins.values()].filter(([statement]) => statement === index);
      if ("rows" in effect) effect.rows.forEach((values, i) => this.insert(table, owner, effect, values, this.write.temporaryKey(index, i)));
      else this.change(table, owner, effect, sql);
    }
  }

  private change(table: Table, owner: string, effect: Exclude<Effect, Insert>, sql: string): void {
    const { schema } = table;
    const fixed = fixedValues(equalitiesOf(sql), schema, this.inputs, false);
    const onlyKey = table.keyOf(fixed);
    const isTarget = (row: TableRow): boolean => matches(effect.where, schema, row, this.inputs) === true;
    const targets = this.find(table, owner, onlyKey === undefined ? this.layer.keys(table, owner) : [onlyKey], isTarget);
    if (effect.kind === "update") {
      for (const [key, row] of targets) this.update(table, owner, key, row, effect.set);
      return;
    }
    if (onlyKey !== undefined && isTarget(fixed) && !targets.has(onlyKey)) targets.set(onlyKey, fixed);
    if (!this.foundNothing) return this.delete(table, owner, targets, isTarget, 0);
    // Or a policy has kept them. An open query tells which.
    for (const key of targets.keys()) if (![...table.readers].some((reader) => reader.holds(owner, key))) this.put(table, owner, key, null);
  }

  /** Returns the rows that meet a condition, or that did when the write was sent. */
  private find(table: Table, owner: string, keys: Iterable<string>, isTarget: (row: TableRow) => boolean): Map<string, TableRow> {
    const found = new Map<string, TableRow>();
    for (const key of keys) {
      const history = this.layer.get(table, owner, key);
      const row = exists(history) && certainValuesOf(history);
      if (row && isTarget(row)) found.set(key, row);
    }
    for (const [, name, pinOwner, key] of this.pinned) {
      if (name !== table.schema.name || pinOwner !== owner || found.has(key) || !this.pinOf(table, owner, key)) continue;
      found.set(key, certainValuesOf(this.layer.get(table, owner, key) ?? []));
    }
    return found;
  }

  private insert(table: Table, owner: string, effect: Insert, given: Assignments, temporaryKey: string): void {
    const { schema } = table;
    const real = this.environment.realKey(temporaryKey);
    const generated = generatedColumns(schema, given, this.inputs).find(({ name }) => schema.primaryKey.includes(name));
    const row = newRow(schema, given, this.inputs, (column) => (column === generated ? coerce(real ?? temporaryKey, column) : undefined));
    const stated = givenValues(schema, given);
    const values = { ...row, ...this.previews(schema, (name) => !stated.has(name) || !Object.hasOwn(row, name)) };
    const key = table.keyOf(values);
    if (key === undefined) return;
    const isPlain = effect.kind === "insert" && !effect.onDuplicate;
    const duplicates = isPlain ? new Map<string, TableRow>() : this.duplicatesOf(table, owner, key, values);
    const [duplicate] = duplicates;
    if (duplicate && effect.kind === "insert") {
      if (effect.onDuplicate instanceof Map) this.update(table, owner, ...duplicate, effect.onDuplicate, row);
      return;
    }
    const replaced = duplicates.get(key);
    if (replaced) keepVectors(schema, replaced, values);
    duplicates.delete(key);
    this.delete(table, owner, duplicates, () => false, 0);
    const history = this.layer.get(table, owner, key);
    if (isPlain && !this.write.outcome && exists(history)) return this.complete(table, owner, key, history, values);
    if (generated && real === undefined && !Object.hasOwn(this.write.record.preview, generated.name)) {
      if (this.write.outcome && !this.write.record.number) return; // sent by `query`, whose rows never have temporary keys
      const compared = Object.entries(row).filter(([name]) => stated.has(name) || name === schema.author);
      if (this.write.mayHaveBeenSent && !this.write.outcome) this.environment.awaitKey(table, owner, temporaryKey, generated.name, Object.fromEntries(compared));
    }
    const inserted = isPlain ? values : this.pin(table, owner, key, () => values);
    this.put(table, owner, key, null);
    this.put(table, owner, key, inserted);
  }

  /** Adds the missing columns to a pending row that one query has already received. */
  private complete(table: Table, owner: string, key: string, history: History, values: TableRow): void {
    const known = valuesOf(history);
    const missing = Object.entries(values).filter(([name]) => !Object.hasOwn(known, name));
    this.layer.add(table, owner, key, [stampOf(seqOf(history[0]![0]), "write"), Object.fromEntries(missing)]);
  }

  private duplicatesOf(table: Table, owner: string, key: string, values: TableRow): Map<string, TableRow> {
    const { schema } = table;
    const found = new Map<string, TableRow>();
    for (const other of schema.uniqueKeys.length > 0 ? [key, ...this.layer.keys(table, owner)] : [key]) {
      const history = this.layer.get(table, owner, other);
      const row = exists(history) && certainValuesOf(history);
      if (row && (other === key || schema.uniqueKeys.some((columns) => sameKey(schema, row, values, columns)))) found.set(other, row);
    }
    return found;
  }

  private update(table: Table, owner: string, key: string, row: TableRow, set: Assignments, inserted?: TableRow): void {
    const { schema } = table;
    const changes = this.pin(table, owner, key, () => {
      const next = updatedRow(schema, row, set, this.inputs, inserted);
      const changed = Object.entries(next).filter(([name, value]) => set.has(name) || schema.primaryKey.includes(name) || !sameValue(value, row[name]));
      const previews = this.previews(schema, (name) => (set.has(name) ? !Object.hasOwn(next, name) : !schema.primaryKey.includes(name)));
      return { ...Object.fromEntries(changed), ...previews };
    });
    const history = this.layer.get(table, owner, key);
    if (!exists(history)) return;
    const newKey = table.keyOf({ ...row, ...changes }) ?? key;
    if (newKey === key) return this.put(table, owner, key, changes);
    this.put(table, owner, key, null);
    this.put(table, owner, newKey, { ...valuesOf(history), ...changes });
  }

  /** `isTarget` recognizes the deleted rows that the device does not have, by the values that their children refer to. */
  private delete(table: Table, owner: string, rows: Map<string, TableRow>, isTarget: (row: TableRow) => boolean, depth: number): void {
    for (const key of rows.keys()) {
      this.pin(table, owner, key, () => null);
      this.put(table, owner, key, null);
    }
    for (const [name, { columns, parentColumns, onDelete }] of depth < maxCascadeDepth ? this.environment.dependents(table.schema.name) : []) {
      const child = this.environment.table(name);
      if (!child) continue;
      const deleted = new Set([...rows.values()].map((row) => rowKey(table.schema, row, parentColumns)));
      const isOrphan = (row: TableRow): boolean => {
        const parent = Object.fromEntries(parentColumns.map((column, i) => [column, row[columns[i]!] ?? null]));
        const key = rowKey(table.schema, parent, parentColumns);
        return key !== undefined && (deleted.has(key) || isTarget(parent));
      };
      for (const childOwner of table.schema.kind === "shared" ? [...child.owners.keys()] : [child.ownerOf(owner)]) {
        const orphans = this.find(child, childOwner, this.layer.keys(child, childOwner), isOrphan);
        for (const key of orphans.keys()) {
          if (!exists(this.layer.get(child, childOwner, key)) && child === table) orphans.delete(key); // or a cycle would not end
          else if (onDelete === "set null") {
            this.put(child, childOwner, key, this.pin(child, childOwner, key, () => Object.fromEntries(columns.map((column) => [column, null]))));
          }
        }
        if (onDelete === "cascade" && orphans.size > 0) this.delete(child, childOwner, orphans, () => false, depth + 1);
      }
    }
  }

  /** Returns the option `preview` for the columns that `wanted` accepts, and for names that are not columns. */
  private previews(schema: TableSchema, wanted: (name: string) => boolean): TableRow {
    return Object.fromEntries(Object.entries(this.write.record.preview).flatMap(([name, value]): [string, Json][] => {
      const column = schema.column(name);
      return !column ? [[previewPrefix + name, value]] : wanted(name) ? [[name, coerce(value, column) as Json | undefined ?? value]] : [];
    }));
  }

  /** A confirmed write needs its pin only if the row may include it. Otherwise the row is as the server found it. */
  private pinOf(table: Table, owner: string, key: string): Pin | undefined {
    if (!this.write.outcome && !this.write.mayHaveBeenSent) return undefined;
    const mayInclude = !this.write.outcome || this.layer.get(table, owner, key)?.some(([stamp]) => !isOwnWrite(stamp) && seqOf(stamp) >= seqOf(this.stamp));
    return mayInclude ? this.pins.get(pinName([this.index, table.schema.name, owner, key, null])) : undefined;
  }

  private pin(table: Table, owner: string, key: string, compute: () => TableRow | null): TableRow | null {
    const pin = this.pinOf(table, owner, key) ?? [this.index, table.schema.name, owner, key, compute()];
    this.pins.set(pinName(pin), pin);
    return pin[4];
  }

  private put(table: Table, owner: string, key: string, values: TableRow | null): void {
    // Another tab may have applied the write to the stored rows already.
    const applied = getOrCreate(this.applied, `${this.index} ${table.schema.name} ${owner} ${key}`, () =>
      this.layer.get(table, owner, key)?.some(([stamp]) => stamp === this.stamp) ?? false);
    if (!applied) this.layer.add(table, owner, key, [this.stamp, values]);
  }
}

/** The seq of a commit on several shards has a part for each. */
export function highestSeq(seq: string): string {
  return String(seq.split(",").map((part) => BigInt(part.slice(part.indexOf(":") + 1))).reduce((a, b) => (a > b ? a : b)));
}

export function pinName(pin: Pin): string {
  return JSON.stringify(pin.slice(0, 4));
}
