import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { block, Consumer } from "./consumer.mjs";
import { Server, tokenOf } from "./server.mjs";

/** A column of each type, with a value for it as TypeScript. */
const columns = {
  BOOLEAN: ["BOOLEAN", "true"],
  TINYINT: ["TINYINT", "-1"],
  SMALLINT: ["SMALLINT", "-2"],
  INT: ["INT", "-3"],
  BIGINT: ["BIGINT", "-9007199254740993n"],
  "TINYINT UNSIGNED": ["TINYINT UNSIGNED", "1"],
  "SMALLINT UNSIGNED": ["SMALLINT UNSIGNED", "2"],
  "INT UNSIGNED": ["INT UNSIGNED", "3"],
  "BIGINT UNSIGNED": ["BIGINT UNSIGNED", "18446744073709551615n"],
  FLOAT: ["REAL", "0.5"],
  DOUBLE: ["DOUBLE", "1e-9"],
  DECIMAL: ["NUMERIC(10, 2)", '"12.30"'],
  TEXT: ["VARCHAR(20) COMMENT 'x */ @deprecated'", '"grüße 😀"'],
  BYTES: ["BLOB", "new Uint8Array([104, 105])"],
  JSON: ["JSON", '{ a: [1, "b", null] }'],
  DATE: ["DATE", '"2026-01-02"'],
  TIME: ["TIME", '"-12:30:00"'],
  DATETIME: ["DATETIME", "new Date(0)"],
  TIMESTAMP: ["TIMESTAMP", "new Date(1)"],
  UUID: ["UUID", '"123e4567-e89b-12d3-a456-426614174000"'],
  ENUM: [`ENUM('it''s', 'a\\\\b', '*/ "', 'two\nlines')`, '"it\'s"'],
  EMBEDDING: ["EMBEDDING(2)", "[0.5, 1]"],
};

const program = (url, token) => `import { createClient, type Param } from "@kalamdb/client";
import type { Everything, NewEverything } from "./app.js";

const db = createClient({ url: "${url}", auth: { token: "${token}" }, namespace: "app" });
async function insert(row: NewEverything): Promise<void> {
  const names = Object.keys(row);
  await db.query(\`INSERT INTO everything (\${names}) VALUES (\${names.map(() => "?")})\`, Object.values<Param>({ ...row }));
}
await insert({ id: 1, needed: "x"${Object.values(columns).map(([, value], i) => `, c${i}: ${value}`).join("")} });
await insert({ needed: "it''s" });
const { rows } = await db.query<Everything>("SELECT * FROM everything ORDER BY id");
const lengths: number[] = rows.map((row) => row.needed.length + row.id.length);
const live = await new Promise<Everything[]>((done) => {
  const stop = db.live<Everything>("SELECT * FROM everything", (all) => {
    stop();
    done(all);
  });
});
console.log(JSON.stringify([...rows, ...live]), lengths.length);
`;

test("kalam schema ts writes types that fit the values of every column type", async (t) => {
  const server = await Server.start(t);
  const types = await server.rows("SELECT sql_name FROM system.data_types");
  assert.deepEqual(Object.keys(columns).sort(), types.map((r) => r.sql_name).sort());
  await server.sql("CREATE NAMESPACE app");
  await server.sql("CREATE USER TABLE app.everything (id BIGINT AUTO_INCREMENT PRIMARY KEY, needed TEXT NOT NULL, " +
    `at TIMESTAMP NOT NULL DEFAULT NOW()${Object.values(columns).map(([type], i) => `, c${i} ${type}`).join("")})`);
  const consumer = Consumer.linked(t);
  await consumer.kalam(server, "kalam schema ts --namespace app --out app.ts");

  consumer.write("program.ts", program(server.url, tokenOf("alice")));
  consumer.write("program.js", await consumer.bundle("program.ts"));
  const out = await consumer.run(process.execPath, "program.js");
  const rows = out.slice(0, out.lastIndexOf(" "));
  assert.equal(JSON.parse(rows).length, 4);

  // What came is of the types that were written, and not of others.
  consumer.write("values.ts", `import { useLive } from "@kalamdb/client/react";
import type { Everything, NewEverything } from "./app.js";
export const rows: Everything[] = ${rows};
export const ids = (): string[] => useLive<Everything>("SELECT * FROM app.everything").rows.map((row) => row.id);
// @ts-expect-error: BIGINT is a string
export const id: number = rows[0]!.id;
// @ts-expect-error: a column that may be NULL
export const text: string = rows[0]!.c12;
// @ts-expect-error: no such label
export const label: Everything["c20"] = "its";
// @ts-expect-error: a column without a default is missing
export const row: NewEverything = { id: 1 };
`);
  await consumer.check("bundler", "program.ts", "values.ts");
});

