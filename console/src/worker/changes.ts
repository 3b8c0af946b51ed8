// Reads changes and compares their rows. The page gets only short texts, and long values as Blobs.
import type { Json, QueryOptions, RowChange } from "@kalamdb/client";
import { base64ToHex } from "../lib/bytes";
import { asError } from "../lib/errors";
import { excerpt } from "../lib/format";
import type { OwnerOptions } from "../lib/owner";
import { typeClass, type Table, type TableColumn } from "../lib/table";
import { diffTexts, shortenDiff, type DiffPart } from "./diff";
import type { TaskContext } from "./context";

interface Origin {
  label: string | null;
  author: string | null;
  changed_at: string;
}

export interface ValuePart extends DiffPart {
  /** Tells NULL from the text "NULL". */
  isNull?: boolean;
}

export interface ColumnDiff {
  name: string;
  changed: boolean;
  parts: ValuePart[];
  /** Whether a JSON value has numbers that JavaScript may have rounded. */
  rounded: boolean;
  /** The whole values of a changed column, if the parts leave something out. */
  before?: Blob;
  after?: Blob;
}

export interface RowDiff {
  table: string;
  /** The row's owner, if it is not the one of the request. */
  owner: string | undefined;
  operation: RowChange["operation"];
  key: string;
  /** The changed columns of an update, or else the start of the row's first text. */
  summary: string;
  /** Whether an image has nothing but its key, as when the caller may not read it. */
  keyOnly: boolean;
  columns: ColumnDiff[];
}

export interface ListedChange extends RowDiff, Origin {
  /** The server gives changes no id, so this is made of their content. */
  id: string;
}

/** Values up to this length are shown whole, the old one next to the new one. */
const shortValue = 40;

/** Returns undefined if there is no row. */
function valueText(row: RowChange["old_row"], name: string, column: TableColumn | undefined): string | null | undefined {
  const value = row?.[name];
  if (value === undefined || value === null) return value;
  const type = column && typeClass(column);
  if (type === "json" || typeof value === "object") return JSON.stringify(value, null, type === "embedding" ? 0 : 2);
  return type === "bytes" ? base64ToHex(String(value)) : String(value);
}

function hasLargeNumber(value: Json | undefined): boolean {
  if (typeof value === "number") return Math.abs(value) > Number.MAX_SAFE_INTEGER;
  return typeof value === "object" && value !== null && Object.values(value).some(hasLargeNumber);
}

function wholePart(kind: DiffPart["kind"], text: string | null | undefined): ValuePart[] {
  return text === undefined ? [] : [{ kind, text: text ?? "NULL", isNull: text === null }];
}

function diffColumn({ old_row, new_row }: RowChange, name: string, column: TableColumn | undefined): ColumnDiff {
  const [before, after] = [valueText(old_row, name, column), valueText(new_row, name, column)];
  const rounded = column !== undefined && typeClass(column) === "json" && hasLargeNumber([old_row?.[name] ?? 0, new_row?.[name] ?? 0]);
  if (before === after) return { name, changed: false, rounded, parts: wholePart("same", before && excerpt(before, 100)) };
  const all = before && after && Math.max(before.length, after.length) > shortValue ? diffTexts(before, after)
    : [...wholePart("removed", before), ...wholePart("added", after)];
  const parts = shortenDiff(all);
  const whole = (text: string | null | undefined): Blob | undefined =>
    (text && parts.some(({ kind }) => kind === "gap") ? new Blob([text]) : undefined);
  return { name, changed: true, rounded, parts, before: whole(before), after: whole(after) };
}

function diffRow(change: RowChange, tables: Table[]): RowDiff {
  const [, namespace, owner, name] = /^([^.]+)\."(.*)"\.([^.]+)$/s.exec(change.table_name) ?? [];
  const id = owner === undefined ? change.table_name : `${namespace}.${name}`;
  const table = tables.find((candidate) => candidate.id === id);
  const row = change.new_row ?? change.old_row;
  const definitions = new Map(table?.columns.map((column) => [column.name, column]));
  const keys = table?.key.map((column) => column.name) ?? [];
  const others = Object.keys(row ?? {}).filter((column) => !keys.includes(column));
  const columns = Object.keys(row ?? {}).map((column) => diffColumn(change, column, definitions.get(column)));
  const shortText = (column: string): string => excerpt(valueText(row, column, definitions.get(column)) ?? "", 80);
  const firstText = table?.columns.find((column) =>
    others.includes(column.name) && column.name !== table.author && typeClass(column) === "text" && row?.[column.name]);
  return {
    table: id, owner, operation: change.operation, columns,
    key: row ? keys.map((column) => `${column} = ${shortText(column)}`).join(", ") : "",
    summary: change.operation === "UPDATE" ? columns.filter(({ changed }) => changed).map((column) => column.name).join(", ")
      : firstText ? shortText(firstText.name) : "",
    keyOnly: others.length > 0 && [change.old_row, change.new_row].some((image) => image && others.every((column) => image[column] === null)),
  };
}

function hash(text: string): number {
  let sum = 0x811c9dc5; // FNV-1a
  for (let i = 0; i < text.length; i++) sum = Math.imul(sum ^ text.charCodeAt(i), 0x01000193);
  return sum >>> 0;
}

/** Returns a page of SHOW CHANGES, newest first. It has fewer changes than `limit` if these are too large for a response. */
export async function listChanges(
  input: { sql: string; options: OwnerOptions; tables: Table[]; limit: number; offset: number }, { db, signal }: TaskContext,
): Promise<{ changes: ListedChange[]; hasOlder: boolean }> {
  for (let { limit } = input; ; limit = Math.ceil(limit / 4)) {
    try {
      const { rows } = await db.query<RowChange & Origin>(
        `${input.sql} LIMIT ${limit} OFFSET ${input.offset}`, [], { ...input.options, signal });
      const changes = rows.reverse().map((row) => {
        const { label, author, changed_at } = row;
        const diff = diffRow(row, input.tables);
        return { ...diff, label, author, changed_at, id: `${changed_at} ${diff.key} ${hash(JSON.stringify(row))}` };
      });
      return { changes, hasOlder: rows.length === limit };
    } catch (thrown) {
      if (limit === 1 || !isTooLarge(thrown)) throw thrown;
    }
  }
}

function isTooLarge(thrown: unknown): boolean {
  return asError(thrown).code === "RESULT_TOO_LARGE";
}

/** The row of UNDO CHANGES. */
export interface UndoResult {
  label: string;
  undone: string;
  skipped: string;
  conflicts: { table_name: string; key: string; reason: string }[];
}

export interface UndoPreview extends UndoResult {
  /** The first rows that the undo would write, or undefined if the server can't list them. */
  rows?: RowDiff[];
}

const maxPreviewed = 100;

/** Runs an undo without committing it. */
export async function previewUndo(
  input: { sql: string; options: OwnerOptions; tables: Table[] }, { db, signal }: TaskContext,
): Promise<UndoPreview> {
  const options: QueryOptions = { ...input.options, signal };
  try {
    const { rows: [result], changes = [] } = await db.query<UndoResult>(input.sql, [], { ...options, dryRun: true });
    return { ...result!, rows: changes.slice(0, maxPreviewed).map((change) => diffRow(change, input.tables)) };
  } catch (thrown) {
    if (!isTooLarge(thrown)) throw thrown;
    // A transaction that is rolled back gives the numbers and conflicts without the rows.
    return (await db.exec<UndoResult>(`BEGIN; ${input.sql}; ROLLBACK`, [], options))[1]!.rows[0]!;
  }
}
