// The text of the SQL editor, and the statements that were run before.
import { everyone, type Owner } from "../lib/owner";
import { navigate } from "../lib/router";
import { session } from "../lib/session";
import { readStored, writeStored } from "../lib/storage";
import { bare } from "./scan";

export const newTableSql = `CREATE NAMESPACE IF NOT EXISTS app STRICT;

CREATE TABLE app.notes (
  id      BIGINT AUTO_INCREMENT PRIMARY KEY,
  text    TEXT NOT NULL,
  created TIMESTAMP NOT NULL DEFAULT NOW()
);`;

export interface HistoryEntry {
  sql: string;
  at: string;
}

const historyLength = 100;
const longestStored = 20_000;

/** Words that come with a secret. They count in comments and strings too. */
const secretWords =
  /passw|identified|secret|credential|authorization|\b(bearer|invite)\b|token\b|(api|access|account|private)[-_ ]?key|:\/\/[^\s/]*@/i;

/** Statements that can carry a secret without naming it, in a URL, a header or after a mistyped keyword. */
const secretStatements = /\b(CREATE|ALTER)\s+(USER\b(?!\s+TABLE\b)|STORAGE\b)|\bHTTP\s+(GET|POST|PUT|PATCH|DELETE)\b/i;

/** Statements that may contain a secret are never written to the browser's storage. */
function isStorable(sql: string): boolean {
  return sql.length <= longestStored && !secretWords.test(sql) && !secretStatements.test(sql) && !secretStatements.test(bare(sql));
}

function key(name: string): string {
  return `${name}:${session().user.id}`;
}

/** The draft of this page load, which may be one that can't be stored. */
let draft: { session: unknown; sql: string } | undefined;

export function readDraft(): string {
  return draft?.session === session() ? draft.sql : readStored<string>("sessionStorage", key("draft")) ?? "";
}

export function writeDraft(sql: string): void {
  draft = { session: session(), sql };
  writeStored("sessionStorage", key("draft"), isStorable(sql) ? sql : undefined);
}

export function readHistory(): HistoryEntry[] {
  return (readStored<HistoryEntry[]>("localStorage", key("history")) ?? []).filter(({ sql }) => isStorable(sql));
}

export function addToHistory(sql: string): void {
  if (!sql.trim() || !isStorable(sql)) return;
  const older = readHistory().filter((entry) => entry.sql !== sql);
  writeStored("localStorage", key("history"), [{ sql, at: new Date().toISOString() }, ...older].slice(0, historyLength));
}

/**
 * Opens a statement in the editor without running it. The previous text goes into the history.
 * Statements are never part of a URL, where a stranger's link could supply them.
 */
export function openInEditor(sql: string, owner: Owner = everyone): void {
  addToHistory(readDraft());
  writeDraft(sql);
  navigate(["sql"], owner);
}
