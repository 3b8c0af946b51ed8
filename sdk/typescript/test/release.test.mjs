// Pages, stored rows and queued writes during an app's next release.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { transformSync } from "esbuild";
import { RowType } from "../dist/offline/app-schema.js";
import { appServer, Device, watch, writesOf } from "./device.mjs";
import { binaries, until } from "./server.mjs";

/** Returns the constant that a page built now would have. */
async function generate(server) {
  const text = execFileSync(join(binaries, "kalam"), ["schema", "ts", "--url", server.url, "--namespace", "app"],
    { env: { HOME: server.dir, KALAM_PASSWORD: server.password }, encoding: "utf8" });
  return (await import(`data:text/javascript,${encodeURIComponent(transformSync(text, { loader: "ts" }).code)}`)).schema;
}

/** Queues a write that a later page will send. */
function queue(db, ...args) {
  const write = db.mutate(...args);
  write.catch(() => undefined); // it rejects when this page is closed
  return write.stored;
}

function changesOf(db) {
  const changes = { history: [] };
  db.onSchemaChanges((names) => changes.history.push(names.join()));
  changes.are = (want) => until(() => changes.history.at(-1) === want, `the changes are "${want}"`);
  /** Resolves when a check that began after this call has ended. */
  changes.checked = async () => {
    await until(() => !db.schemaWatch.checking, "no check runs");
    const { checkedAt } = db.schemaWatch;
    db.schemaWatch.hint();
    await until(() => db.schemaWatch.checkedAt !== checkedAt, "a check");
  };
  return changes;
}

const reset = `DROP VIEW IF EXISTS app.v; DROP TABLE IF EXISTS app.m; DROP TABLE IF EXISTS app.other;
  CREATE TABLE app.m (id INT PRIMARY KEY, text TEXT, n INT, kind ENUM('a', 'b') NOT NULL DEFAULT 'a');
  CREATE TABLE app.other (id INT PRIMARY KEY, note TEXT); CREATE VIEW app.v AS SELECT id, text FROM app.m`;

test("a returning visitor's new page", async (t) => {
  const server = await appServer(t, reset);
  const addTags = "ALTER TABLE app.m ADD COLUMN tags TEXT NOT NULL DEFAULT 'x'";
  const newView = "CREATE OR REPLACE VIEW app.v AS SELECT id, text, kind FROM app.m";

  /** Stores a query's rows with the old page, and releases a change. */
  async function visit(t, sql, change, method) {
    await server.sql(reset);
    await server.sql("INSERT INTO app.m (id, text, n) VALUES (1, 'one', 1), (2, 'two', NULL); INSERT INTO app.other VALUES (1, 'x'), (2, 'y')", "ana");
    const device = new Device(t, server);
    const old = await device.login("ana", { schema: await generate(server) });
    await watch(old, sql, {}, method).shows("one,two");
    await Promise.all([device.stores("cursor"), device.stores("CREATE USER TABLE")]);
    device.setOnline(false);
    await queue(old, "INSERT INTO m (id, text, n) VALUES (3, 'unsent', 3)");
    old.close();
    await server.sql(change);
    return device;
  }

  // If the server's rows come before the table's new definition, an unsent row has a placeholder for the default.
  const hasTags = (row) => row.tags === "x" || (row._pending && row.tags === "");
  for (const [name, sql, change, fits, method] of [
    ["an added column", "SELECT * FROM m", addTags, hasTags],
    ["an added column, in a list", "SELECT * FROM m", addTags, hasTags, "list"],
    ["a renamed column", "SELECT * FROM m", "ALTER TABLE app.m RENAME COLUMN kind TO sort", (row) => row.sort === "a"],
    ["a new type", "SELECT id, text, n AS count FROM m", "ALTER TABLE app.m MODIFY n BIGINT", (row) => typeof row.count !== "number"],
    ["NOT NULL", "SELECT id, text, n FROM m", "UPDATE app.*.m SET n = 0; ALTER TABLE app.m MODIFY n INT NOT NULL", (row) => row.n !== null],
    ["a view's new column", "SELECT * FROM v", newView, (row) => row.kind === "a"],
    ["a joined table's new column", "SELECT m.text, o.* FROM m JOIN other AS o ON o.id = m.id",
      "ALTER TABLE app.other ADD COLUMN tags TEXT DEFAULT 'x'", (row) => row.tags === "x"],
  ]) {
    await t.test(`shows no stored row from before ${name}`, async (t) => {
      const device = await visit(t, sql, change, method);
      const db = device.client({ schema: await generate(server) });
      const view = watch(db, sql, {}, method);
      await watch(db, "SELECT id, text FROM m WHERE id > 2").shows("unsent?"); // the device has answered what it can
      assert.deepEqual(view.history.flat().filter((row) => !fits(row)), []);
      device.setOnline(true);
      await view.shows(sql.includes("JOIN") ? "one,two" : "one,two,unsent");
      assert.deepEqual(view.history.flat().filter((row) => !fits(row)), []);
    });
  }

  await t.test("replaces an unsent row's placeholder when a new column's definition comes late", async (t) => {
    const device = await visit(t, "SELECT * FROM m", addTags);
    let release;
    const released = new Promise((resolve) => (release = resolve));
    device.intercept = () => released;
    class WebSocket extends device.WebSocket {
      send(text) {
        if (text.includes("SHOW CREATE")) void released.then(() => super.send(text));
        else super.send(text);
      }
    }
    device.setOnline(true);
    const view = watch(device.client({ WebSocket, schema: await generate(server) }), "SELECT * FROM m");
    await view.shows("one,two,unsent?");
    assert.deepEqual(view.rows.map((row) => row.tags), ["x", "x", ""]);
    release();
    await until(() => view.rows.map((row) => row.tags).join() === "x,x,x", "the default");
  });

  await t.test("shows stored rows that still fit, with unsent writes", async (t) => {
    const device = await visit(t, "SELECT id, text, kind FROM m", addTags);
    await watch(device.client({ schema: await generate(server) }), "SELECT id, text, kind FROM m").shows("one,two,unsent?");
  });

  await t.test("does not resume from a view's old rows, even without the option schema", async (t) => {
    const device = await visit(t, "SELECT * FROM v", newView);
    device.setOnline(true);
    const view = watch(device.client(), "SELECT * FROM v");
    await view.shows("one,two,unsent");
    assert.deepEqual(view.rows.map((row) => row.kind), ["a", "a", "a"]);
  });
});

