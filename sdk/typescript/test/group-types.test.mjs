import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Consumer } from "./consumer.mjs";
import { Server, tokenOf } from "./server.mjs";

const schema = `CREATE NAMESPACE app; USE app;
  CREATE TABLE cards (id INT PRIMARY KEY, who TEXT, photo FILE) WITH (OWNERS = 'groups', AUTHOR = 'who');
  CREATE TABLE profiles (id INT PRIMARY KEY, name TEXT NOT NULL) WITH (OWNERS = 'users', READERS = 'users');
  CREATE TABLE notes (id INT PRIMARY KEY);
  CREATE USER 'ana' WITH PASSWORD 'wonderland' ROLE user; CREATE USER 'ben' WITH PASSWORD 'wonderland' ROLE user;
  EXECUTE AS USER 'ben' (INSERT INTO profiles VALUES (1, 'Ben'));
  CREATE GROUP 'g'; ALTER GROUP 'g' ADD MEMBER 'ana'`;

const program = (url) => `import { createClient } from "@kalamdb/client";
import { file, fileUrl, queryBuilder } from "@kalamdb/client/kysely";
import type { Schema } from "./app.js";

export const db = createClient({ url: "${url}", auth: { token: "${tokenOf("ana")}" }, namespace: "app" });
export const q = queryBuilder<Schema>(db);
export const g = q.group("g");
await q.insertInto("profiles").values({ id: 1, name: "Ana" }).execute();
await db.query(g.insertInto("cards").values({ id: 1, photo: file("p") }), { files: { p: new Blob(["pixels"]) } });
export const named = g.selectFrom("cards as c").leftJoin("app/members.profiles as p", "p._owner", "c.who").select(["c.id", "p.name"]);
export const results = {
  live: await new Promise<{ name: string | null }[]>((done) => db.live(named, (rows) => done(rows.map(({ name }) => ({ name }))))),
  members: await g.selectFrom("app/members.profiles").selectAll().execute(),
  all: await q.selectFrom("app/all.profiles").selectAll().orderBy("name").execute(),
  own: await g.selectFrom("app/user.profiles").select("app/user.profiles.name").execute(),
  cards: await q.selectFrom("app/groups.cards").selectAll().execute(),
  groups: await q.selectFrom("system.groups").selectAll().execute(),
  roles: await q.selectFrom("system.group_members").selectAll().execute(),
  files: await g.selectFrom("user_files").selectAll().execute(),
  links: await g.selectFrom("cards").select((e) => [fileUrl(e.ref("photo")).as("a"), fileUrl(e.ref("photo"), 600).as("b")]).execute(),
};
db.close();
console.log(JSON.stringify(results));
`;

/** Each of these is a compile error. */
const mistakes = [
  'q.selectFrom("cards")',
  'q.insertInto("app.cards")',
  'q.selectFrom("notes").innerJoin("cards", "cards.id", "notes.id")',
  'q.selectFrom("app/members.profiles")',
  "q.group(undefined)",
  'g.selectFrom("profiles")',
  'g.selectFrom("app/members.notes")',
  'g.updateTable("app/members.profiles").set({ name: "x" })',
  'g.insertInto("cards").values({ id: file("p") })',
  'q.selectFrom("groups")',
  'q.selectFrom("system.group_members").where("role", "=", "owner")',
  "results.links[0]!.a satisfies string",
  "useQuery(named).rows[0]!.who",
  "useQuery(named).rows[0]!._pending",
];

test("generated types cover members, groups, files and pending rows, and refuse a forgotten group", async (t) => {
  const server = await Server.start(t);
  await server.sql(schema);
  const consumer = Consumer.linked(t);
  symlinkSync(join(import.meta.dirname, "../node_modules/kysely"), join(consumer.dir, "node_modules/kysely"));
  await consumer.kalam(server, "kalam schema ts --namespace app --out app.ts");
  consumer.write("program.ts", program(server.url));
  consumer.write("program.js", await consumer.bundle("program.ts"));
  const printed = await consumer.run(process.execPath, "program.js");
  const { live, members, all, own, cards, groups, roles, files, links } = JSON.parse(printed);
  assert.deepEqual([live, members, own, all].map((rows) => rows.map(({ name }) => name).join()), ["Ana", "Ana", "Ana", "Ana,Ben"]);
  assert.deepEqual([cards[0]._owner, groups[0].id, roles[0].role, files[0].id], ["g", "g", "writer", cards[0].photo]);
  for (const path of Object.values(links[0])) assert.equal(await (await fetch(server.url + path)).text(), "pixels");
  await consumer.kalam(server, "kalam schema ts --namespace app --out later.ts");
  const database = (name) => consumer.read(name).split("interface Database")[1];
  assert.equal(database("app.ts"), database("later.ts"), "the types of user_files before and after the first upload");

  consumer.write("checks.ts", `import type { Role, RowOf, TypedQuery } from "@kalamdb/client";
import { file } from "@kalamdb/client/kysely";
import type { OfflineClient } from "@kalamdb/client/offline";
import { useList, useLive, useQuery, type LiveResult } from "@kalamdb/client/react";
import type { Kysely } from "kysely";
import type { Database } from "./app.js";
import { g, named, q, results } from "./program.js";
declare const offline: OfflineClient, plain: Kysely<Database>;
export const returned: typeof results = ${printed};
export const rows: [RowOf<typeof named>, RowOf<() => typeof named>] = [{ id: 1, name: null }, { id: 1, name: "" }];
results.roles[0]!.role satisfies Role;
[q.selectFrom("notes"), g.selectFrom("notes")];
[useLive(named).rows[0]!._pending, useList(named).rows[0]!._pending] satisfies (boolean | undefined)[];
offline.live(named, (rows) => rows[0]!._pending);
offline.list(named, (rows) => rows[0]!._pending);
(await offline.mutateLatest("k", 1, g.deleteFrom("cards").returning("id"))).rows[0]!.id satisfies number;
useQuery(named, { skip: true }).rows[0]!.id satisfies number;
// Code for release 0.4 still compiles.
useLive(plain.selectFrom("cards").selectAll(), { group: "g" });
export const wrapped = <T>(query: TypedQuery<T>): LiveResult<T> => useLive(query);
export const listen = <T>(query: TypedQuery<T>, onRows: (rows: T[]) => void) => offline.live(query, onRows);
useLive(named).rows.concat(await named.execute());
export const cells = (row: RowOf<typeof named>) => useLive(named).rows.includes(row);
${mistakes.map((code) => `// @ts-expect-error\n${code};`).join("\n")}
`);
  await consumer.check("bundler", "--skipLibCheck", "checks.ts");
});
