// Uses mysql2 with text queries, prepared statements and a pool.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import mysql from "mysql2/promise";
import { bytes, json, moment, text } from "./values.mjs";

const pool = mysql.createPool({
  uri: process.env.DATABASE_URL, multipleStatements: true, supportBigNumbers: true, timezone: "Z",
});
const db = await pool.getConnection();
const rows = async (sql) => (await db.query({ sql, rowsAsArray: true }))[0];
const migrate = (file) => db.query(readFileSync(`../schema/${file}`, "utf8"));

await migrate("up.sql");

const sample = {
  c_bool: 1, c_tiny: -128, c_small: -32768, c_medium: -8388608, c_int: -2147483648,
  c_big: "-9223372036854775808", c_unsigned: "18446744073709551615", c_float: 1.5, c_double: 0.1,
  c_decimal: "-1234567890123456.7891", c_bit: Buffer.from([10, 1]), c_char: "abc", c_varchar: text,
  c_text: text.repeat(2000), c_binary: bytes.subarray(0, 4), c_varbinary: bytes, c_blob: bytes,
  c_enum: "assistant", c_set: "a,c", c_json: json, c_year: 2024, c_date: new Date("2024-02-29"),
  c_time: "12:34:56.000789", c_datetime: moment, c_timestamp: moment,
};
const nulls = Object.fromEntries(Object.keys(sample).map((name) => [name, null]));
const insert = `INSERT INTO samples VALUES (?${", ?".repeat(Object.keys(sample).length)})`;
for (const write of ["query", "execute"]) {
  await db[write](insert, [1, ...Object.values({ ...sample, c_json: JSON.stringify(json) })]);
  await db[write](insert, [2, ...Object.values(nulls)]);
  for (const read of ["query", "execute"]) {
    const [got] = await db[read]("SELECT * FROM samples WHERE id > ? ORDER BY id", [0]);
    assert.deepEqual(got, [{ id: 1, ...sample }, { id: 2, ...nulls }]);
  }
  assert.equal((await db[write]("DELETE FROM samples"))[0].affectedRows, 2);
}

const add = (chat, body) => db.execute("INSERT INTO messages (chat_id, body) VALUES (?, ?)", [chat, body]);
await db.beginTransaction();
const [chat] = await db.query("INSERT INTO chats SET ?", { title: "First" });
assert.equal(chat.insertId, 1);
await add(1, "kept");
await db.query("SAVEPOINT nested");
await add(1, "undone");
await db.query("ROLLBACK TO SAVEPOINT nested");
await assert.rejects(add(99, "orphan"), { code: "ER_NO_REFERENCED_ROW_2" });
await db.commit();
assert.deepEqual((await pool.query("SELECT body FROM messages"))[0], [{ body: "kept" }]);
const [update] = await db.query("UPDATE messages SET body = 'kept'");
assert.deepEqual([update.affectedRows, update.changedRows], [1, 0]);

// Code written for MySQL expects a second writer to wait, and does not retry.
await Promise.all(Array.from({ length: 8 }, async () => {
  const other = await pool.getConnection();
  await other.beginTransaction();
  const [[{ tokens }]] = await other.query("SELECT tokens FROM messages WHERE id = 1 FOR UPDATE");
  await other.execute("UPDATE messages SET tokens = ? WHERE id = 1", [tokens + 1]);
  await other.commit();
  other.release();
}));
assert.deepEqual(await rows("SELECT tokens FROM messages"), [[8]]);
await db.query("DELETE FROM chats");
assert.deepEqual(await rows("SELECT COUNT(*) FROM messages"), [[0]]);

assert.deepEqual(await rows(`
  SELECT column_name, referenced_table_name FROM information_schema.key_column_usage
  WHERE table_schema = DATABASE() AND table_name = 'messages' ORDER BY 1`),
[["chat_id", "chats"], ["id", null], ["reply_to", "messages"]]);

await migrate("down.sql");
assert.deepEqual(await rows("SHOW TABLES"), []);
db.release();
await pool.end();
