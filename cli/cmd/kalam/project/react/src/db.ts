import { queryBuilder } from "@kalamdb/client/kysely";
import { createOfflineClient } from "@kalamdb/client/offline";
import { schema, type Schema } from "./schema";

/** This client saves the login on the device, and shows writes before the server confirms them. */
export const db = createOfflineClient({ url: import.meta.env.VITE_KALAM_URL ?? location.origin, namespace: "app", schema });

/** Builds queries, which are checked against schema.ts. A group's tables are in `q.group(id)`. */
export const q = queryBuilder<Schema>(db);
