// Open pages go on by themselves while kalam dev changes the schema.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { createClient } from "../dist/index.js";
import { createOfflineClient, keyValueStore } from "../dist/offline/index.js";
import { DevServer } from "./dev.mjs";
import { until } from "./server.mjs";

const first = `CREATE NAMESPACE app STRICT; USE app;
CREATE TABLE notes (id INT PRIMARY KEY, title TEXT, stars INT DEFAULT 3, spare INT) WITH (OWNERS = 'groups');
CREATE VIEW best AS SELECT id FROM notes WHERE id > 1;
-- more`;

async function open(t) {
  const dev = await DevServer.create(t);
  dev.write("schema.sql", first);
  dev.write("seed.sql", `CREATE USER 'ana' WITH PASSWORD 'wonderland' ROLE user;
    CREATE GROUP 'g'; ALTER GROUP 'g' ADD MEMBER 'ana' ROLE writer;
    INSERT INTO app."g".notes (id, title) VALUES (1, 'one'), (2, 'two'), (3, 'three');`);
  await dev.run();
  const disk = new Map();
  const store = keyValueStore({
    getItem: async (k) => disk.get(k) ?? null, setItem: async (k, v) => void disk.set(k, v),
    removeItem: async (k) => void disk.delete(k), getAllKeys: async () => [...disk.keys()],
  });
  const options = { url: dev.url, namespace: "app", group: "g" };
  const clients = [createClient(options), createOfflineClient({ ...options, store })];
  for (const db of clients) {
    t.after(() => db.close());
    await db.login("ana", "wonderland");
  }
  return { dev, clients, options };
}

/** Opens a live query, and returns a function that waits until it shows the server's result. */
function watch(db, sql) {
  let shown, failure;
  const plain = (rows) => rows?.map((row) => Object.entries(row).filter(([name]) => name[0] !== "_").sort()).map((row) => JSON.stringify(row)).sort();
  db.live(sql, (rows) => (shown = rows), { onError: (error) => (failure = error) });
  return async () => {
    const want = plain((await db.query(sql)).rows);
    await until(() => failure ?? isDeepStrictEqual(plain(shown), want), sql).catch(() => assert.deepEqual(plain(shown), want, sql));
    assert.ifError(failure);
  };
}

for (const restarts of [false, true]) {
  test(`live queries go on after ${restarts ? "several changes at once" : "each single change"}`, async (t) => {
    const { dev, clients } = await open(t);
    const views = clients.flatMap((db) => ["SELECT * FROM notes", "SELECT * FROM notes ORDER BY id LIMIT 2", "SELECT id FROM notes",
      "SELECT COUNT(*) AS n FROM notes", "SELECT * FROM best", "SELECT * FROM app.groups.notes",
      "SELECT a.* FROM notes a JOIN notes b ON a.id = b.id + 1"].map((sql) => watch(db, sql)));
    const allCurrent = () => Promise.all(views.map((isCurrent) => isCurrent()));
    await allCurrent();
    dev.write(".kalam/renames", "app.notes.title=heading\n");
    let schema = first, id = 10;
    const policy = "CREATE POLICY p ON notes FOR UPDATE CHECK (NEW.id <> 1);";
    for (const [name, from, to, confirmed] of [
      ["an added column", "spare INT", "spare INT, likes INT DEFAULT 7"],
      ["a dropped column", "spare INT,", "", "ALTER TABLE app.notes DROP COLUMN spare"],
      ["a renamed column", "title", "heading"],
      ["a rewrite", "DEFAULT 7", "DEFAULT 7, twice INT AS (id * 2) STORED"],
      ["another type", "stars INT", "stars BIGINT NOT NULL"],
      ["a conversion", "stars BIGINT NOT NULL DEFAULT 3", "stars DOUBLE", "ALTER TABLE app.notes MODIFY stars DOUBLE"],
      ["a revoked right", "-- more", "REVOKE DELETE ON notes FROM writer;\n-- more"],
      ["a new policy", "-- more", `${policy}\n-- more`],
      ["a changed policy", "id <> 1", "id <> 2"],
      ["a dropped policy", /CREATE POLICY.*/, ""],
      ["a changed view", "id > 1", "id > 2"],
    ]) {
      await t.test(name, async () => {
        if (confirmed) await dev.sql(confirmed); // without a terminal, kalam dev can't ask
        schema = schema.replace(from, to) + (restarts ? `\nCREATE TABLE t${id} (id INT PRIMARY KEY);` : "");
        await dev.save(schema);
        await dev.sql(`INSERT INTO app."g".notes (id) VALUES (${id++})`);
        await allCurrent();
      });
    }
  });
}

test("after --reset, a page is signed out, and then shows no old rows", async (t) => {
  const { dev, clients } = await open(t);
  await dev.sql(`INSERT INTO app."g".notes (id) VALUES (99)`);
  const signedIn = new Map();
  for (const db of clients) {
    db.onAuth((user) => signedIn.set(db, Boolean(user)));
    await watch(db, "SELECT * FROM notes")();
  }
  await dev.kill("SIGINT");
  await dev.run("--reset");
  for (const db of clients) {
    await until(() => signedIn.get(db) === false, "the page is signed out");
    await db.login("ana", "wonderland");
    await watch(db, "SELECT * FROM notes")();
  }
});
