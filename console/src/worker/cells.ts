// Whole cells travel between the worker and the page as Blobs and transferred buffers, which are not copied.
import { KalamError, type Value } from "@kalamdb/client";
import { base64ToHex, hexToBytes } from "../lib/bytes";
import type { OwnerOptions } from "../lib/owner";
import type { TypeClass } from "../lib/table";
import { compactJson, indentJson } from "./json";
import type { TaskContext } from "./context";

export interface LoadedCell {
  /** The value as text, or null for NULL. */
  content: Blob | null;
  /** The row's _seq. */
  seq: string;
}

/** Runs a query that selects a cell and the _seq of its row. */
export async function loadCell(
  input: { sql: string; options: OwnerOptions; type: TypeClass }, { db, signal }: TaskContext,
): Promise<LoadedCell> {
  const [row] = (await db.query<[Value, string]>(input.sql, [], { ...input.options, signal, arrays: true })).rows;
  if (!row) throw new KalamError("NOT_FOUND", "this row no longer exists");
  const [value, seq] = row;
  if (value === null) return { content: null, seq };
  const text = String(value);
  return { content: new Blob([input.type === "json" ? indentJson(text) : input.type === "bytes" ? base64ToHex(text) : text]), seq };
}

/** Runs a write that has the content as its parameter, and returns the number of changed rows. */
export async function saveCell(
  input: { sql: string; content: ArrayBuffer[]; type: TypeClass }, { db }: TaskContext,
): Promise<number> {
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(await new Blob(input.content).arrayBuffer());
  const value = input.type === "json" ? compactJson(text, "the value") : input.type === "bytes" ? hexToBytes(text) : text;
  return (await db.query(input.sql, [value])).rowCount;
}
