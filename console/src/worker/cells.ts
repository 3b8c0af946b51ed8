// Whole cells travel between the worker and the page as Blobs, which are not copied.
import { KalamError, type Value } from "@kalamdb/client";
import type { OwnerOptions } from "../lib/owner";
import { compactJson, indentJson } from "./json";
import type { TaskContext } from "./protocol";

export interface LoadedCell {
  /** The value as text, or null for NULL. */
  content: Blob | null;
  /** The row's _seq. */
  seq: string;
}

/** Runs a query that selects a cell and the _seq of its row. */
export async function loadCell(
  input: { sql: string; options: OwnerOptions; json: boolean }, { db, signal }: TaskContext,
): Promise<LoadedCell> {
  const [row] = (await db.query<[Value, string]>(input.sql, [], { ...input.options, signal, arrays: true })).rows;
  if (!row) throw new KalamError("NOT_FOUND", "this row no longer exists");
  const [value, seq] = row;
  if (value === null) return { content: null, seq };
  return { content: new Blob([input.json ? indentJson(String(value)) : String(value)]), seq };
}

/** Runs a write that has the content as its parameter, and returns the number of changed rows. */
export async function saveCell(
  input: { sql: string; content: Blob; json: boolean }, { db }: TaskContext,
): Promise<number> {
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(await input.content.arrayBuffer());
  return (await db.query(input.sql, [input.json ? compactJson(text, "the value") : text])).rowCount;
}
