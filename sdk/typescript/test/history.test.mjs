import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Kysely } from "kysely";
import { listChanges, undo } from "../dist/history.js";
import { createClient } from "../dist/index.js";
import { KalamDialect } from "../dist/kysely/index.js";
import { browse, noBrowser, pages } from "./browser.mjs";
import { appServer, Device, watch, writesOf } from "./device.mjs";
import { tokenOf, until } from "./server.mjs";

const big = "9007199254740993";

test("dry runs, labels and undo", async (t) => {
  let page, report;
  const origin = await pages(t, (path) => (path === "/" ? page : readFileSync(new URL("../dist/kalamdb.min.js", import.meta.url))),
    (_, body) => (report = body));
  const server = await appServer(t, `CREATE USER TABLE app.m (id BIGINT PRIMARY KEY, text TEXT, f FILE) WITH (HISTORY = '1d');
    CREATE PROCEDURE app.put(n BIGINT) SQL SECURITY INVOKER DO (INSERT INTO app.m (id, text) VALUES (n, 'p'));
    GRANT EXECUTE ON PROCEDURE app.put TO user`, { KALAMDB_AUTH_ALLOWED_ORIGINS: origin });
  const client = (user, options) => createClient({ url: server.url, namespace: "app", auth: { token: tokenOf(user) }, minBackoffMs: 1, ...options });
  const insert = (id) => `INSERT INTO app.m (id, text) VALUES (${id}, 'a')`;
  const ids = async (user) => (await server.rows("SELECT id FROM app.m ORDER BY id", user)).map(({ id }) => id).join();
  /** Makes a health check look like that of release 0.3. */
  const withoutFeatures = async (response) => Response.json({ ...await response.json(), features: undefined });

  await t.test("cover the calls for files", async () => {
    const db = client("filer");
    await db.files.put("a", "old");
    await db.files("app", { label: "a&b" }).put("a", "new");
    await db.files("app", { label: "gone" }).delete("a");
    for (const [label, content] of [["gone", "new"], ["a&b", "old"]]) {
      await undo(db, label);
      assert.equal(await (await db.files.get("a")).text(), content);
    }
    await assert.rejects(db.files("app", { label: "a" }).upload(new Blob(["x"]), { path: "b" }), { code: "UNSUPPORTED" });
  });

  await t.test("work with every kind of request", async () => {
    const db = client("u1", { bigint: "bigint" });
    const q = new Kysely({ dialect: new KalamDialect(db) });
    const requests = [
      (o) => db.query(insert(big), [], o),
      async (o) => (await db.exec(`SELECT 1; ${insert(2)}`, [], o)).at(-1),
      async (o) => (await db.transaction([{ sql: "SELECT 1" }, { sql: insert(3) }], o))[0],
      (o) => db.call("put", [4], o),
      (o) => db.call("put", { n: 5 }, o),
      (o) => db.query(q.insertInto("m").values({ id: 6 }), o),
    ];
    const previewed = [];
    for (const request of requests) previewed.push(...(await request({ dryRun: true })).changes);
    assert.deepEqual(previewed[0], { table_name: "app.m", operation: "INSERT", old_row: null, new_row: { id: big, text: "a", f: null } });
    assert.deepEqual(previewed.map(({ new_row }) => new_row.id), [big, "2", "3", "4", "5", "6"]);
    assert.deepEqual((await db.query("DELETE FROM m", [], { dryRun: true })).changes, []);
    const upload = (o) => db.query("INSERT INTO m VALUES (7, 'a', FILE('f'))", [], { files: { f: new Blob(["x"]) }, ...o });
    await assert.rejects(upload({ dryRun: true }), { code: "INVALID_PARAMETER" });
    assert.throws(() => new KalamDialect(db, { dryRun: true }), { code: "INVALID_PARAMETER" });
    assert.equal(await ids("u1"), "");

    const label = "it's 1";
    for (const request of [...requests, upload]) assert.equal("changes" in await request({ label }), false);
    const labelled = new Kysely({ dialect: new KalamDialect(db, { label }) });
    await labelled.insertInto("m").values({ id: 8 }).execute();
    await assert.rejects(db.transaction([q.deleteFrom("m"), labelled.deleteFrom("m")]), { code: "INVALID_PARAMETER" });
    await db.query("UPDATE m SET text = 'later' WHERE id = 2");
    assert.equal((await listChanges(db, { label })).length, 9); // eight rows and a file
    assert.deepEqual((await listChanges(db, { table: "m", limit: 1, offset: 1 })).map((c) => [c.new_row.id, c.label, c.author]), [["8", label, "u1"]]);

    await assert.rejects(undo(db, label), { code: "UNDO_CONFLICT" });
    assert.equal((await undo(db, label, { skipConflicts: true, dryRun: true })).changes.length, 8);
    const result = await undo(db, label, { skipConflicts: true });
    assert.deepEqual([result.undone, result.skipped, result.conflicts[0].reason], [8, 1, "was changed since"]);
    assert.equal(result.warnings.length, 1);
    assert.equal(await ids("u1"), "2");
    assert.equal((await undo(db, result.label)).undone, 8);
  });

  await t.test("are sent only to a server that announces them", async () => {
    let state, seen;
    const db = client("u2", {
      async fetch(url, init) {
        seen.push(init.method);
        if (init.method === "GET") return state.announces ? fetch(url, init) : withoutFeatures(await fetch(url, init));
        if (!state.restarts) return fetch(url, { ...init, body: JSON.stringify({ ...JSON.parse(init.body), dry_run: undefined }) });
        state = {};
        throw new TypeError("the server is being rolled back");
      },
    });
    for (const [given, options, message, requests] of [
      [{}, { dryRun: true }, /does not announce dry_run/, "GET"],
      [{}, { label: "a" }, /does not announce label.*UPGRADE$/, "GET"],
      [{ announces: true, restarts: true }, { label: "a" }, /may have been applied/, "GET,POST,GET"],
      [{ announces: true, restarts: true }, { dryRun: true }, /does not announce/, "GET,POST,GET"],
      [{ announces: true }, { dryRun: true }, /may have been committed/, "GET,POST"],
      [{}, { dryRun: true }, /does not announce/, "GET"],
      [{}, { label: "a" }, /does not announce/, "GET"],
    ]) {
      [state, seen] = [given, []];
      await assert.rejects(db.query("DELETE FROM m", [], options), { code: requests === "GET,POST" ? "INTERNAL" : "UNSUPPORTED", message });
      assert.equal(seen.join(), requests);
    }
    seen = [];
    await db.query("DELETE FROM m");
    assert.deepEqual(seen, ["POST"]);
  });

  await t.test("work in a page of another origin", { skip: noBrowser }, async (t) => {
    page = `<script src=/kalamdb.js></script><script type=module>
      const preview = (options) => KalamDB.createClient({ url: "${server.url}", auth: { token: "${tokenOf("u3")}" }, ...options })
        .query("${insert(1)}", [], { dryRun: true }).then(({ changes }) => changes.length, ({ code }) => code);
      // Release 0.3 sends no CORS headers with its health check.
      const hiding = (url, init) => (url.endsWith("healthcheck") ? Promise.reject(new TypeError()) : fetch(url, init));
      fetch("/report", { method: "POST", body: [await preview(), await preview({ fetch: hiding })].join() });
      </script>`;
    browse(t, `${origin}/`);
    assert.equal(await until(() => report, "the page's report"), "1,UNSUPPORTED");
  });

  await t.test("the outbox keeps labels across a reload, and takes no dry run", async (t) => {
    const device = new Device(t, server);
    const first = await device.login("ana");
    const view = watch(first, "SELECT * FROM m");
    await view.shows("");
    await assert.rejects(first.mutate(insert(9), [], { dryRun: true }), { code: "INVALID_PARAMETER" });
    assert.equal((await first.query(insert(9), [], { dryRun: true })).changes.length, 1);
    assert.deepEqual(view.history.flat(), []);
    device.setOnline(false);
    const labels = ["a", "a", "a", "a", "a", "b", "b", undefined, "a"]; // enough for batches
    for (const [id, label] of labels.entries()) {
      const write = first.mutate(insert(id), [], { label });
      write.catch(() => undefined); // the page closes
      await write.stored;
    }
    assert.equal([...device.items.values()].filter((text) => text.includes('"label"') && text.includes('"version":2')).length, 8);
    first.close();
    const second = device.client();
    await assert.rejects(undo(second, "b"), { code: "IN_USE" });
    device.setOnline(true);
    await until(async () => (await ids("ana")).endsWith("8"), "all writes are applied");
    assert.deepEqual((await listChanges(second)).map(({ label }) => label ?? undefined), labels);
    assert.equal((await undo(second, "b")).undone, 2);
  });

  await t.test("the outbox ends a labelled write that the server would not label", async (t) => {
    const device = new Device(t, server);
    let announces = false;
    const db = await device.login("ben", {
      async fetch(url, init) {
        const response = await device.fetch(url, init);
        if (url.endsWith("healthcheck") && !announces) return withoutFeatures(response);
        if (!init.body?.includes('"label"')) return response;
        announces = false;
        throw new TypeError("the response was lost, and the server is rolled back");
      },
    });
    const writes = writesOf(db);
    await assert.rejects(db.mutate(insert(1), [], { label: "a" }), { code: "UNSUPPORTED" });
    announces = true;
    await assert.rejects(db.mutate(insert(2), [], { label: "a" }), { code: "OUTCOME_UNKNOWN" });
    await db.mutate(insert(3));
    assert.deepEqual([await ids("ben"), writes.refused.length, writes.unknown.length], ["2,3", 1, 1]);
  });
});