/** Returns a folder that has the package, Kysely and React. */
function withKysely(t) {
  const consumer = Consumer.linked(t);
  for (const name of ["kysely", "react", "@types"]) {
    symlinkSync(join(import.meta.dirname, "../node_modules", name), join(consumer.dir, "node_modules", name));
  }
  return consumer;
}

async function runTypeScript(consumer, file) {
  consumer.write("bundle.js", await consumer.bundle(file));
  return consumer.run(process.execPath, "bundle.js");
}

const all = Object.values(columns);
const list = (f) => all.map(([type, value], i) => f(i, value, type)).join(", ");

const kyselySchema = `CREATE NAMESPACE app; USE app;
  CREATE TABLE everything (id BIGINT AUTO_INCREMENT PRIMARY KEY, ${list((i, _, type) => `c${i} ${type}`)});
  CREATE TABLE notes (id INT AUTO_INCREMENT PRIMARY KEY, text TEXT NOT NULL, "shownAt" TIMESTAMP NOT NULL DEFAULT NOW(), who TEXT,
    size INT AS (LENGTH(text)), secret INT INVISIBLE) WITH (AUTHOR = 'who');
  CREATE TABLE \`database\` (id INT PRIMARY KEY) WITH (OWNERS = 'users');
  CREATE VIEW seen AS SELECT * FROM everything;
  CREATE PROCEDURE echo(${list((i, _, type) => `p${i} ${type.replace(/ COMMENT.*/, "")}`)}) DO (SELECT ${list((i) => `p${i}`)});
  CREATE PROCEDURE note(words TEXT, extra BIGINT) DO (
    STEP made INSERT INTO notes (text) VALUES (words) RETURNING id;
    SELECT STEP.made.id AS made, text, COALESCE(extra, 0) AS more FROM notes WHERE id = STEP.made.id);
  CREATE PROCEDURE clear() DO (DELETE FROM notes);
  CREATE PROCEDURE broken() DO (SELECT x FROM missing);
  ${["echo", "note", "clear"].map((name) => `GRANT EXECUTE ON PROCEDURE ${name} TO user`).join(";")}`;

const queries = (url, token) => `import { createClient, procedures } from "@kalamdb/client";
import { json, KalamDialect } from "@kalamdb/client/kysely";
import { Kysely } from "kysely";
import type { Database_, Procedures } from "./app.js";

export const db = createClient({ url: "${url}", auth: { token: "${token}" }, namespace: "app" });
export const q = new Kysely<Database_>({ dialect: new KalamDialect(db) });
export const call = procedures<Procedures>(db);
await db.transaction([
  q.insertInto("everything").values({ ${list((i, value) => `c${i}: ${value}`)} }),
  q.insertInto("everything").values({ c14: json("1") }),
]);
export const results = {
  table: await q.selectFrom("everything").selectAll().execute(),
  view: await q.selectFrom("app.seen").selectAll().execute(),
  positions: await call("app.echo", [${list((_, value) => value)}]).execute(),
  names: (await db.query(call("app.echo", { ${list((i, value) => `p${i}: ${value}`)} }))).rows,
  nulls: await call("app.echo", [${list(() => "null")}]).execute(),
  steps: [...await call("app.note", ["a", 1n]).execute(), ...await call("app.note", ["b", null]).execute()],
  notes: (await q.selectFrom("notes").selectAll().execute()).map(({ secret, ...rest }) => ({ ...rest, secret: secret ?? null })),
  none: await call("app.clear").execute(),
};
console.log(JSON.stringify(results));
`;

/** Each of these is a compile error. */
const mistakes = [
  'q.selectFrom("missing")',
  'q.selectFrom("notes").select("txet")',
  'q.selectFrom("notes").select("_owner")',
  'q.selectFrom("app/groups.database")',
  'q.selectFrom("notes").where("id", "=", "1")',
  'q.selectFrom("everything").where("c20", "=", "its")',
  'q.insertInto("notes").values({})',
  'q.insertInto("notes").values({ text: null })',
  'q.insertInto("notes").values({ text: "a", who: "bob" })',
  'q.insertInto("notes").values({ text: "a", size: 1 })',
  'q.insertInto("everything").values({ c14: "1" })',
  'q.insertInto("seen").values({ c3: 1 })',
  'q.updateTable("seen").set({ c3: 1 })',
  'q.updateTable("notes").set({ who: "bob" })',
  'q.updateTable("notes").set({ text: 1 })',
  "results.table[0]!.id satisfies number",
  "results.view[0]!.c3 satisfies number",
  '(await q.selectFrom("notes").selectAll().execute())[0]!.secret satisfies number | null',
  "(await db.query(texts)).rows[0]!.who",
  '(await db.query(q.deleteFrom("notes"))).rows[0]!.numDeletedRows',
  "db.query(texts, [1])",
  "db.live(texts, (rows) => rows[0]!.who)",
  "db.live(texts, () => {}, { params: [1] })",
  'db.subscribe(texts, (e) => e.type === "snapshot" && e.rows[0]!.who)',
  '(await db.transaction([texts, call("app.note", ["a", 1])]))[1].rows[0]!.id',
  "useLive(texts).rows[0]!.who",
  "useList(texts).rows[0]!.who",
  "offline.list(texts, (rows) => rows[0]!.who)",
  'useLive(call("app.note", ["a", 1])).rows[0]!.who',
  'db.live(call("app.note", ["a", 1]), (rows) => rows[0]!.who)',
  'call("app.missing")',
  'call("app.note")',
  'call("app.note", ["a"])',
  'call("app.note", [1, 1])',
  'call("app.note", { words: "a" })',
  'call("app.note", { words: "a", extra: 1, other: 1 })',
  'call("app.clear", [1])',
  "results.steps[0]!.made satisfies string | null",
  '(await call("app.broken").execute())[0]!.x',
];

