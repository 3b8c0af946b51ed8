/* global app, db */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { createClient } from "../dist/index.js";
import { noBrowser } from "./browser.mjs";
import { appServer, Device, secret } from "./device.mjs";
import { until } from "./server.mjs";
import { browserApp } from "./tabs.mjs";

const hour = 3_600_000;
const tables = `CREATE TABLE app.m (id BIGINT AUTO_INCREMENT PRIMARY KEY, tab INT, n INT, text VARCHAR(40), UNIQUE (text, n));
  CREATE TABLE app.messages (id BIGINT PRIMARY KEY) WITH (OWNERS = 'groups');
  CREATE TABLE app.marks (group_id TEXT PRIMARY KEY, id BIGINT NOT NULL)`;
const written = async (server, text, user = "ana") =>
  (await server.rows(`SELECT n FROM app.m WHERE text = '${text}' ORDER BY id`, user)).map(({ n }) => n).join();

test("coalesced writes", async (t) => {
  const server = await appServer(t, tables);
  const insert = (client, text, n, intervalMs) =>
    client.mutateLatest(text, intervalMs, "INSERT IGNORE INTO m (text, n) VALUES (?, ?)", [text, n]);

  await t.test("run once per key and interval, and share the latest one's outcome", async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout"] });
    const client = createClient({ url: server.url });
    const ran = [];
    const write = (key, n) => client.coalesce(key, 100, () => (ran.push(key + n), n));
    const results = [write("a", 1), write("a", 2), write("b", 1), write("a", 3)];
    t.mock.timers.tick(99);
    await settle();
    assert.deepEqual(ran, ["a1", "b1"]);
    t.mock.timers.tick(1);
    assert.deepEqual(await Promise.all(results), [1, 3, 1, 3]);

    const failed = [write("a", 4), client.coalesce("a", 100, () => assert.fail("refused"))];
    t.mock.timers.tick(100);
    for (const result of failed) await assert.rejects(result, /refused/);
    const last = write("a", 5);
    client.close();
    assert.equal(await last, 5);
    assert.deepEqual(ran, ["a1", "b1", "a3", "a5"]);
  });

  await t.test("never overtake a request", async () => {
    const client = createClient({ url: server.url });
    let answer, answered = false;
    void client.coalesce("a", hour, () => new Promise((resolve) => (answer = resolve)));
    const last = client.coalesce("a", hour, () => answered);
    client.close();
    await settle();
    answered = true;
    answer();
    assert.equal(await last, true);
  });

  for (const deviceKeys of [false, true]) {
    await t.test(`don't fill the offline queue, and survive close (deviceKeys: ${deviceKeys})`, async (t) => {
      const [device, text] = [new Device(t, server), `offline ${deviceKeys}`];
      const client = await device.login("ana", { deviceKeys });
      device.setOnline(false);
      for (let n = 1; n <= 9; n++) insert(client, text, n, 0).catch(() => undefined);
      await device.stores("kalam-seq:");
      client.close();
      await device.stores(`"${text}",9`);
      device.setOnline(true);
      device.client();
      await until(async () => await written(server, text) === "1,9", "the first and the last value");
      await until(() => ![...device.items.keys()].some((key) => key.includes("waiting/")), "the copy is removed");
    });
  }

  await t.test("never run for another user", async (t) => {
    const client = await new Device(t, server).login("ana");
    await insert(client, "user", 1, hour);
    const rejected = assert.rejects(insert(client, "user", 2, hour), { code: "AUTH_REQUIRED" });
    await client.login("ben", secret);
    await Promise.all([rejected, insert(client, "user", 3, hour)]);
    assert.equal(await written(server, "user", "ben"), "3");
  });

  await t.test("clear an inbox's unread count at once", async (t) => {
    const client = await new Device(t, server).login("ana");
    const ben = await new Device(t, server).login("ben");
    await ben.query("INSERT INTO messages VALUES (1), (2), (3)", [], { group: "room" });
    let unread;
    const inbox = client.inbox("messages", ([room]) => (unread = room?.unread), { marks: "marks" });
    await until(() => unread === 3, "the messages");
    const stored = async () => (await client.query("SELECT id FROM marks")).rows[0].id;
    const marks = [1, 2, 3].map((id) => inbox.markRead("room", id, { intervalMs: hour }));
    assert.equal(unread, 0);
    await marks[0];
    assert.equal(await stored(), "1");
    client.flushCoalesced();
    await marks[1];
    assert.equal(await stored(), "3");
  });
});

test("the last coalesced write survives its page", { skip: noBrowser }, async (t) => {
  const { server, context, open } = await browserApp(t, "offline.page.mjs", tables);
  const other = await open();
  await other.evaluate((password) => db.login("ana", password), secret);
  await other.close();
  const endings = {
    hidden: (page) => page.evaluate(() => document.dispatchEvent(new Event("visibilitychange", { bubbles: true }))),
    async offline(page) {
      await context.setOffline(true);
      await page.waitForFunction(() => app.pending.length === 1);
      await context.setOffline(false);
    },
    reloaded: (page) => page.reload(),
    closed: (page) => page.close().then(open),
  };
  for (const [text, end] of Object.entries(endings)) {
    await t.test(text, async () => {
      const page = await open();
      await page.waitForFunction(() => app.rows);
      await page.evaluate(([text, hour]) => [1, 2, 3].map((n) =>
        db.mutateLatest(text, hour, "INSERT IGNORE INTO m (text, n) VALUES (?, ?)", [text, n]))[0], [text, hour]);
      await end(page);
      await until(async () => await written(server, text) === "1,3", "the last value");
      await page.close();
    });
  }
});
