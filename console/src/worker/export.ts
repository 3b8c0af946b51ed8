import { KalamError, type Row } from "@kalamdb/client";
import type { OwnerOptions } from "../lib/owner";
import { byteOrderMark, csvLine, valueText } from "./csv";
import type { TaskContext } from "./context";

export interface ExportInput {
  sql: string;
  options: OwnerOptions;
  format: "csv" | "ndjson";
  columns: { name: string; numeric: boolean }[];
}

/** Streams a query's rows into a file, and reports how many have arrived. A partial file is an error. */
export async function exportRows(
  { sql, options, format, columns }: ExportInput, { db, signal, emit }: TaskContext<number>,
): Promise<{ file: Blob; rows: number }> {
  const response = await db.download(sql, [], { ...options, signal });
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  const numeric = columns.map((column) => column.numeric);
  const toCsv = (line: string): string => {
    const row = JSON.parse(line) as Row;
    return csvLine(columns.map(({ name }) => valueText(row[name] ?? null)), numeric);
  };
  const parts: BlobPart[] = format === "csv" ? [byteOrderMark + csvLine(columns.map((column) => column.name))] : [];
  let rows = 0;
  let unfinished = "";
  let reportedAt = 0;
  for (let chunk = await read(reader); chunk !== undefined; chunk = await read(reader)) {
    const lines = chunk.split("\n");
    lines[0] = unfinished + lines[0];
    unfinished = lines.pop()!;
    throwIfFailure(lines.at(-1));
    parts.push(new Blob([lines.map((line) => (format === "csv" ? toCsv(line) : `${line}\n`)).join("")]));
    rows += lines.length;
    if (Date.now() - reportedAt > 200) {
      reportedAt = Date.now();
      emit(rows);
    }
  }
  if (unfinished) throw interrupted();
  return { file: new Blob(parts), rows };
}

function read(reader: ReadableStreamDefaultReader<string>): Promise<string | undefined> {
  return reader.read().then(({ value }) => value, () => Promise.reject(interrupted()));
}

function interrupted(): KalamError {
  return new KalamError("UNREACHABLE", "the download was interrupted, so no file was saved; export again");
}

/** A row can't be mistaken for the server's last line, because it has a key, and a key is never JSON. */
function throwIfFailure(line: string | undefined): void {
  if (!line?.startsWith('{"error":{')) return;
  const { error, ...others } = JSON.parse(line) as { error: { code: string; message: string } };
  if (Object.keys(others).length === 0) throw new KalamError(error.code, `no file was saved: ${error.message}`);
}
