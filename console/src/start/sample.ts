// A small chat that shows what is special here: one table, and different rows for each owner.
import { forOwner, type Owner } from "../lib/owner";
import { literal } from "../lib/sqltext";
import type { Table } from "../lib/table";

export const sampleTable = "sample.messages";
export const sampleGroup = "sample-book-club";
export const sampleQuery = `SELECT id, sender, text FROM ${sampleTable} ORDER BY id DESC LIMIT 50`;

const sampleComment = "The sample chat of the web console";

/** Tells the sample from an application's table of the same name. */
export function isSample({ id, comment }: Table): boolean {
  return id === sampleTable && comment === sampleComment;
}

/** Returns the INSERT of a message, by a user in their own rows or in the group. */
export function messageSql(sender: string, owner: Owner, text: string): string {
  const insert = `INSERT INTO ${sampleTable} (text) VALUES (${literal(text)})`;
  if (owner.kind !== "group") return forOwner(owner, insert);
  return `EXECUTE AS USER ${literal(sender)} IN GROUP ${literal(owner.id)} (${insert})`;
}

const group: Owner = { kind: "group", id: sampleGroup };
const note = (id: string, text: string): string => messageSql(id, { kind: "user", id }, text);

export const createSampleSql = [
  "CREATE NAMESPACE sample STRICT",
  `CREATE TABLE ${sampleTable} (
  id      BIGINT AUTO_INCREMENT PRIMARY KEY,
  sender  TEXT,
  text    TEXT NOT NULL,
  sent_at TIMESTAMP NOT NULL DEFAULT NOW()
) WITH (OWNERS = 'both', AUTHOR = 'sender', COMMENT = ${literal(sampleComment)})`,
  `CREATE GROUP IF NOT EXISTS '${sampleGroup}' WITH (name = 'Book club')`,
  `ALTER GROUP '${sampleGroup}' ADD MEMBER 'alice' ROLE admin`,
  `ALTER GROUP '${sampleGroup}' ADD MEMBER 'bob'`,
  note("alice", "Note to self: book a table for Thursday"),
  note("alice", "Birthday present for Bob: a first edition?"),
  note("bob", "Return the library books"),
  note("bob", "Finish chapter 12 before the others find out"),
  messageSql("alice", group, "Has everyone finished the book?"),
  messageSql("bob", group, "Of course. Twice."),
  messageSql("alice", group, "Great, see you on Thursday at 7"),
].join(";\n");

export const dropSampleSql = `DROP NAMESPACE IF EXISTS sample CASCADE;\nDROP GROUP IF EXISTS '${sampleGroup}'`;
