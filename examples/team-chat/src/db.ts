import { queryBuilder } from "@kalamdb/client/kysely";
import { createOfflineClient } from "@kalamdb/client/offline";
import type { Schema } from "./schema";
import "./schema"; // with `kalam dev`, this reloads the page when the schema changes

export const db = createOfflineClient({ url: import.meta.env.VITE_KALAM_URL ?? location.origin, namespace: "chat" });

/** Builds typed queries. A room's tables need `q.group(id)`, so forgetting the room is a compile error. */
export const q = queryBuilder<Schema>(db);