test("kalam schema ts writes types for Kysely and procedures that fit the values, and refuse mistakes", async (t) => {
  const server = await Server.start(t);
  await server.sql(kyselySchema);
  const consumer = withKysely(t);
  await consumer.kalam(server, "kalam schema ts --namespace app --out app.ts; kalam schema ts --out all.ts");
  consumer.write("queries.ts", queries(server.url, tokenOf("alice")));
  const results = await runTypeScript(consumer, "queries.ts");
  assert.deepEqual(Object.values(JSON.parse(results)).map((rows) => rows.length), [2, 2, 1, 1, 1, 2, 2, 0]);

  consumer.write("checks.ts", `import type { OfflineClient } from "@kalamdb/client/offline";
import { useList, useLive, useMutation } from "@kalamdb/client/react";
import type { Kysely } from "kysely";
import type { Database, Everything } from "./app.js";
import type * as all from "./all.js";
import { call, db, q, results } from "./queries.js";
export const returned: typeof results = ${results};
export const table: Database = { id: 1 }; // a table keeps its name
results.table satisfies Everything[];
results.view satisfies Everything[];
results.steps[0]!.text satisfies string;
results.positions[0]!.p3 satisfies number | null;
declare const big: Kysely<all.Database<bigint>>;
(await big.selectFrom("app/groups.everything").select(["_owner", "id"]).execute()) satisfies { _owner: string; id: bigint }[];
const texts = q.selectFrom("notes").select(["id", "text"]);
db.live(texts, (rows) => rows[0]!.text.length);
declare const offline: OfflineClient;
offline.list(texts, (rows) => rows[0]!.text.length);
offline.mutate(q.insertInto("notes").values({ text: "a" }));
offline.mutate(call("app.note", ["a", 1]));
useLive(texts).rows[0]!.text satisfies string;
useLive(call("app.note", { words: "a", extra: 1 })).rows[0]!.text satisfies string;
db.live(call("app.note", ["a", 1]), (rows) => rows[0]!.text.length);
useList(texts).rows[0]!.text satisfies string;
useMutation((words: string) => call("app.note", { words, extra: 1 }));
db.subscribe(texts, (e) => e.type === "snapshot" && e.rows[0]!.text.length);
(await db.transaction([texts, { sql: "SELECT 1" }]))[0].rows[0]!.text satisfies string;
${mistakes.map((code) => `// @ts-expect-error\n${code};`).join("\n")}
`);
  await consumer.check("bundler", "--skipLibCheck", "--noUnusedLocals", "--noUnusedParameters", "checks.ts");
});

test("the examples of the page about typed queries compile and run", async (t) => {
  const server = await Server.start(t);
  const consumer = withKysely(t);
  const page = (name) => block(name, "../../docs/clients/typed-queries.md").replaceAll("http://localhost:8080", server.url);
  await consumer.kalam(server, block("table") + page("procedure") + page("types"));
  const files = ["db.ts", "queries.ts", "live.ts", "groups.ts", "calls.ts"];
  for (const name of files) consumer.write(name, page(name));
  consumer.write("all.ts", ["queries", "groups", "calls", "live"].map((name) => `await import("./${name}.js");`).join("\n"));
  await server.sql("CREATE GROUP 'room-42'; ALTER GROUP 'room-42' ADD MEMBER 'alice'");
  const out = await runTypeScript(consumer, "all.ts");
  for (const text of [/content: 'hello'/, /_owner: 'room-42'/, /said \d+/, /live: .*final/]) assert.match(out, text);
  await consumer.check("bundler", "--skipLibCheck", ...files);
});
