// Live calls in the plain client, in shared queries and on a device.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createElement as h } from "react";
import { renderToString } from "react-dom/server";
import { createClient, procedures } from "../dist/index.js";
import { listQuery, liveQuery, preloadList, preloadLive } from "../dist/queries/index.js";
import { KalamProvider, useLive } from "../dist/react.js";
import { appServer, Device, secret, watch } from "./device.mjs";
import { until } from "./server.mjs";

const threadSelect = `SELECT m.id, m.text FROM @group('acme').messages m JOIN @group('acme').conversations c ON c.id = m.conversation
  WHERE c.id = conversation_id AND c.customer = CURRENT_USER() ORDER BY m.id DESC LIMIT 3`;

test("a live call", async (t) => {
  const server = await appServer(t, `CREATE TABLE app.conversations (id BIGINT PRIMARY KEY, customer TEXT);
    CREATE TABLE app.messages (id BIGINT AUTO_INCREMENT PRIMARY KEY, conversation BIGINT, text TEXT)`);
  await server.sql("CREATE GROUP 'acme'; ALTER GROUP 'acme' ADD MEMBER 'ben'");
  const plainClient = (t, user, options) => {
    const db = createClient({ url: server.url, namespace: "app", auth: { user, password: secret }, minBackoffMs: 5, ...options });
    t.after(() => db.close());
    return db;
  };
  const agent = plainClient(t, "ben", { group: "acme" });
  let lastID = 0;
  /** Creates a procedure, and a conversation of ana with the message "one". */
  const setUp = async (t) => {
    const id = ++lastID;
    const name = `app.thread${id}`;
    const define = (steps) => server.sql(`CREATE OR REPLACE PROCEDURE ${name}(conversation_id BIGINT) DO (${steps})`);
    const say = (text) => agent.query("INSERT INTO messages (conversation, text) VALUES (?, ?)", [id, text]);
    await define(threadSelect);
    await server.sql(`GRANT EXECUTE ON PROCEDURE ${name} TO user`);
    await agent.query("INSERT INTO conversations VALUES (?, 'ana')", [id]);
    await say(`one`);
    const device = new Device(t, server);
    const sql = `CALL ${name}($1)`;
    const open = (db) => watch(db, sql, { params: [id] });
    const storedText = () => [...device.items].join();
    /** Starts the app, and waits until it has stored the result. */
    const start = async (options) => {
      const db = await device.login("ana", options);
      const view = open(db);
      await view.shows("one");
      await device.stores("one");
      return { db, view };
    };
    return { id, name, sql, define, say, device, open, start, storedText };
  };

  await t.test("follows changes and lost connections, with arguments by position or by name", async (t) => {
    const { id, name, say, device, open } = await setUp(t);
    const db = plainClient(t, "ana", { WebSocket: device.WebSocket });
    const views = [open(db), watch(db, procedures(db)(name, [id])), watch(db, procedures(db)(name, { conversation_id: id }))];
    const allShow = (want) => Promise.all(views.map((view) => view.shows(want)));
    await allShow("one");
    await say("two");
    await allShow("two,one");
    device.setOnline(false);
    await say("three");
    await say("four");
    device.setOnline(true);
    await allShow("four,three,two");
    await assert.rejects(views[0].handle.loadOlder(5), { message: /call|procedure/i });
    await say("five");
    await allShow("five,four,three");
    await agent.query("UPDATE conversations SET customer = NULL WHERE id = ?", [id]);
    await allShow("");
  });

  await t.test("is preloaded for a hook, and shared", async (t) => {
    const { id, name, say } = await setUp(t);
    const db = plainClient(t, "ana");
    await db.login("ana", secret);
    const query = procedures(db)(name, { conversation_id: id });
    const preloaded = await preloadLive(plainClient(t, "ana", { WebSocket: assert.fail }), query);
    const Thread = () => useLive(query, { preloaded }).rows.map(({ text }) => text).join();
    assert.equal(renderToString(h(KalamProvider, { client: db }, h(Thread))), "one");
    const shared = [liveQuery(db, query), liveQuery(db, procedures(db)(name, { conversation_id: id }))];
    for (const each of shared) t.after(each.subscribe(() => undefined));
    await until(() => !shared[0].get().loading, "rows");
    assert.deepEqual(shared[0].get().rows, preloaded.rows);
    await say("two");
    await until(() => shared[1].get().rows.length === 2, "the new row");
    assert.equal(shared[0].get().rows, shared[1].get().rows);
  });

  await t.test("is not preloaded if it writes", async (t) => {
    const { id, sql, define } = await setUp(t);
    await define("INSERT INTO messages (text) VALUES ('written') RETURNING id");
    const db = plainClient(t, "ana");
    await assert.rejects(preloadLive(db, sql, [id]), { code: "LIVE_UNSUPPORTED_QUERY" });
    assert.deepEqual((await db.query("SELECT id FROM messages WHERE text = 'written'")).rows, []);
  });

  await t.test("can't be a list", async (t) => {
    const { id, sql, device } = await setUp(t);
    const db = await device.login("ana");
    const refusal = { code: "INVALID_PARAMETER", message: /a list can't load a CALL/ };
    assert.throws(() => db.list(sql, assert.fail, { params: [id] }), refusal);
    await assert.rejects(preloadList(db, sql, [id]), refusal);
    const list = listQuery(db, sql, [id]);
    t.after(list.subscribe(() => undefined));
    assert.match((await until(() => list.get().error, "an error")).message, refusal.message);
  });

  await t.test("is shown after a restart without a network, and then replaced", async (t) => {
    const { id, say, device, open, start, storedText } = await setUp(t);
    (await start()).db.close();
    device.setOnline(false);
    await say("two");
    await agent.query("DELETE FROM messages WHERE conversation = ? AND text = 'one'", [id]);
    const view = open(device.client());
    await view.shows("one");
    assert.equal(view.state.stored, true);
    device.setOnline(true);
    await view.shows("two");
    assert.deepEqual([view.state.stored, [...new Set(view.history.map((rows) => view.texts(rows)))]], [false, ["one", "two"]]);
    await until(() => storedText().includes("two") && !storedText().includes('"one'), "only the new rows are stored");

    device.setOnline(false);
    await agent.query("UPDATE conversations SET customer = NULL WHERE id = ?", [id]);
    device.setOnline(true);
    await view.shows("");
    await until(() => !storedText().includes("two"), "the rows of the revoked share are gone");
  });

  await t.test("drops the stored rows of a share that was revoked while the app was closed", async (t) => {
    const { id, device, open, start, storedText } = await setUp(t);
    (await start()).db.close();
    await agent.query("UPDATE conversations SET customer = NULL WHERE id = ?", [id]);
    await open(device.client()).shows("");
    await until(() => !/"one\b/.test(storedText()), "the rows are gone");
  });

  for (const isConnected of [true, false]) {
    await t.test(`does not store revoked rows once the page has lost them ${isConnected ? "by a change" : "by a new snapshot"}`, async (t) => {
      const { id, sql, device, open, start } = await setUp(t);
      (await start()).db.close();
      // The device's content when the app is ended, which is before any timer can run.
      const ended = Promise.withResolvers();
      const shown = Promise.withResolvers();
      device.client().live(sql, (rows, { stored }) => {
        if (rows.length === 0) setImmediate(() => ended.resolve(new Map(device.items)));
        else if (!stored) shown.resolve();
      }, { params: [id] });
      await shown.promise;
      device.setOnline(isConnected);
      await agent.query("UPDATE conversations SET customer = NULL WHERE id = ?", [id]);
      device.setOnline(true);
      const next = Object.assign(new Device(t, server), { items: await ended.promise, online: false });
      const view = open(next.client());
      assert.deepEqual(await until(() => view.rows, "the stored result"), []);
    });
  }

  await t.test("stays apart from the user's own table of the same name", async (t) => {
    const { id, device, open, start } = await setUp(t);
    const { db, view } = await start();
    const own = watch(db, "SELECT id, text FROM messages WHERE conversation = $1", { params: [id] });
    await own.shows("");
    device.setOnline(false);
    const writes = [db.mutate("DELETE FROM messages WHERE id = $1", [view.rows[0].id]),
      db.mutate("INSERT INTO messages (conversation, text) VALUES ($1, 'mine')", [id])];
    await own.shows("mine?");
    const [again, all] = [open(db), watch(db, "SELECT id, text FROM messages")];
    await Promise.all([again.shows("one"), all.shows("mine?")]);
    assert.equal(again.state.incomplete, true);
    device.setOnline(true);
    await Promise.all([...writes, own.shows("mine")]);
    assert.deepEqual(new Set([...view.history, ...again.history].map((rows) => view.texts(rows))), new Set(["one"]));
    await db.mutate("DELETE FROM messages");
  });

  await t.test("waits for the real key of an argument", async (t) => {
    const { name, sql, define, device } = await setUp(t);
    await define("SELECT id, text FROM messages WHERE id = conversation_id");
    const db = await device.login("ana");
    await watch(db, "SELECT id, text FROM messages").shows("");
    device.setOnline(false);
    const key = await db.mutate("INSERT INTO messages (text) VALUES ('new')").key;
    assert.match(key, /^pending:/);
    const views = [watch(db, sql, { params: [key] }), watch(db, procedures(db)(name, { conversation_id: key })),
      watch(db, "SELECT MAX(text) AS text FROM messages WHERE id = $1", { params: [key] })];
    device.setOnline(true);
    await Promise.all(views.map((view) => view.shows("new")));
    await db.mutate("DELETE FROM messages");
  });

  for (const [code, cause, end] of [
    ["PERMISSION_DENIED", "its grant is revoked", ({ name }) => server.sql(`REVOKE EXECUTE ON PROCEDURE ${name} FROM user`)],
    ["NOT_FOUND", "its procedure is dropped", ({ name }) => server.sql(`DROP PROCEDURE ${name}`)],
    ["RAISED", "it raises", ({ define }) => define(`RAISE 'closed' WHEN conversation_id > 0; ${threadSelect}`)],
  ]) {
    for (const isOpen of [true, false]) {
      await t.test(`is forgotten when ${cause} while the app is ${isOpen ? "open" : "closed"}`, async (t) => {
        const call = await setUp(t);
        const first = await call.start();
        if (code !== "RAISED") { // these also delete its results for other arguments
          const other = watch(first.db, `CALL ${call.name}(${call.id})`);
          await other.shows("one");
          other.handle();
        }
        if (!isOpen) first.db.close();
        await end(call);
        const view = isOpen ? first.view : call.open(call.device.client());
        assert.equal((await until(() => view.error, "an error")).code, code);
        assert.deepEqual(view.rows ?? [], []);
        await until(() => !call.storedText().includes(call.name), "no result of the procedure is stored");
      });
    }
  }

  await t.test("is forgotten when its table is dropped", async (t) => {
    const { name, define, start, storedText } = await setUp(t);
    await server.sql(`CREATE TABLE app.drafts (id BIGINT PRIMARY KEY, text TEXT); INSERT INTO app."acme".drafts VALUES (1, 'one')`);
    await define("SELECT id, text FROM @group('acme').drafts");
    const { view } = await start();
    await server.sql("DROP TABLE app.drafts");
    assert.equal((await until(() => view.error, "an error")).code, "TABLE_NOT_FOUND");
    assert.deepEqual(view.rows, []);
    await until(() => !storedText().includes(name), "no result of the procedure is stored");
  });

  await t.test("is forgotten at a logout", async (t) => {
    const { device, start } = await setUp(t);
    const { db, view } = await start();
    await db.logout();
    assert.equal((await until(() => view.error, "an error")).code, "AUTH_REQUIRED");
    assert.deepEqual(view.rows, []);
    await until(() => device.items.size === 0, "an empty device");
  });

  await t.test("gets the columns of a replaced procedure", async (t) => {
    const { define, device, start } = await setUp(t);
    const { view } = await start();
    await define(threadSelect.replace("m.text", "UPPER(m.text) AS text, c.customer"));
    await view.shows("ONE");
    assert.equal(view.rows[0].customer, "ana");
    await device.stores("ONE");
  });

  await t.test("shows no stored rows of another type than the page's", async (t) => {
    const { name, device, open, start } = await setUp(t);
    const pageWith = (hash) => ({ schema: { tables: {}, procedures: {}, results: { [name]: hash } } });
    (await start(pageWith("old"))).db.close();
    device.setOnline(false);
    const updated = open(device.client(pageWith("new")));
    for (const options of [pageWith("old"), {}]) await open(device.client(options)).shows("one");
    assert.deepEqual(updated.history, []);
    device.setOnline(true);
    await updated.shows("one");
  });
});
