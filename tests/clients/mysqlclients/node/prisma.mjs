// Uses Prisma's client. Prisma Migrate needs a program that is not in its npm package, so the
// migrations are SQL files.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { PrismaMariaDb } from "@prisma/adapter-mariadb";
import { bytes, json, moment, text } from "./values.mjs";

// generate does not run the schema engine, but downloads it unless it has a path.
execFileSync("node_modules/.bin/prisma", ["generate"], {
  env: { ...process.env, PRISMA_SCHEMA_ENGINE_BINARY: process.execPath, CHECKPOINT_DISABLE: "1" },
});
const { Prisma, PrismaClient } = await import("./generated/index.js");

const { DB_HOST, DB_PORT, DB_USER, DB_PASSWORD, DB_NAME } = process.env;
const prisma = new PrismaClient({
  adapter: new PrismaMariaDb({
    host: DB_HOST, port: Number(DB_PORT), user: DB_USER, password: DB_PASSWORD, database: DB_NAME,
    allowPublicKeyRetrieval: true,
    connectTimeout: 120_000, acquireTimeout: 120_000, initializationTimeout: 120_000, // for busy machines
  }),
  transactionOptions: { maxWait: 60_000, timeout: 60_000 },
});

async function migrate(file) {
  for (const statement of readFileSync(`../schema/${file}`, "utf8").split(";").slice(0, -1)) {
    await prisma.$executeRawUnsafe(statement);
  }
}

await migrate("up.sql");

const sample = {
  id: 1, c_bool: true, c_tiny: -128, c_small: -32768, c_medium: -8388608, c_int: -2147483648,
  c_big: -(2n ** 63n), c_unsigned: 2n ** 63n - 1n, c_float: 1.5, c_double: 0.1,
  c_decimal: new Prisma.Decimal("-1234567890123456.7891"), c_char: "abc", c_varchar: text, c_text: text,
  c_bit: new Uint8Array([10, 1]), c_binary: new Uint8Array(bytes.subarray(0, 4)),
  c_varbinary: new Uint8Array(bytes), c_blob: new Uint8Array(bytes), c_enum: "assistant", c_json: json,
  c_year: 2024, c_date: new Date("2024-02-29"), c_time: new Date("1970-01-01T12:34:56.789Z"),
  c_datetime: moment, c_timestamp: moment,
};
assert.deepEqual(await prisma.sample.create({ data: sample }), sample);
assert.equal(await prisma.sample.count({ where: { c_json: { path: "$.tags", array_contains: ["a"] } } }), 1);

await prisma.$transaction(async (outer) => {
  const chat = await outer.chat.create({ data: { title: "First", messages: { create: [{ body: "one" }, { body: "two" }] } } });
  assert.equal(chat.id, 1);
  await assert.rejects(outer.$transaction(async (inner) => {
    await inner.message.create({ data: { chat_id: 1, body: "undone" } });
    await inner.message.create({ data: { chat_id: 99, body: "orphan" } });
  }), { code: "P2003" });
}, { isolationLevel: "RepeatableRead" });
await assert.rejects(prisma.chat.create({ data: { title: "FIRST" } }),
  (error) => error.code === "P2002" && error.message.includes("chats_title"));
await prisma.message.upsert({ where: { id: 2 }, update: { tokens: { increment: 3 } }, create: { chat_id: 1, body: "" } });
assert.deepEqual(await prisma.chat.findMany({
  where: { title: { in: ["first"] }, messages: { some: { tokens: { gt: 0 } } } },
  select: { title: true, _count: true, messages: { select: { body: true }, orderBy: { id: "desc" }, take: 5 } },
}), [{ title: "First", _count: { messages: 2 }, messages: [{ body: "two" }, { body: "one" }] }]);
assert.deepEqual(await prisma.message.aggregate({ _sum: { tokens: true } }), { _sum: { tokens: 3 } });
await prisma.chat.delete({ where: { id: 1 } });
assert.equal(await prisma.message.count(), 0);

const tables = () => prisma.$queryRaw`
  SELECT table_name AS name FROM information_schema.tables WHERE table_schema = ${DB_NAME} ORDER BY 1`;
assert.deepEqual(await tables(), [{ name: "chats" }, { name: "messages" }, { name: "samples" }]);

await migrate("down.sql");
assert.deepEqual(await tables(), []);
await prisma.$disconnect();
