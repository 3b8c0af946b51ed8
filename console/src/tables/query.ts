// Builds the SQL with which the grid reads a table.
import type { Row, Value } from "@kalamdb/client";
import { excerpt } from "../lib/format";
import { containing, quoted } from "../lib/sqltext";
import {
  isNumeric, spansOwners, tableSql, typeClass, valueSql, type Scope, type TableColumn,
} from "../lib/table";
import { displayColumns, ownerColumn } from "./columns";

/** A column's name, an operator and a value. */
export type Filter = [column: string, operator: Operator, value: string];

export const operators = ["=", "≠", "<", "≤", ">", "≥", "contains", "is NULL", "is not NULL"] as const;
export type Operator = (typeof operators)[number];

export interface Sort {
  column: TableColumn;
  descending: boolean;
}

/** The rows that the grid shows, and their order. */
export interface View extends Scope {
  filters: Filter[];
  search: string;
  sort: Sort;
}

/** The grid loads only this many characters of a value. */
const previewLength = 200;

export function visibleColumns(scope: Scope): TableColumn[] {
  return spansOwners(scope) ? [ownerColumn, ...scope.table.columns] : scope.table.columns;
}

const seqColumn: TableColumn = { ...ownerColumn, name: "_seq", type: "BIGINT" };

/**
 * Returns the columns that identify a row in a scope. A user and a group can have the same id, and
 * then only _seq tells their rows apart.
 */
export function keyColumns(scope: Scope): TableColumn[] {
  return spansOwners(scope) ? [...scope.table.key, ownerColumn, seqColumn] : scope.table.key;
}

export function isSortable(column: TableColumn): boolean {
  return !["json", "bytes", "embedding"].includes(typeClass(column));
}

/** Puts the newest rows first if the key increases with time, so that new rows appear in view. */
export function defaultSort({ table }: Scope): Sort {
  const column = table.key[0]!;
  return { column, descending: table.key.some(({ defaultValue }) => /SNOWFLAKE|UUID_V7|ULID|NOW/.test(defaultValue ?? "")) };
}

/** Returns the expression for a whole value. JSON is read as text, which keeps its large numbers. */
export function wholeValue(column: TableColumn): string {
  const name = quoted(column.name);
  return ["json", "embedding"].includes(typeClass(column)) ? `CAST(${name} AS CHAR)` : name;
}

function previewValue(column: TableColumn): string {
  if (typeClass(column) === "bytes") return `CONCAT('0x', HEX(LEFT(${quoted(column.name)}, ${previewLength / 2})))`;
  return ["text", "json", "embedding"].includes(typeClass(column))
    ? `LEFT(${wholeValue(column)}, ${previewLength + 1})` : quoted(column.name);
}

/**
 * Returns an expression that sorts like the column, and whose value is short and compares equal to
 * itself after a round trip. The grid continues after a row by comparing with that value.
 */
function sortValue(column: TableColumn): string {
  if (column.type === "FLOAT") return `CAST(${quoted(column.name)} AS DOUBLE)`;
  if (typeClass(column) === "enum") return `CAST(${quoted(column.name)} AS CHAR)`;
  return column.indexed ? quoted(column.name) : previewValue(column);
}

function orderColumns(view: View): TableColumn[] {
  return [view.sort.column, ...keyColumns(view).filter((column) => column !== view.sort.column)];
}

function filterSql(scope: Scope, [name, operator, value]: Filter): string {
  // A filter on a column that is gone must fail. Leaving it out would select more rows.
  const column = visibleColumns(scope).find((c) => c.name === name) ?? { ...ownerColumn, name };
  switch (operator) {
    case "is NULL":
    case "is not NULL":
      return `${quoted(name)} ${operator.toUpperCase()}`;
    case "contains":
      if (typeClass(column) === "bytes") return `INSTR(${quoted(name)}, ${valueSql(column, value)}) > 0`;
      return `${typeClass(column) === "text" ? quoted(name) : `CAST(${quoted(name)} AS CHAR)`} ILIKE ${containing(value)}`;
    default: {
      const symbol = ({ "≠": "<>", "≤": "<=", "≥": ">=" } as Record<string, string>)[operator] ?? operator;
      const operand = valueSql(column, value);
      return `${quoted(name)} ${symbol} ${column.type === "FLOAT" ? `CAST(${operand} AS FLOAT)` : operand}`;
    }
  }
}

