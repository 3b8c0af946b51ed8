import assert from "node:assert/strict";
import { test } from "node:test";
import { appServer, Device, secret, watch } from "./device.mjs";
import { tokenOf, until } from "./server.mjs";

const create = "CREATE TABLE app.m (id BIGINT PRIMARY KEY, text TEXT)";

test("stored rows", async (t) => {
  const server = await appServer(t, `${create}; CREATE TABLE app.marks (group_id TEXT PRIMARY KEY, id BIGINT NOT NULL)`);
  const inRoom = (sql) => server.sql(`EXECUTE IN GROUP 'room' (${sql})`);
  const run = (name, f) => t.test(name, async (t) => {
    await server.sql(`DROP TABLE app.m; ${create}`);
    await inRoom("INSERT INTO app.m VALUES (1, 'a'), (2, 'b'), (3, 'c')");
    await f(new Device(t, server));
  });
  /** Shows a query, and then again after a reload without a network. */
  const reload = async (device, sql, options, texts, clientOptions) => {
    const first = await device.login("ana", clientOptions);
    await watch(first, sql, options).shows(texts);
    first.close();
    await device.stores("columns");
    device.setOnline(false);
    device.received.length = 0;
    const view = watch(device.client(clientOptions), sql, options);
    await view.shows(texts);
    assert.equal(view.state.stored, true);
    return view;
  };
  const snapshotRows = (device) => device.received.flatMap((message) => (message.type === "initial_data_batch" && message.rows) || []);
  const room = { group: "room" };

  for (const [sql, options] of [
    ["SELECT *, _seq FROM app.groups.m", {}],
    ["SELECT *, _seq FROM m ORDER BY id LIMIT 3", room],
    ["SELECT id, id + 1 AS own, text, _seq, (SELECT COUNT(*) FROM m r WHERE r.id = m.id) AS n FROM m", { ...room, key: ["own"] }],
  ]) {
    await run(`appended text arrives in short messages: ${sql}`, async (device) => {
      const client = await device.login("ana");
      const view = watch(client, sql, options);
      const texts = ["a", "b", "c"];
      await view.shows(texts.join());
      for (const id of [1, 1, 2, 2, 2]) {
        await inRoom(`UPDATE app.m SET text = CONCAT(text, 'é') WHERE id = ${id}`);
        texts[id - 1] += "é";
        await view.shows(texts.join());
      }
      assert.deepEqual(device.received.map((m) => m.type).filter((type) => ["change", "append"].includes(type)),
        ["change", "append", "change", "append", "append"]);
      assert.deepEqual(view.rows.map((r) => r._seq), (await client.query(sql, [], room)).rows.map((r) => r._seq));
    });
  }

  for (const [sql, options, before, after, resumes] of [
    ["SELECT * FROM m", room, "a,b,c", "a,B,d", true],
    ["SELECT * FROM m", { ...room, lastRows: 2 }, "b,c", "B,d", true],
    ["SELECT * FROM app.groups.m", {}, "a,b,c", "a,B,d", true],
    ["SELECT * FROM m ORDER BY id DESC LIMIT 2", room, "c,b", "d,B", false],
    ["SELECT id, text, (SELECT COUNT(*) FROM m r WHERE r.id = m.id) AS n FROM m", room, "a,b,c", "a,B,d", true],
    ["SELECT MAX(text) AS text FROM m", room, "c", "d", false],
  ]) {
    await run(`show offline, and then catch up: ${sql} ${JSON.stringify(options)}`, async (device) => {
      const view = await reload(device, sql, options, before, { bigint: "bigint" });
      if (resumes) assert.equal(typeof view.rows[0].id, "bigint");
      for (const change of ["UPDATE app.m SET text = 'B' WHERE id = 2", "DELETE FROM app.m WHERE id = 3", "INSERT INTO app.m VALUES (4, 'd')"]) {
        await inRoom(change);
      }
      device.setOnline(true);
      await until(() => !view.state.stored, "the server's answer");
      await view.shows(after);
      if (resumes) assert.deepEqual(snapshotRows(device), []);
    });
  }

  for (const [change, want] of [
    ["ALTER TABLE app.m ADD COLUMN n INT DEFAULT 7", { id: "1", text: "a", n: 7 }],
    ["ALTER TABLE app.m DROP COLUMN text; ALTER TABLE app.m ADD COLUMN text TEXT", { id: "1", text: null }],
    ["TRUNCATE app.m", undefined],
    [`DROP TABLE app.m; ${create}`, undefined],
  ]) {
    await run(`are replaced after ${change}`, async (device) => {
      const view = await reload(device, "SELECT * FROM m", room, "a,b,c");
      await server.sql(change);
      device.setOnline(true);
      await until(() => !view.state.stored, "the server's rows");
      assert.deepEqual(view.rows[0], want);
    });
  }

  await run("are deleted when the user may no longer read them", async (device) => {
    const view = await reload(device, "SELECT * FROM m", room, "a,b,c");
    device.setOnline(true);
    const db = device.client();
    const first = watch(db, "SELECT * FROM m", { ...room, pageSize: 2 }, "list");
    await first.handle.loadOlder();
    first.handle.close();
    device.setOnline(false);
    const list = watch(db, "SELECT * FROM m", { ...room, pageSize: 2 }, "list");
    await list.shows("b,c");
    await server.sql("ALTER GROUP 'room' DROP MEMBER 'ana'");
    device.setOnline(true);
    await until(() => view.error && list.error && ![...device.items.keys()].some((key) => key.includes("rows/")), "no stored rows");
    assert.deepEqual([view.rows, list.rows], [[], []]);
    await server.sql("ALTER GROUP 'room' ADD MEMBER 'ana'");
  });

  for (const [how, notice] of Object.entries({
    "an open query of the group": async (db, remove) => {
      await watch(db, "SELECT * FROM m WHERE id = 1", room).shows("a");
      await remove();
    },
    "a query over all groups": async (db, remove) => {
      await watch(db, "SELECT * FROM app.groups.m WHERE id = 1").shows("a");
      await remove();
    },
    "a refused write": async (db, remove) => {
      await remove();
      await assert.rejects(db.mutate("DELETE FROM m", [], room), { code: "GROUP_NOT_FOUND" });
    },
    "the user's own leaving": (db) => db.groups.removeMember("room", "ana"),
    "the next start of the app": async (db, remove, device) => {
      db.close();
      await remove();
      watch(device.client(), "SELECT * FROM m");
    },
  })) {
    await run(`of a group are all deleted when ${how} shows that the user is out`, async (device) => {
      await server.sql("INSERT INTO app.m VALUES (1, 'own')", "ana");
      const db = await device.login("ana");
      const stored = () => [...device.items].filter(([key]) => key.includes("rows/")).map(([, value]) => value);
      for (const [sql, options, texts] of [["SELECT * FROM m", room, "a,b,c"], ['SELECT * FROM app."room".m', {}, "a,b,c"],
        ["SELECT * FROM app.groups.m", {}, "a,b,c"], ["SELECT * FROM m", {}, "own"]]) {
        const view = watch(db, sql, options);
        await view.shows(texts);
        view.handle();
      }
      await until(() => stored().length === 4, "the stored results");
      await notice(db, () => server.sql("ALTER GROUP 'room' DROP MEMBER 'ana'"), device);
      await until(() => !stored().some((text) => /\\"[abc]\\"/.test(text)), "no rows of the group", 20_000)
        .finally(() => server.sql("ALTER GROUP 'room' ADD MEMBER 'ana'"));
      assert.ok(stored().some((text) => text.includes('\\"own\\"')));
    });
  }

  await run("wait for a login, and leave the page when it ends", async (device) => {
    const db = device.client();
    const waits = [];
    const views = ["live", "list"].map((method) => watch(db, "SELECT * FROM m", { ...room, onWait: ({ code }) => waits.push(code) }, method));
    await until(() => waits.length >= 2, "both wait");
    assert.deepEqual([waits[0], device.sockets.size], ["AUTH_REQUIRED", 0]);
    await db.login("ana", secret);
    for (const view of views) await view.shows("a,b,c");
    await db.login("ben", secret);
    for (const view of views) assert.deepEqual(view.rows, []);
    for (const view of views) await view.shows("a,b,c");
    await db.logout();
    assert.deepEqual(views.map(({ rows, error }) => [rows, error.code]), [[[], "AUTH_REQUIRED"], [[], "AUTH_REQUIRED"]]);
  });

  await run("don't pass to a new account with the same id", async (device) => {
    const createUser = `CREATE USER 'cleo' WITH PASSWORD '${secret}'`;
    await server.sql(createUser);
    const db = await device.login("cleo");
    device.setOnline(false);
    const write = db.mutate("INSERT INTO m VALUES (1, 'of the first')");
    await write.stored;
    db.close();
    await assert.rejects(write);
    await server.sql(`DROP USER 'cleo'; ${createUser}`);
    device.setOnline(true);
    await (await device.login("cleo")).mutate("INSERT INTO m VALUES (2, 'of the second')");
    assert.deepEqual(await server.rows("SELECT text FROM app.m", "cleo"), [{ text: "of the second" }]);
    await until(() => ![...device.items.values()].some((value) => value.includes("of the first")), "the old store is gone");
  });

  await run("work with getToken, which may fail or return another user's token", async (device) => {
    let getToken = () => tokenOf("dan");
    const options = { saveLogin: false, user: "dan", auth: { getToken: () => getToken() } };
    const first = device.client(options);
    await first.mutate("INSERT INTO m VALUES (1, 'a')");
    await watch(first, "SELECT * FROM m").shows("a");
    await device.stores("columns");
    first.close();
    getToken = () => Promise.reject(new TypeError("the provider is out of reach"));
    const db = device.client(options);
    const view = watch(db, "SELECT * FROM m");
    const write = db.mutate("INSERT INTO m (id, text) VALUES (2, 'b')");
    await view.shows("a,b?");
    getToken = () => tokenOf("eve");
    await assert.rejects(db.query("SELECT 1"), /belongs to "eve"/);
    getToken = () => tokenOf("dan");
    await assert.rejects(write, /could not tell who made/);
    await db.retryWrite(write.id);
    await db.mutate("DELETE FROM m WHERE id = 3");
    assert.deepEqual([await server.rows("SELECT text FROM app.m", "dan"), await server.rows("SELECT text FROM app.m", "eve")],
      [[{ text: "a" }, { text: "b" }], []]);
    assert.throws(() => device.client({ ...options, saveLogin: device.storage }), /exclude each other/);
    assert.throws(() => device.client({ ...options, user: undefined }), /option "user"/);
  });

  await run("reach a client that starts while the last one's are still being stored", async (device) => {
    const first = await device.login("ana");
    const { setItem } = device.storage;
    const slow = [];
    device.storage.setItem = (key, value) => new Promise((done) => slow.push(done)).then(() => setItem(key, value));
    await watch(first, "SELECT * FROM m", room).shows("a,b,c");
    first.close();
    device.setOnline(false);
    const second = device.client();
    const view = watch(second, "SELECT * FROM m", room);
    await new Promise(setImmediate); // by now it would have read the rows, if it did not wait
    device.storage.setItem = setItem;
    for (const done of slow) done();
    await view.shows("a,b,c");
  });

  await run("give an inbox its conversations", async (device) => {
    const open = (db) => {
      const view = {};
      view.inbox = db.inbox("m", (list) => (view.shown = list.map((c) => `${c.group} ${c.last?.text} ${c.unread}`).join()), { marks: "marks" });
      return view;
    };
    const first = await device.login("ana");
    const before = open(first);
    await until(() => before.shown === "room c 3", "the conversation");
    first.close();
    device.setOnline(false);
    const after = open(device.client());
    await until(() => after.shown === "room c 3", "the stored conversation");
    const marked = after.inbox.markRead("room");
    await inRoom("INSERT INTO app.m VALUES (4, 'd')");
    device.setOnline(true);
    await marked;
    await until(() => after.shown === "room d 1", "the new message");
  });

  await run("are limited, are each user's own, and go at logout even without a network", async (device) => {
    const db = await device.login("ana", { maxQueries: 2, maxAttempts: 1 });
    const stored = () => [...device.items.keys()].filter((key) => key.includes("rows/"));
    for (const id of [1, 2, 3]) {
      await watch(db, "SELECT * FROM m WHERE id = ?", { ...room, params: [id] }).shows(" abc"[id]);
      await device.stores(`\\"id\\":\\"${id}`);
    }
    await watch(db, "SELECT * FROM m", { ...room, store: false }).shows("a,b,c");
    await until(() => stored().length === 2, "two stored results");
    assert.deepEqual(stored().map((key) => /\[(\d)\]/.exec(key)[1]), ["2", "3"]);
    device.setOnline(false);
    const write = assert.rejects(db.mutate("INSERT INTO m VALUES (9, 'unsent')"), { code: "AUTH_REQUIRED" });
    await assert.rejects(db.logout(), { code: "UNREACHABLE" });
    await write;
    assert.deepEqual([...device.items.keys()], [`kalamdb-logouts ${server.url}`]);
    device.setOnline(true);
    await db.login("ana", secret);
    await db.mutate("INSERT INTO m VALUES (10, 'sent')");
    assert.deepEqual(await server.rows("SELECT text FROM app.m", "ana"), [{ text: "sent" }]);
  });
});
