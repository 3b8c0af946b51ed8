import { procedures } from "@kalamdb/client";
import { KalamDialect } from "@kalamdb/client/kysely";
import { createOfflineClient } from "@kalamdb/client/offline";
import { Kysely } from "kysely";
import type { Database, Procedures } from "./schema";

const url: string = import.meta.env.VITE_KALAM_URL ?? location.origin;

/** This client saves the login on the device, so a guest keeps their rows after a reload. */
export const db = createOfflineClient({ url, namespace: "app" });

// Queries and calls are checked against schema.ts, which `kalam dev` generates.
export const q = new Kysely<Database>({ dialect: new KalamDialect(db) });
export const call = procedures<Procedures>(db);