function searchSql(view: View): string {
  const tests = visibleColumns(view).flatMap((column) => {
    if (typeClass(column) === "integer") return /^-?\d+$/.test(view.search) ? [filterSql(view, [column.name, "=", view.search])] : [];
    const searchable = ["text", "json", "enum", "file"].includes(typeClass(column)) || column.type === "UUID";
    return searchable ? [filterSql(view, [column.name, "contains", view.search])] : [];
  });
  return `(${tests.join(" OR ") || "FALSE"})`;
}

/** Returns the conditions of the filters and the search. */
export function conditions(view: View): string[] {
  return [...view.filters.map((filter) => filterSql(view, filter)), ...(view.search ? [searchSql(view)] : [])];
}

export function where(all: string[]): string {
  return all.length > 0 ? ` WHERE ${all.join(" AND ")}` : "";
}

function text(value: Value | undefined): string | null {
  return value === null || value === undefined ? null : String(value);
}

/** A row of the grid's query. */
export interface ViewRow {
  /** The same for all versions of a row, unless the scope spans owners. */
  id: string;
  /** The values of {@link keyColumns}. */
  key: string[];
  /** The values that determine the row's place in the order. */
  position: (string | null)[];
  /** In the order of {@link displayColumns}. */
  cells: (string | null)[];
  seq: bigint;
}

/** Returns the condition for the rows after a position. NULL sorts before all values. */
function after(view: View, position: ViewRow["position"]): string {
  const { descending } = view.sort;
  return orderColumns(view).reduceRight((rest, column, i) => {
    const expression = sortValue(column);
    const value = position[i] ?? null;
    if (value === null) {
      const same = `${expression} IS NULL AND ${rest}`;
      return descending ? `(${same})` : `(${expression} IS NOT NULL OR ${same})`;
    }
    const bound = isNumeric(column) && /^(FLOAT|DOUBLE)/.test(column.type) && !/e/i.test(value)
      ? `${value}e0` : valueSql(column, value);
    const tests = [`${expression} ${descending ? "<" : ">"} ${bound}`];
    if (descending && column.nullable) tests.push(`${expression} IS NULL`);
    if (rest) tests.push(`${expression} = ${bound} AND ${rest}`);
    return `(${tests.join(" OR ")})`;
  }, "");
}

/** The aliases start with #, which no column's name does. kalam doctor recognizes the grid's queries by that. */
export function windowQuery(view: View, start: ViewRow["position"] | undefined, limit: number): {
  sql: string; key: string[]; parse(row: Row): ViewRow;
} {
  const groups = {
    key: keyColumns(view).map(({ name }) => quoted(name)),
    order: orderColumns(view).map(sortValue),
    cell: displayColumns(view).map(previewValue),
    seq: ["_seq"],
  };
  const aliases = (group: keyof typeof groups): string[] => groups[group].map((_, i) => `#${group}${i}`);
  const list = Object.entries(groups).flatMap(([group, all]) => all.map((sql, i) => `${sql} AS \`#${group}${i}\``));
  const order = groups.order.map((sql) => sql + (view.sort.descending ? " DESC" : ""));
  const [keys, orders, cells] = [aliases("key"), aliases("order"), aliases("cell")];
  return {
    sql: `SELECT ${list.join(", ")} FROM ${tableSql(view)}` +
      `${where([...conditions(view), ...(start ? [after(view, start)] : [])])} ORDER BY ${order.join(", ")} LIMIT ${limit}`,
    key: keys,
    parse: (row) => {
      const key = keys.map((alias) => String(row[alias]));
      return {
        id: JSON.stringify(key), key, seq: BigInt(String(row["#seq0"])), position: orders.map((alias) => text(row[alias])),
        cells: cells.map((alias) => (row[alias] === null ? null : excerpt(String(row[alias]), previewLength))),
      };
    },
  };
}

/** Returns the condition for the rows with these keys, or with these first parts of keys. */
export function keyCondition(scope: Scope, keys: string[][]): string {
  const columns = keyColumns(scope).slice(0, keys[0]?.length);
  const values = keys.map((key) => columns.map((column, i) => valueSql(column, key[i]!)));
  const names = columns.map(({ name }) => quoted(name));
  if (keys.length === 1) return names.map((name, i) => `${name} = ${values[0]![i]}`).join(" AND ");
  const tuple = (items: string[]): string => (items.length === 1 ? items[0]! : `(${items.join(", ")})`);
  return `${tuple(names)} IN (${values.map(tuple).join(", ")})`;
}
