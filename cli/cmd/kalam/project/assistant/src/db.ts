import { procedures } from "@kalamdb/client";
import { KalamDialect } from "@kalamdb/client/kysely";
import { createOfflineClient } from "@kalamdb/client/offline";
import { Kysely } from "kysely";
import type { Database, Procedures } from "./schema";

export const url: string = import.meta.env.VITE_KALAM_URL ?? location.origin;

/** This client saves the login on the device, so a guest can return. It saves no rows, which Forget could miss. */
export const db = createOfflineClient({ url, namespace: "app", store: false });

// Queries and calls are checked against schema.ts, which `kalam dev` generates.
export const q = new Kysely<Database>({ dialect: new KalamDialect(db) });
export const call = procedures<Procedures>(db);
