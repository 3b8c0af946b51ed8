import type { RowOf } from "@kalamdb/client";
import { q } from "./db";

export const turnsOf = (chat: string) => q
  .selectFrom("turns")
  .select(["id", "chat", "question", "file", "answer", "parts", "state", "problem", "stopping", "cost", "label", "undone", "redoes"])
  .where("chat", "=", chat)
  .orderBy("id", "asc");

export type TurnRow = RowOf<typeof turnsOf>;

/** Returns the turns that an Edit or Regenerate replaces. The server deletes them once it has a new answer. */
export function replacedBy({ id, redoes }: TurnRow, turns: readonly TurnRow[]) {
  if (redoes === null) return [];
  return turns.filter((turn) => BigInt(turn.id) >= BigInt(redoes) && BigInt(turn.id) < BigInt(id));
}
