// Imports a file in one transaction, so it arrives whole or not at all.
import { KalamError, type Statement } from "@kalamdb/client";
import { asError, inputError } from "../lib/errors";
import { count, excerpt, formatNumber } from "../lib/format";
import { ownerOptions } from "../lib/owner";
import { literal, quoted } from "../lib/sqltext";
import { convertText, tableSql, typeClass, valueSql, type Scope, type TableColumn } from "../lib/table";
import type { TaskContext } from "./context";
import { readRecords, type Field, type Records } from "./records";

// These keep a request within the server's default limits.
const maxBytes = 10_000_000;
const maxRows = 100_000;
const maxSqlLength = 1_000_000;
const valuesPerStatement = 10_000;
const useImporter = "use kalam import, which has no such limit";

export interface ImportInput {
  file: File;
  scope: Scope;
  /** Whether to remove the apostrophes that a CSV export puts before formulas. */
  unguard: boolean;
}

export interface ImportPreview {
  rows: number;
  /** The INSERT, with the first rows only. */
  sql: string;
  notes: string[];
  guarded: number;
}

async function read({ file, scope, unguard }: ImportInput): Promise<Records> {
  if (file.size > maxBytes) throw inputError(`the console imports files of up to 10 MB; ${useImporter}`);
  const records = readRecords(file.name, new Uint8Array(await file.arrayBuffer()), scope.table, unguard);
  if (records.rows.length > maxRows) {
    throw inputError(`the console imports up to ${formatNumber(maxRows)} rows; ${useImporter}`);
  }
  return records;
}

function insertInto(scope: Scope, { columns }: Records): string {
  return `INSERT INTO ${tableSql(scope)} (${columns.map(({ name }) => quoted(name)).join(", ")}) VALUES`;
}

function statements(scope: Scope, records: Records): Statement[] {
  const { columns, rows } = records;
  const placeholders = columns.map((column) => convertText(column, "?"));
  const tuple = (row: Field[]): string =>
    `(${row.map((field, i) => (field === undefined ? "DEFAULT" : placeholders[i])).join()})`;
  const all: Statement[] = [];
  const size = Math.ceil(valuesPerStatement / columns.length);
  for (let at = 0; at < rows.length; at += size) {
    const batch = rows.slice(at, at + size);
    all.push({
      sql: `${insertInto(scope, records)} ${batch.map(tuple).join()}`,
      params: batch.flat().filter((field) => field !== undefined),
    });
  }
  if (all.reduce((length, { sql }) => length + sql.length, 0) > maxSqlLength) {
    throw inputError(`the file has too many values for one transaction; ${useImporter}`);
  }
  return all;
}

function previewSql(column: TableColumn, field: Field): string {
  if (field === undefined) return "DEFAULT";
  const text = field && excerpt(field, 60);
  return text !== null && typeClass(column) === "bytes" ? `FROM_BASE64(${literal(text)})` : valueSql(column, text);
}

export async function prepareImport(input: ImportInput): Promise<ImportPreview> {
  const records = await read(input);
  statements(input.scope, records); // reports a file that is too large
  const { columns, rows, notes, guarded = 0 } = records;
  const first = rows.slice(0, 3).map((row) => `    (${row.map((field, i) => previewSql(columns[i]!, field)).join(", ")})`);
  const more = rows.length > first.length ? `\n    -- and ${count(rows.length - first.length, "more row")}` : "";
  return { rows: rows.length, sql: `${insertInto(input.scope, records)}\n${first.join(",\n")}${more}`, notes, guarded };
}

/** Returns the number of inserted rows. */
export async function importRows(input: ImportInput, { db }: TaskContext): Promise<number> {
  const all = statements(input.scope, await read(input));
  try {
    const results = await db.transaction(all, ownerOptions(input.scope.owner));
    return results.reduce((sum, result) => sum + result.rowCount, 0);
  } catch (thrown) {
    const error = asError(thrown);
    const outcome = error.retryable ? "Check the table before you import again." : "Nothing was imported.";
    throw new KalamError(error.code, `${error.message}. ${outcome}`);
  }
}
