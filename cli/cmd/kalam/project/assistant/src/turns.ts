import type { RowOf } from "@kalamdb/client";
import { q } from "./db";

export const turnsOf = (chat: string) => q
  .selectFrom("turns")
  .select(["id", "chat", "question", "file", "answer", "parts", "state", "problem", "stopping", "cost", "label", "undone"])
  .where("chat", "=", chat)
  .orderBy("id", "asc");

export type TurnRow = RowOf<typeof turnsOf>;
