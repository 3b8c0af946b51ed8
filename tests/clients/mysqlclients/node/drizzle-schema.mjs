// The schema of drizzle.mjs. SCHEMA_VERSION selects an earlier version, for drizzle-kit.
import * as d from "drizzle-orm/mysql-core";

const version = Number(process.env.SCHEMA_VERSION ?? 2);

export const chats = d.mysqlTable("chats", {
  id: d.int().autoincrement().primaryKey(),
  title: d.varchar({ length: version < 2 ? 100 : 200 }).notNull().unique(),
  updatedAt: d.timestamp().notNull().defaultNow().onUpdateNow(),
});

export const messages = d.mysqlTable("messages", {
  id: d.serial().primaryKey(),
  chatId: d.int().notNull().references(() => chats.id, { onDelete: "cascade" }),
  body: d.text().notNull(),
  ...(version >= 2 && {
    tokens: d.int().notNull().default(0),
    replyTo: d.bigint({ mode: "number", unsigned: true }).references(() => messages.id, { onDelete: "set null" }),
  }),
}, (t) => [d.index("messages_by_chat").on(t.chatId, t.id)]);

const samplesTable = d.mysqlTable("samples", {
  flag: d.boolean(),
  tiny: d.tinyint(),
  small: d.smallint(),
  medium: d.mediumint(),
  int: d.int(),
  big: d.bigint({ mode: "number" }),
  float: d.float(),
  double: d.double(),
  decimal: d.decimal({ precision: 20, scale: 4 }),
  char: d.char({ length: 3 }),
  varchar: d.varchar({ length: 100 }),
  text: d.longtext(),
  binary: d.binary({ length: 4 }),
  varbinary: d.varbinary({ length: 100 }),
  role: d.mysqlEnum(["user", "assistant"]),
  json: d.json(),
  year: d.year(),
  date: d.date({ mode: "string" }),
  time: d.time({ fsp: 6 }),
  datetime: d.datetime({ fsp: 3 }),
  timestamp: d.timestamp({ fsp: 3 }),
});

export const samples = version >= 2 ? samplesTable : undefined;
