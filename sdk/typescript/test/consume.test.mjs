import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { createClient } from "../dist/index.js";
import { password, Server, until } from "./server.mjs";

test("consume", async (t) => {
  const server = await Server.start(t);
  await server.sql(`CREATE NAMESPACE app; CREATE TABLE app.jobs (id INT PRIMARY KEY);
    CREATE TOPIC app.work PARTITIONS 4; ALTER TOPIC app.work ADD SOURCE app.jobs ON INSERT;
    CREATE TOPIC app.one; ALTER TOPIC app.one ADD SOURCE app.jobs ON INSERT WHERE id = 0`);
  await server.sql("INSERT INTO app.jobs VALUES (0), (1), (2), (3), (4), (5), (6), (7)", "ana");
  const db = createClient({ url: server.url, auth: { user: "root", password } });
  const total = async (column, group) => Number((await server.rows(
    `SELECT SUM(${column}) AS n FROM system.topic_offsets WHERE group_id = '${group}'`))[0].n);

  await t.test("acknowledges on each partition, and retries after a failure", async () => {
    const stop = new AbortController();
    const calls = [];
    const errors = [];
    const done = db.consume("app.work", ({ payload, owner }) => {
      calls.push(`${owner}${payload.id}`);
      if (payload.id === 3 && errors.length === 0) throw new Error("busy");
    }, { group: "a", concurrency: 3, retryDelayMs: 1, signal: stop.signal, onError: (e) => errors.push(e.message) });
    await until(async () => calls.length >= 9 && await total("backlog", "a") === 0, "all are acknowledged");
    stop.abort();
    await done;
    assert.deepEqual(calls.sort(), [0, 1, 2, 3, 3, 4, 5, 6, 7].map((id) => `ana${id}`));
    assert.deepEqual(errors, ["busy"]);
  });

  await t.test("keeps a slow message hidden, and gives it back when the client closes", async () => {
    let started = false;
    const done = db.consume("app.one", async (_, signal) => {
      started = true;
      await once(signal, "abort");
      throw signal.reason;
    }, { group: "b", visibilityMs: 2000 });
    await until(() => started, "the handler runs");
    assert.deepEqual(await server.rows("CONSUME FROM app.one GROUP 'b' WAIT '2500ms'"), []);
    db.close();
    await done;
    assert.equal(await total("in_flight", "b"), 0);
    assert.equal((await server.rows("CONSUME FROM app.one GROUP 'b'")).length, 1);
  });

  await t.test("does not count the deliveries that a stop interrupts", async () => {
    const worker = createClient({ url: server.url, auth: { user: "root", password } });
    for (let i = 0; i < 6; i++) {
      const stop = new AbortController();
      await worker.consume("app.one", (_, signal) => {
        stop.abort();
        throw signal.reason;
      }, { group: "stops", signal: stop.signal, onError: assert.ifError });
      assert.deepEqual([await total("backlog", "stops"), await total("in_flight", "stops")], [1, 0]);
    }
  });

  await t.test("aborts the handler when the message is lost", async () => {
    const stop = new AbortController();
    let reason;
    await db.consume("app.one", async (_, signal) => {
      const aborted = once(signal, "abort");
      await server.sql("RESET CONSUMER GROUP 'c' ON app.one TO LATEST");
      await aborted;
      reason = signal.reason;
      stop.abort();
    }, { group: "c", visibilityMs: 2000, signal: stop.signal, onError() {} });
    assert.equal(reason.code, "NOT_FOUND");
  });

  await t.test("logs in again with a password, and ends after a demotion", async () => {
    await server.sql("CREATE USER 'worker' WITH PASSWORD 'password of worker' ROLE dba");
    const worker = createClient({ url: server.url, auth: { user: "worker", password: "password of worker" } });
    await worker.query("SHOW TOPICS");
    await server.sql("ALTER USER 'worker' SET ROLE service");
    await assert.rejects(worker.consume("app.one", () => server.sql("ALTER USER 'worker' SET ROLE user"),
      { group: "e", onError() {} }), { code: "PERMISSION_DENIED" });
  });

  await t.test("rejects what a retry can't fix", async () => {
    await assert.rejects(db.consume("app.none", () => {}, { group: "d", concurrency: 2 }), { code: "NOT_FOUND" });
    await assert.rejects(db.consume("app.none", () => {}, { group: "d", retryDelayMs: 31 * 864e5 }),
      { code: "INVALID_PARAMETER" });
    await assert.rejects(db.consume("a; b", () => {}, { group: "d" }), { code: "INVALID_PARAMETER" });
    await assert.rejects(db.consume("app.one", () => {}), { code: "INVALID_PARAMETER" });
  });
});
