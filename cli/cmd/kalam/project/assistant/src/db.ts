import { KalamError, procedures } from "@kalamdb/client";
import { KalamDialect } from "@kalamdb/client/kysely";
import { createOfflineClient } from "@kalamdb/client/offline";
import { Kysely } from "kysely";
import { schema, type Database, type Procedures } from "./schema";

export const url: string = import.meta.env.VITE_KALAM_URL ?? location.origin;

/** This client saves the login on the device, so a guest can return. It saves no rows, which Forget could miss. */
export const db = createOfflineClient({ url, namespace: "app", schema, store: false });

// Queries and calls are checked against schema.ts, which `kalam dev` generates.
export const q = new Kysely<Database>({ dialect: new KalamDialect(db) });
export const call = procedures<Procedures>(db);

/** Deletes a turn, or all turns of a chat. The flow app.forget removes the rest. */
export async function forget(column: "id" | "chat", value: string) {
  await call("app.erase", column === "id" ? { turn: value, chat_id: null } : { turn: null, chat_id: value }).execute();
  try {
    await q.deleteFrom("turns").where(column, "=", value).execute();
  } catch (cause) {
    if (!(cause instanceof KalamError && cause.code === "PERMISSION_DENIED")) throw cause;
    throw new Error("Another answer has just begun. Please wait for it, or stop it, and try again.", { cause });
  }
}