test("the type of a query's rows", () => {
  const schema = { tables: { "app.m": { id: "INT NOT NULL", e: "ENUM('a') NOT NULL" }, "app.o": { k: "BIGINT NOT NULL" } }, procedures: {} };
  const fits = (sql, row) => {
    const type = new RowType(schema, sql, "app");
    return type.fitsColumns(Object.keys(row).map((name) => ({ name, data_type: { e: "Enum", k: "BigInt" }[name] ?? "Int" }))) && type.fitsRow(row);
  };
  for (const [sql, good, bad] of [
    ['select * from "app".groups."m"', { id: 1, e: "a" }, { id: 1 }],
    ["SELECT e FROM m", { e: "a" }, { e: "gone" }],
    ["SELECT DISTINCT x.* FROM m x, o", { id: 1, e: "a" }, { id: null, e: "a" }],
    ["SELECT * FROM m LEFT JOIN o ON k = id", { id: 1, e: "a", k: null }, { id: 1, e: "a" }],
    ["SELECT * FROM (SELECT * FROM o) AS d", { k: "1" }, {}],
    ["WITH c AS (SELECT * FROM o) SELECT COUNT(*), c.* FROM c", { k: "1" }, {}],
    ["SELECT * FROM o UNION SELECT NULL", { k: null }, {}],
    ["SELECT id * 2 AS k, id FROM m", { k: null, id: 1 }, { k: null, id: null }],
  ]) assert.deepEqual([fits(sql, good), fits(sql, bad)], [true, false], sql);
  const tables = ["unlisted", "user_files", "system.groups"];
  assert.deepEqual(tables.map((table) => fits(`SELECT * FROM ${table}`, { id: 1 })), [false, true, true]);
});

test("a page learns of changes to its schema", async (t) => {
  const server = await appServer(t, `${reset};
    CREATE TABLE app.types (a BIGINT UNSIGNED, "B" DECIMAL(5, 2), c ENUM('x, y', 'Z'), d SET('A', 'b'), e FILE, f JSON, g EMBEDDING(3),
      h DATETIME(3), i YEAR, j BLOB, k BOOLEAN, l INT INVISIBLE, m BIT(3), n VARCHAR(9), o UUID, p FLOAT UNSIGNED);
    CREATE VIEW app.all_types AS SELECT *, a + 1 AS sum, CONCAT(n, 'x') AS longer FROM app.types;
    CREATE SHARED TABLE app.secrets (id INT PRIMARY KEY); CREATE VIEW app.leak AS SELECT id FROM app.secrets;
    CREATE VIEW app.indirect AS SELECT id FROM app.leak; CREATE PROCEDURE app.internal() DO (SELECT 1);
    CREATE PROCEDURE app.p(a INT) DO (SELECT a); GRANT EXECUTE ON PROCEDURE app.p TO user`);
  const schema = await generate(server);
  assert.deepEqual(Object.keys({ ...schema.tables, ...schema.procedures }).join(), "app.all_types,app.m,app.other,app.types,app.v,app.p");
  const start = async (options) => {
    const device = new Device(t, server);
    const db = await device.login("ana", options);
    await watch(db, "SELECT * FROM m").shows("");
    const changes = changesOf(db);
    await changes.checked();
    return { device, db, changes };
  };
  const [open, untyped, away] = await Promise.all([start({ schema }), start(), start({ schema })]);

  await t.test("but not of a lock, an index, a new or hidden table, or a restart", async () => {
    await server.sql(`ALTER NAMESPACE app SET (kalam_locked = 'm'); CREATE INDEX by_n ON app.m (n); CREATE TABLE app.later (id INT PRIMARY KEY);
      ALTER TABLE app.secrets ADD COLUMN more INT; ALTER NAMESPACE app SET (kalam_locked = '')`);
    await server.crash();
    await Promise.all([open, untyped].map(({ changes }) => changes.checked()));
    assert.deepEqual([open.changes.history, untyped.changes.history], [[""], [""]]);
  });

  await t.test("while it is open, when it reconnects, and when it starts from a cache", async () => {
    away.device.setOnline(false);
    await server.sql("ALTER TABLE app.m ADD COLUMN tags TEXT");
    await Promise.all([open.changes.are("app.m"), untyped.changes.are("app.m")]);
    away.device.setOnline(true);
    await Promise.all([away.changes.are("app.m"), changesOf(away.device.client({ schema })).are("app.m")]);
    assert.deepEqual((await start({ schema: await generate(server) })).changes.history, [""]);
  });

  await t.test("and of their reversal, and of views and procedures", async () => {
    await server.sql("ALTER TABLE app.m DROP COLUMN tags");
    await open.changes.are("");
    const db = await new Device(t, server).login("ana", { schema });
    const changes = changesOf(db);
    await changes.checked();
    await server.sql("DROP VIEW app.v; CREATE OR REPLACE PROCEDURE app.p(a INT, b INT) DO (SELECT a + b)");
    await assert.rejects(db.call("app.p", [1]));
    await changes.are("app.v,app.p");
  });
});

