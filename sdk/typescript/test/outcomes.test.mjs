// A write that may have been applied is never listed as refused, and never sent again unasked.
import assert from "node:assert/strict";
import { test } from "node:test";
import { appServer, Device, secret, watch, writesOf } from "./device.mjs";
import { until } from "./server.mjs";

const add = "INSERT INTO m (text) VALUES ($1)";
const fail = () => Promise.reject(new Error("the disk has failed"));
const listed = (writes) => writes.map(({ statements, error }) => `${statements[0].params[0]} ${error.code}`);

test("writes that the store could not delete", async (t) => {
  const server = await appServer(t, "CREATE TABLE app.m (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT)");
  t.mock.method(console, "warn", () => undefined);
  const texts = async (prefix) => (await server.rows(`SELECT text FROM app.*.m WHERE text LIKE '${prefix}%' ORDER BY text`)).map(({ text }) => text).join();

  /**
   * Stores writes offline, sends them while some methods of the storage fail, and closes the page.
   * A step is the arguments of mutate, or a function that makes them from the first row's temporary key.
   */
  async function sendWhileFailing(methods, steps) {
    const device = new Device(t, server);
    const db = await device.login("ana", { saveLogin: false });
    const view = watch(db, "SELECT * FROM m");
    await until(() => view.rows, "the rows");
    device.setOnline(false);
    const writes = [];
    const temporaryKey = () => until(() => view.rows.find((row) => row._pending)?.id, "the optimistic row");
    for (const next of steps) {
      const mutation = db.mutate(...typeof next === "function" ? next(await temporaryKey()) : next);
      writes.push(mutation.catch(() => undefined));
      await mutation.stored;
    }
    const works = { ...device.storage };
    for (const method of methods) device.storage[method] = fail;
    device.setOnline(true);
    await Promise.all(writes);
    if (!methods.includes("setItem")) {
      await until(() => [...device.items.keys()].filter((key) => /\/(applied|refused)\//.test(key)).length === writes.length, "all outcomes are stored");
    }
    db.close();
    device.storage = works;
    return device;
  }

  async function start(device) {
    const db = device.client({ saveLogin: false });
    const writes = writesOf(db);
    await db.login("ana", secret);
    await db.mutate("DELETE FROM m WHERE FALSE"); // after the earlier writes
    await until(() => writes.pending.length === 0, "the end of all writes");
    return { db, writes };
  }

  const both = ["setItem", "removeItem"];
  const insert = (text) => [add, [text]];
  const broken = await sendWhileFailing(both, ["a1", "a2", "a3"].map(insert));
  const recorded = await sendWhileFailing(["removeItem"], [["INSERT INTO missing VALUES ($1)", ["b0"]], ...["b1", "b2", "b3"].map(insert)]);
  const edited = await sendWhileFailing(both, [insert("c1"), (key) => ["UPDATE m SET text = $1 WHERE id = $2", ["c2", key]], insert("c3")]);
  const copied = await sendWhileFailing(both,
    [insert("d1"), (key) => ["INSERT INTO m (text, id) VALUES ($1, $2)", ["d2", key], { group: "room" }]]);
  await server.kill("SIGTERM");
  server.binary = "kalamdb-server-failpoint";
  server.env = { FAILPOINT_CLOCK: "168h", KALAMDB_RETENTION_CLOCK_HOLD: "0" };
  await server.run();

  await t.test("are listed as unknown a week later, and retried only by force", async () => {
    const first = await start(broken);
    assert.deepEqual(listed(first.writes.refused), []);
    first.db.close();
    const { db, writes } = await start(broken);
    assert.deepEqual([writes.refused, listed(writes.unknown)], [[], ["a1 OUTCOME_UNKNOWN", "a2 OUTCOME_UNKNOWN"]]);
    const [one, two] = writes.unknown.map(({ id }) => id);
    assert.deepEqual([await db.retryWrite(one), await texts("a")], [false, "a1,a2,a3"]);
    await db.dismissWrite(one);
    assert.equal(await db.retryWrite(two, { force: true }), true);
    await until(() => writes.pending.length + writes.unknown.length === 0, "empty lists");
    assert.equal(await texts("a"), "a1,a2,a2,a3");
  });

  await t.test("keep the outcome that the store did take", async () => {
    const { writes } = await start(recorded);
    assert.deepEqual([listed(writes.refused), writes.unknown, await texts("b")], [["b0 TABLE_NOT_FOUND"], [], "b1,b2,b3"]);
    assert.ok(![...recorded.items.keys()].some((key) => key.includes("/outbox/")));
  });

  await t.test("are unknown if they refer to a row whose key is lost", async () => {
    const { writes } = await start(edited);
    assert.deepEqual([listed(writes.refused), await texts("c")], [[], "c2,c3"]);
    assert.deepEqual(listed(writes.unknown), ["c1 OUTCOME_UNKNOWN", "c2 OUTCOME_UNKNOWN"]);
  });

  await t.test("are unknown if they refer to another owner's last row", async () => {
    const { writes } = await start(copied);
    assert.deepEqual([listed(writes.refused), await texts("d")], [[], "d1,d2"]);
    assert.deepEqual(listed(writes.unknown), ["d2 OUTCOME_UNKNOWN"]);
  });

  await t.test("are unknown if release 0.3 has stored them as refused", async () => {
    const device = new Device(t, server);
    const { db } = await start(device);
    await assert.rejects(db.mutate("INSERT INTO missing VALUES ($1)", ["e1"]));
    db.close();
    const [key, value] = [...device.items].find(([name]) => name.includes("/refused/"));
    const message = "this client has already sent a write with this or a higher number in its request_id; use increasing numbers";
    device.items.set(key, JSON.stringify({ ...JSON.parse(value), error: { code: "INVALID_PARAMETER", message, statement: 1, position: 0 } }));
    const { writes } = await start(device);
    assert.deepEqual([listed(writes.refused), listed(writes.unknown)], [[], ["e1 OUTCOME_UNKNOWN"]]);
  });

  await t.test("a write that keeps timing out is unknown too", async () => {
    const device = new Device(t, server);
    const { db, writes } = await start(device);
    device.intercept = () => Response.json({ status: "error", error: { code: "STATEMENT_TIMEOUT", message: "", retryable: true } }, { status: 504 });
    await assert.rejects(db.mutate(add, ["f1"]), { code: "STATEMENT_TIMEOUT" });
    await until(() => writes.pending.length === 0, "the end of the write");
    assert.deepEqual([listed(writes.refused), listed(writes.unknown)], [[], ["f1 STATEMENT_TIMEOUT"]]);
  });
});
