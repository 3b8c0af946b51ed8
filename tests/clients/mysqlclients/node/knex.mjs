// Uses Knex's migrations, schema builder and query builder.
import assert from "node:assert/strict";
import createKnex from "knex";
import { bytes, json, moment, text } from "./values.mjs";

const migrations = {
  create: {
    up: ({ schema, fn }) => schema
      .createTable("chats", (t) => {
        t.increments();
        t.string("title", 100).notNullable().unique();
        t.timestamps(true, true);
      })
      .createTable("message", (t) => {
        t.bigIncrements();
        t.integer("chat_id").unsigned().notNullable().references("chats.id").onDelete("CASCADE");
        t.text("text");
        t.datetime("sent_at", { precision: 3 }).defaultTo(fn.now(3));
        t.index(["chat_id", "sent_at"]);
      }),
    down: ({ schema }) => schema.dropTable("message").dropTable("chats"),
  },
  grow: {
    up: ({ schema }) => schema
      .renameTable("message", "messages")
      .alterTable("messages", (t) => t.renameColumn("text", "body"))
      .alterTable("messages", (t) => {
        t.integer("tokens").notNullable().defaultTo(0).after("body").comment("counted by the model");
        t.bigInteger("reply_to").unsigned().references("messages.id").onDelete("SET NULL");
      })
      .alterTable("chats", (t) => t.string("title", 200).notNullable().alter()),
    down: ({ schema }) => schema
      .alterTable("chats", (t) => t.string("title", 100).notNullable().alter())
      .alterTable("messages", (t) => t.dropForeign("reply_to"))
      .alterTable("messages", (t) => t.dropColumns("reply_to", "tokens"))
      .alterTable("messages", (t) => t.renameColumn("body", "text"))
      .renameTable("messages", "message"),
  },
  samples: {
    up: ({ schema }) => schema.createTable("samples", (t) => {
      t.boolean("flag");
      t.tinyint("tiny");
      t.smallint("small");
      t.mediumint("medium");
      t.integer("int");
      t.bigInteger("big");
      t.float("float");
      t.double("double");
      t.decimal("decimal", 20, 4);
      t.string("string");
      t.text("text", "longtext");
      t.binary("binary");
      t.enum("role", ["user", "assistant"]);
      t.json("json");
      t.uuid("uuid");
      t.date("date");
      t.time("time");
      t.datetime("datetime", { precision: 3 });
      t.timestamp("timestamp", { precision: 3 });
    }),
    down: ({ schema }) => schema.dropTableIfExists("samples"),
  },
};

const knex = createKnex({
  client: "mysql2",
  connection: { uri: process.env.DATABASE_URL, database: process.env.DB_NAME, supportBigNumbers: true, timezone: "Z" },
  migrations: {
    migrationSource: {
      getMigrations: async () => Object.keys(migrations),
      getMigrationName: (name) => name,
      getMigration: async (name) => migrations[name],
    },
  },
});

await knex.migrate.up();
assert.deepEqual(await knex("chats").insert({ title: "First" }), [1]);
await knex("message").insert({ chat_id: 1, text: "old" });
await knex.migrate.latest();

const sample = {
  flag: 1, tiny: -128, small: -32768, medium: -8388608, int: -2147483648, big: "9223372036854775807",
  float: 1.5, double: 0.1, decimal: "-1234567890123456.7891", string: text, text, binary: bytes,
  role: "assistant", json, uuid: "123e4567-e89b-12d3-a456-426614174000", date: new Date("2024-02-29"),
  time: "12:34:56", datetime: moment, timestamp: moment,
};
await knex("samples").insert({ ...sample, json: JSON.stringify(json) });
assert.deepEqual(await knex("samples").whereJsonPath("json", "$.n", ">", 1), [sample]);

await knex.transaction(async (outer) => {
  await outer("messages").insert({ chat_id: 1, body: "kept", reply_to: 1 });
  await assert.rejects(outer.transaction(async (inner) => {
    await inner("messages").insert({ chat_id: 1, body: "undone" });
    await inner("messages").insert({ chat_id: 99, body: "orphan" });
  }), { code: "ER_NO_REFERENCED_ROW_2" });
  await outer("messages").where({ id: 2 }).increment("tokens", 3);
});
await knex("messages").insert({ id: 2, chat_id: 1, body: "merged" }).onConflict("id").merge(["body"]);
await knex("messages").where({ body: "OLD" }).delete();
assert.deepEqual(
  await knex("messages").join("chats", "chats.id", "chat_id").whereILike("title", "%fir%")
    .select("title", "body", "tokens", "reply_to"),
  [{ title: "First", body: "merged", tokens: 3, reply_to: null }]);

assert.ok(await knex.schema.hasColumn("messages", "tokens"));
const columns = await knex("messages").columnInfo();
assert.deepEqual(columns.tokens, { type: "int", nullable: false, defaultValue: "0", maxLength: null });
assert.deepEqual(columns.body, { type: "text", nullable: true, defaultValue: null, maxLength: 65535 });

await knex.migrate.rollback(undefined, true);
assert.equal(await knex.schema.hasTable("chats"), false);
await knex.destroy();
