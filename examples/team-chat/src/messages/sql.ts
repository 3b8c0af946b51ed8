import type { Pending, RowOf, Statement } from "@kalamdb/client";
import { file } from "@kalamdb/client/kysely";
import { sql } from "kysely";
import { q } from "../db";

/** Narrows the schema's types: AUTHOR fills in every sender, and `kalam import` writes this JSON. */
export type Authorship = { sender: string; imported: { by?: string } | null };
type Reaction = { emoji: string; who: string };
export type Message = Pending<RowOf<typeof selectMessages>>;
export type Receipt = RowOf<typeof receiptsOfOthers>;

/** Until the server has a message, its id is a temporary one. */
export const isUnsent = ({ id }: { id: string }): boolean => id.startsWith("pending:");

export const selectMessages = (group: string) =>
  q
    .group(group)
    .selectFrom("messages as m")
    .select(["m.id", "m.sender", "m.sent_at", "m.text", "m.image", "m.thread", "m.edited", "m.assistant", "m.imported"])
    .select(({ selectFrom, fn }) => [
      selectFrom("messages as r").select(fn.countAll<string>().as("n")).whereRef("r.thread", "=", "m.id").as("replies"),
      selectFrom("reactions as x")
        .select(({ ref }) =>
          sql<Reaction[]>`json_arrayagg(json_object('emoji', ${ref("x.emoji")}, 'who', ${ref("x.who")}))`.as("list"),
        )
        .whereRef("x.message", "=", "m.id")
        .as("reactions"),
    ])
    .$narrowType<Authorship & { replies: string }>();

export const timeline = (group: string, thread: string | null) =>
  selectMessages(group).where("m.thread", thread ? "=" : "is", thread);

export const ownReactions = (group: string, me: string) =>
  q.group(group).selectFrom("reactions").select(["message", "emoji", "who"]).where("who", "=", me);

export const receiptsOfOthers = (group: string, me: string) =>
  q.group(group).selectFrom("receipts").select(["who", "message"]).where("who", "<>", me);

export const saveReceipt = (group: string, message: string) =>
  q
    .group(group)
    .insertInto("receipts")
    .values({ message })
    .onDuplicateKeyUpdate({ message: sql`greatest(message, values(message))` });

export const sendMessage = (group: string, text: string, thread: string | null, hasImage: boolean) =>
  q
    .group(group)
    .insertInto("messages")
    .values({ text, thread, image: hasImage ? file("image") : undefined });

export const editMessage = (group: string, id: string, text: string) =>
  q.group(group).updateTable("messages").set({ text, edited: true }).where("id", "=", id);

interface QueuedWrite {
  statements: readonly Statement[];
}

/** Returns the table that a write inserts into or updates. An earlier version of the app may have queued it. */
export const tableOf = (write: QueuedWrite) => write.statements[0]?.sql.match(/^(?:insert into|update) `?(\w+)/i)?.[1];

/** Returns the text that the user typed, if a queued write sends or edits a message. */
export function textOf(write: QueuedWrite): string | undefined {
  return tableOf(write) === "messages" ? String(write.statements[0]?.params?.[0]) : undefined;
}
