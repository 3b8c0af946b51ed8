// Uses Drizzle, with drizzle-kit's generate, migrate, pull and push.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { eq, like, relations, sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/mysql2";
import { chats, messages, samples } from "./drizzle-schema.mjs";
import { json, moment, text } from "./values.mjs";

function kit(version, command, out = "migrations") {
  writeFileSync("drizzle.config.json", JSON.stringify({
    dialect: "mysql", schema: "drizzle-schema.mjs", out, dbCredentials: { url: process.env.DATABASE_URL },
  }));
  const env = { ...process.env, SCHEMA_VERSION: version };
  return execFileSync("node_modules/.bin/drizzle-kit", command.split(" "), { env, encoding: "utf8" });
}

const chatRelations = relations(chats, ({ many }) => ({ messages: many(messages) }));
const messageRelations = relations(messages, ({ one }) => ({
  chat: one(chats, { fields: [messages.chatId], references: [chats.id] }),
}));
const db = drizzle(process.env.DATABASE_URL, {
  mode: "default", schema: { chats, messages, chatRelations, messageRelations },
});

kit(1, "generate");
kit(2, "generate");
kit(2, "migrate");

const sample = {
  flag: true, tiny: -128, small: -32768, medium: -8388608, int: -2147483648, big: Number.MAX_SAFE_INTEGER,
  float: 1.5, double: 0.1, decimal: "-1234567890123456.7891", char: "abc", varchar: text, text,
  binary: "abcd", varbinary: text, role: "assistant", json, year: 2024, date: "2024-02-29",
  time: "12:34:56.000789", datetime: moment, timestamp: moment,
};
await db.insert(samples).values(sample);
assert.deepEqual(await db.select().from(samples), [sample]);

await db.transaction(async (outer) => {
  const ids = await outer.insert(chats).values([{ title: "First" }, { title: "Second" }]).$returningId();
  assert.deepEqual(ids, [{ id: 1 }, { id: 2 }]);
  await outer.insert(messages).values([{ chatId: 1, body: "one" }, { chatId: 1, body: "two" }]);
  await assert.rejects(outer.transaction(async (inner) => {
    await inner.insert(messages).values({ chatId: 1, body: "undone" });
    await inner.insert(messages).values({ chatId: 99, body: "orphan" });
  }), (error) => error.cause.code === "ER_NO_REFERENCED_ROW_2");
}, { isolationLevel: "read committed" });
await db.insert(messages).values({ id: 2, chatId: 1, body: "" })
  .onDuplicateKeyUpdate({ set: { tokens: sql`${messages.tokens} + 3` } });
assert.deepEqual(await db.query.chats.findMany({
  columns: { title: true },
  where: like(chats.title, "%fir%"),
  with: { messages: { columns: { body: true, tokens: true }, orderBy: messages.id, limit: 10 } },
}), [{ title: "First", messages: [{ body: "one", tokens: 0 }, { body: "two", tokens: 3 }] }]);
await db.delete(chats).where(eq(chats.id, 1));
assert.equal(await db.$count(messages), 0);

kit(2, "pull", "pulled");
const pulled = readFileSync("pulled/schema.ts", "utf8");
for (const part of [
  "id: int().autoincrement().notNull()",
  "title: varchar({ length: 200 }).notNull()",
  '.references(() => chats.id, { onDelete: "cascade" }',
  'index("messages_by_chat").on(table.chatId, table.id)',
  "role: mysqlEnum(['user','assistant'])",
]) assert.ok(pulled.includes(part), `${part} is not in\n${pulled}`);
assert.match(kit(2, "push"), /No changes detected/);

// drizzle-kit has no down migrations: a new one leads to the earlier schema.
kit(1, "generate");
kit(1, "migrate");
assert.deepEqual((await db.execute("SHOW COLUMNS FROM messages"))[0].map((c) => c.Field), ["id", "chatId", "body"]);
await db.execute("DROP TABLE messages, chats");
await db.$client.end();
