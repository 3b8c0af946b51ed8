import { queryBuilder } from "@kalamdb/client/kysely";
import { createOfflineClient } from "@kalamdb/client/offline";
import { schema, type Schema } from "./schema";

export const db = createOfflineClient({ url: import.meta.env.VITE_KALAM_URL ?? location.origin, namespace: "chat", schema });

/** Builds typed queries. A room's tables need `q.group(id)`, so forgetting the room is a compile error. */
export const q = queryBuilder<Schema>(db);