test("queued writes during a migration", async (t) => {
  const server = await appServer(t, "CREATE TABLE app.m (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT); CREATE TABLE app.free (text TEXT)");
  const texts = async (table) => (await server.rows(`SELECT text FROM app.${table}`, "ana")).map(({ text }) => text).join();

  await t.test("outlast a lock, a reload and the client's timeout, and apply once and in order", async (t) => {
    const device = new Device(t, server);
    const options = { requestTimeoutMs: 300, retryForMs: 1, minBackoffMs: 20, maxBackoffMs: 200 };
    (await device.login("ana")).close();
    const first = device.client(options);
    await server.sql("ALTER NAMESPACE app SET (kalam_locked = 'm')");
    const attempts = [];
    device.intercept = ({ body }) => void (body.includes("'1'") && attempts.push(Date.now()));
    await Promise.all([["free", 0], ["m", 1], ["free", 2], ["m", 3]].map(([table, n]) => queue(first, `INSERT INTO ${table} (text) VALUES ('${n}')`)));
    await until(() => attempts.length >= 20, "many attempts");
    assert.ok(attempts[19] - attempts[14] >= 2 * 90, "the pauses have grown");
    first.close();
    const writes = writesOf(device.client(options));
    await until(() => writes.pending.some(({ error }) => error), "a failed attempt after the reload");
    assert.deepEqual([await texts("free"), await texts("m")], ["0", ""]);
    await server.sql("ALTER NAMESPACE app SET (kalam_locked = '')");
    await until(() => writes.pending.length === 0, "an empty queue");
    assert.deepEqual([await texts("free"), await texts("m"), writes.refused, writes.unknown], ["0,2", "1,3", [], []]);
  });

  await t.test("of a bound row don't hold up the connection's pings", async (t) => {
    await server.sql("CREATE STREAM TABLE app.here (id INT PRIMARY KEY, text TEXT) WITH (TTL = '1m')");
    const db = await new Device(t, server).login("ana", { pingIntervalMs: 2500 });
    const view = watch(db, "SELECT * FROM here");
    const [waits, losses] = [[], []];
    const bind = (id) => db.bindRow("here", { id, text: "old" }, { onWait: ({ code }) => waits.push(`${id} ${code}`) });
    const row = bind(1);
    await view.shows("old");
    db.onConnection((connected, error) => connected || losses.push(error));
    await server.sql("ALTER NAMESPACE app SET (kalam_locked = 'here')");
    row.set({ text: "new" });
    bind(2);
    await until(() => losses.length > 0 || [1, 2].every((id) => waits.includes(`${id} TRANSACTION_CONFLICT`)), "two refusals");
    await server.sql("ALTER NAMESPACE app SET (kalam_locked = '')");
    assert.deepEqual(losses, []);
    await view.shows("new,old");
  });

  await t.test("keep their content for the new page if the new schema refuses them", async (t) => {
    const device = new Device(t, server);
    const old = await device.login("ana", { schema: await generate(server) });
    device.setOnline(false);
    await queue(old, "INSERT INTO m (text) VALUES (?)", ["a long letter"]);
    await queue(old, "INSERT INTO free (text) VALUES ('4')");
    old.close();
    await server.sql("ALTER TABLE app.m RENAME COLUMN text TO body");
    device.setOnline(true);
    const schema = await generate(server);
    for (let load = 0; load < 2; load++) {
      const db = device.client({ schema });
      const writes = writesOf(db);
      await until(() => writes.refused.length > 0 && writes.pending.length === 0, "a refused write");
      assert.deepEqual(writes.refused.map(({ error, statements }) => [error.code, statements[0].params]), [["COLUMN_NOT_FOUND", ["a long letter"]]]);
      db.close();
    }
    assert.equal(await texts("free"), "0,2,4");
  });
});
