import type { RowOf } from "@kalamdb/client";
import { sql } from "kysely";
import { q } from "../db";
import type { Authorship } from "../messages/sql";

/** `passage` is escaped HTML, with <mark> around the words that were found. */
export type Hit = RowOf<typeof findMessages>;

export const maxHits = 50;

// Scores from different rooms can't be compared, so the newest messages come first.
export const findMessages = (query: string) =>
  q
    .selectFrom("chat/groups.messages")
    .select(["_owner as room", "id", "thread", "sender", "sent_at", "assistant", "imported"])
    .select(({ ref }) => sql<string>`snippet(${ref("text")}, ${query}, 140)`.as("passage"))
    .where(({ ref }) => sql<boolean>`match (${ref("text")}) against (${query} in boolean mode)`)
    .orderBy("sent_at", "desc")
    .orderBy("id", "desc")
    .limit(sql.lit(maxHits + 1))
    .$narrowType<Authorship>();

/**
 * Returns a boolean query that needs every word, of which the last may be unfinished: `ship thu` becomes
 * `+"ship" +"thu*"`. Punctuation is dropped, so nothing that a user types is an operator.
 */
export function toQuery(typed: string): string {
  const words = typed.match(/[\p{L}\p{N}][\p{L}\p{N}\p{M}]*(?:['’]\p{L}+)*/gu) ?? [];
  return words.map((word, i) => `+"${word}${i === words.length - 1 ? "*" : ""}"`).join(" ");
}
