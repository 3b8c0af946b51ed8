// The results of the SQL page. The worker keeps them, and the page gets only what it can show.
import type { Column, Json, Row, Value } from "@kalamdb/client";
import { base64ToHex } from "../lib/bytes";
import { inputError } from "../lib/errors";
import { excerpt } from "../lib/format";
import type { OwnerOptions } from "../lib/owner";
import { byteOrderMark, csvLine, valueText } from "./csv";
import { indentJson } from "./json";
import type { TaskContext } from "./context";

export interface SqlInput {
  sql: string;
  params: Json[];
  options: OwnerOptions;
}

export interface ResultPreview {
  columns: Column[];
  /** The first rows, with long values shortened. */
  rows: (string | null)[][];
  total: number;
  message: string;
  warnings: string[];
  /** For a live query, the time at which each row last changed, or 0. */
  changedAt?: number[];
}

let kept: { columns: Column[]; rows: Value[][] }[] = [];

export function isNumericType(column: Column): boolean {
  return /Int$|^(Float|Double|Decimal)$/.test(column.data_type);
}

function cellText(column: Column | undefined, value: Value): string | null {
  return column?.data_type === "Json" && value !== null ? JSON.stringify(value) : valueText(value);
}

/** Files have bytes in base64, and the screen has them in hexadecimal. */
function shownText(column: Column | undefined, value: Value): string | null {
  return column?.data_type === "Bytes" && value !== null ? base64ToHex(String(value)) : cellText(column, value);
}

function preview(columns: Column[], rows: Value[][], maxCells: number): (string | null)[][] {
  const length = columns[0]?.name === "plan" ? 2000 : 200; // a plan's times are at the end of its lines
  return rows.slice(0, Math.min(10_000, Math.ceil(maxCells / columns.length))).map((row) => row.map((value, i) => {
    const text = shownText(columns[i], value);
    return text === null ? null : excerpt(text, length);
  }));
}

/** With `single`, the text is sent as a list of one statement, so the server refuses it if it has more. */
export async function runSql(
  { sql, params, options, single }: SqlInput & { single: boolean }, { db, signal }: TaskContext,
): Promise<ResultPreview[]> {
  kept = [];
  const all = { ...options, signal, arrays: true };
  const results = await (single ? db.transaction<Value[]>([{ sql, params }], all) : db.exec<Value[]>(sql, params, all));
  kept = results;
  return results.map(({ columns, rows, message, warnings }) => ({
    columns, rows: preview(columns, rows, 40_000 / results.length), total: rows.length, message, warnings,
  }));
}

/** Reports a live query's result at most five times a second, until it is cancelled or fails. */
export function runLive({ sql, params, options }: SqlInput, { db, signal, emit }: TaskContext<ResultPreview>): Promise<void> {
  const firstSeen = new WeakMap<Row, number>(); // the client replaces only the rows that have changed
  let report: (() => void) | undefined;
  let reported = false;
  const timer = setInterval(() => report?.(), 200);
  return new Promise<void>((resolve, reject) => {
    const stop = db.live(sql, (rows, { columns, warnings }) => {
      report = () => {
        report = undefined;
        const arrays = rows.map((row) => columns.map(({ name }) => row[name] ?? null));
        kept = [{ columns, rows: arrays }];
        const shown = preview(columns, arrays, 10_000);
        for (const row of rows) if (!firstSeen.has(row)) firstSeen.set(row, reported ? Date.now() : 0);
        reported = true;
        const changedAt = shown.map((_, i) => firstSeen.get(rows[i]!) ?? 0);
        emit({ columns, rows: shown, total: rows.length, message: "", warnings, changedAt });
      };
      if (!reported) report();
    }, { ...options, params, onError: reject });
    signal.addEventListener("abort", () => resolve(stop()));
  }).finally(() => clearInterval(timer));
}

function keptResult(index: number): (typeof kept)[number] {
  const result = kept[index];
  if (!result) throw inputError("this result is no longer available; run the query again");
  return result;
}

export function resultCell(at: { result: number; row: number; column: number }): Blob {
  const { columns, rows } = keptResult(at.result);
  const text = shownText(columns[at.column], rows[at.row]?.[at.column] ?? null) ?? "NULL";
  return new Blob([columns[at.column]?.data_type === "Json" ? indentJson(text) : text]);
}

export function resultFile(index: number): Blob {
  const { columns, rows } = keptResult(index);
  const numeric = columns.map(isNumericType);
  const lines = rows.map((row) => csvLine(row.map((value, i) => cellText(columns[i], value)), numeric));
  return new Blob([byteOrderMark, csvLine(columns.map((column) => column.name)), lines.join("")]);
}
