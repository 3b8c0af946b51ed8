// The keys of unsent rows, writes that overtake uploads, and edits of deleted rows.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as Y from "yjs";
import { YjsProvider } from "../dist/yjs/index.js";
import { appServer, Device, writesOf } from "./device.mjs";
import { until } from "./server.mjs";

const add = "INSERT INTO m (text) VALUES ($1)";
const edit = "UPDATE m SET text = $1 WHERE id = $2";
const typed = (sql, ...parameters) => ({ compile: () => ({ sql, parameters }) });

test("keys in writes", async (t) => {
  const server = await appServer(t, `CREATE TABLE app.m (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT CHECK (text <> 'bad'), data JSON, photo FILE);
    CREATE TABLE app.u (id UUID PRIMARY KEY DEFAULT UUID_V7(), text TEXT, photo FILE); CREATE TABLE app.l (id TEXT PRIMARY KEY DEFAULT ULID(), text TEXT);
    CREATE TABLE app.given (id INT PRIMARY KEY, text TEXT); CREATE TABLE app.marks (group_id TEXT PRIMARY KEY, id BIGINT);
    CREATE TABLE app.drop_box (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT); REVOKE SELECT ON app.drop_box FROM user;
    CREATE TABLE app.docs (doc TEXT, id TEXT, part INT, parts INT NOT NULL, data BYTES NOT NULL, PRIMARY KEY (doc, id, part));
    CREATE STREAM TABLE app.typing (id BIGINT AUTO_INCREMENT PRIMARY KEY, thread BIGINT) WITH (TTL = '60s');
    CREATE PROCEDURE app.put(k BIGINT, v TEXT) DO (UPDATE app.m SET text = CONCAT(text, v) WHERE id = k); GRANT EXECUTE ON PROCEDURE app.put TO user`);
  const texts = async (table = "m") => (await server.rows(`SELECT text FROM app.ana.${table} ORDER BY id`)).map(({ text }) => text).join();
  const run = (name, f, options) => t.test(name, async (t) => {
    await server.sql("TRUNCATE app.m; TRUNCATE app.u");
    const device = new Device(t, server);
    await f(await device.login("ana", options), device);
  });

  await run("are replaced at any depth, without a live query or a schema, and after a reload", async (db, device) => {
    device.setOnline(false);
    const queue = (...args) => {
      const mutation = db.mutate(...args);
      mutation.catch(() => undefined); // the reload rejects it
      return mutation.key;
    };
    const key = await queue(add, ["a"]);
    const given = await queue("INSERT INTO given (id) VALUES (7)");
    const prose = "pending: a reply";
    await queue("INSERT INTO m (text, data) VALUES ($1, $2)", [prose, { list: [[key]], [key]: { given } }], { group: "room" });
    await queue("INSERT INTO m (text, data) VALUES ('pending:1', $1)", [JSON.stringify({ key })], { group: "room" });
    await queue(`UPDATE m SET text = 'b' WHERE id IN ('${key}')`);
    await queue("CALL put(?, 'c')", [key]);
    await assert.rejects(db.mutate(`DELETE FROM m WHERE id = ${key}`), { code: "INVALID_PARAMETER", message: /as a parameter/ });
    db.close();
    const again = device.client();
    const writes = writesOf(again);
    device.setOnline(true);
    const id = await again.realKey(key);
    await until(() => writes.pending.length === 0, "the end of all writes");
    assert.deepEqual([writes.refused, await server.rows("SELECT id, text FROM app.ana.m")], [[], [{ id, text: "bc" }]]);
    assert.deepEqual(await server.rows("SELECT text, data FROM app.room.m ORDER BY id"),
      [{ text: prose, data: { list: [[id]], [id]: { given: "7" } } }, { text: "pending:1", data: { key: id } }]);
    const known = again.mutate("INSERT INTO given (id) VALUES (?)", [8]);
    assert.deepEqual([await again.realKey(id), await known.key, (await known).rows], [id, 8, []]);
  });

  await run("are never stored as part of a text", async (db) => {
    const insert = db.mutate(add, ["a"]);
    const key = await insert.key;
    const name = `card-${key}`;
    const refusal = { code: "INVALID_PARAMETER", message: /realKey.*deviceKeys/ };
    for (const [sql, ...params] of [[add, name], [add, `/cards/${encodeURIComponent(key)}`], [edit, name, key], ["CALL put(1, ?)", name],
      [`UPDATE m SET text = REPLACE(text, 'a', '${name}')`], ["UPDATE m SET data = ?", { links: [name] }], ["UPDATE m SET data = ?", { [name]: 1 }],
      ["UPDATE m SET data = CAST(? AS JSON)", JSON.stringify(key)]]) {
      await assert.rejects(db.mutate(sql, params), refusal);
      await assert.rejects(db.query(sql, params), refusal);
      await assert.rejects(db.transaction([{ sql, params }]), refusal);
    }
    await insert;
    await assert.rejects(db.call("put", { k: key, v: name }), refusal);
    const provider = new YjsProvider(db, name, new Y.Doc(), { table: "docs", group: "" });
    provider.on("error", () => undefined);
    provider.doc.getText().insert(0, "a note");
    await assert.rejects(provider.destroy(), refusal);
    assert.deepEqual([provider.saved, await server.rows("SELECT doc FROM app.ana.docs"), await texts()], [false, [], "a"]);

    await server.sql(`UPDATE app.ana.m SET text = '${name}'`);
    await db.mutate("UPDATE m SET text = CONCAT('card-', ?) WHERE text = ?", [key, name]);
    assert.equal(await texts(), `card-${await db.realKey(key)}`);
  });

  await run("are never stored in bytes or in a file's path", async (db) => {
    const key = await db.mutate(add, ["a"]).key;
    const refusal = { code: "INVALID_PARAMETER", message: /realKey.*deviceKeys/ };
    const store = "REPLACE INTO docs VALUES ('bytes', '', 0, 1, ?)";
    for (const before of ["", "\0", "é"]) { // each alignment in base64
      await assert.rejects(db.mutate(store, [Buffer.from(before + key)]), refusal);
      await assert.rejects(db.query(store, [Buffer.from(before + key)]), refusal);
    }
    await db.mutate(store, [Buffer.from("pending: a review")]);
    await db.mutate(add, ["cGVuZGluZw is not base64!"]);
    await assert.rejects(db.files.put(`cards/${key}/a.txt`, "a"), refusal);
    await assert.rejects(db.files.upload(new Blob(["a"]), { path: `cards/${key}/a.txt` }), refusal);
  });

  await run("are reported in a Yjs document, whose edits are still saved", async (db) => {
    const key = await db.mutate(add, ["a"]).key;
    const [writer, reader] = [0, 1].map(() => new YjsProvider(db, "links", new Y.Doc(), { table: "docs", group: "" }));
    const errors = [];
    for (const provider of [writer, reader]) provider.on("error", (error) => errors.push(error));
    for (const name of [key, "later"]) {
      writer.doc.getMap().set(name, true);
      await writer.flush();
    }
    await until(() => writer.synced && reader.doc.getMap().has("later"), "the later edit");
    await writer.compact();
    await Promise.all([writer.destroy(), reader.destroy()]);
    assert.deepEqual(errors.map(({ code, message }) => [code, message.includes(key)]), [["INVALID_PARAMETER", true]]);
  });

  await run("are not stored by a write that an earlier release has queued", async (db, device) => {
    device.setOnline(false);
    const queued = ["a", "LINK", "b"].map((text) => db.mutate(add, [text]));
    const [key] = await Promise.all(queued.map((write) => write.key));
    db.close();
    await Promise.allSettled(queued);
    for (const [name, value] of device.items) device.items.set(name, value.replace("LINK", `see ${key}`));
    device.setOnline(true);
    const writes = writesOf(device.client());
    await until(async () => (await texts()).endsWith("b"), "the last write");
    assert.equal(await texts(), "a,b");
    assert.match(writes.unknown[0].error.message, /temporary key/);
  });

  await run("are awaited by requests that are not queued", async (db, device) => {
    const bodies = [];
    let held = true;
    device.intercept = ({ body }) => {
      bodies.push(typeof body === "string" ? body : `${body.get("sql")}${body.get("params")}`);
      return held && new Response("", { status: 503 });
    };
    const bad = db.mutate(add, ["bad"]);
    const [refused, key] = await Promise.all([bad.key, db.mutate(add, ["a"]).key]);
    assert.throws(() => db.subscribe("SELECT * FROM m WHERE id = ?", () => undefined, { params: [key] }), /realKey/);
    const inbox = db.inbox("m", () => undefined, { marks: "marks", onError: () => undefined });
    db.bindRow("typing", { thread: key });
    const all = Promise.all([
      db.query("SELECT id FROM m WHERE id = ?", [key]), db.exec(`SELECT id FROM m WHERE id = '${key}'`),
      db.transaction([{ sql: "SELECT id FROM m WHERE id IN (?)", params: [[key]] }]), db.download("SELECT id FROM m WHERE id = ?", [key]),
      db.call("put", { k: key, v: "+" }), db.call("put", [key, "+"]), inbox.markRead("room", key),
      db.query("UPDATE m SET photo = FILE('p') WHERE id = ?", [key], { files: { p: new Blob(["image"]) } }),
      assert.rejects(bad), assert.rejects(db.query("SELECT ?", [refused]), { code: "NOT_FOUND" }),
    ]);
    await assert.rejects(db.query("SELECT ?", [key], { signal: AbortSignal.timeout(20) }));
    held = false;
    const [one, [two], [three], download] = await all;
    const id = await db.realKey(key);
    assert.deepEqual([one.rows, two.rows, three.rows, [await download.json()]], Array(4).fill([{ id }]));
    assert.deepEqual([await texts(), await server.rows("SELECT id FROM app.ana.marks")], ["a++", [{ id }]]);
    await until(async () => (await server.rows("SELECT thread FROM app.ana.typing"))[0]?.thread === id, "the bound row");
    const { rows } = await new Promise((done) => db.subscribe("SELECT id FROM m WHERE id = ?", (event) => event.rows?.length && done(event), { params: [key] }));
    assert.equal(rows[0].id, id);
    assert.ok(!bodies.join().includes("pending:"));
  });

  await run("are not asked for if the user may only insert", async (db) => {
    await Promise.all([..."abcdef"].map((text) => db.mutate("INSERT INTO drop_box (text) VALUES (?)", [text])));
    assert.equal(await texts("drop_box"), "a,b,c,d,e,f");
  });

  await run("are made on the device, in the server's format and order", async (db) => {
    for (const [table, format] of [["u", /^\w{8}-\w{4}-7\w{3}-[89ab]\w{3}-\w{12}$/], ["l", /^[0-7][0-9A-HJKMNP-TV-Z]{25}$/]]) {
      await server.sql(`INSERT INTO app.ana.${table} (text) VALUES ('before')`);
      const writes = [..."abcdefgh"].map((text) => db.mutate(typed(`insert into "${table}" ("text") values (?), (?)`, text, ")")));
      const keys = await Promise.all(writes.map(({ key }) => key));
      await Promise.all(writes);
      await server.sql(`INSERT INTO app.ana.${table} (text) VALUES ('after')`);
      for (const key of keys) assert.match(key, format);
      assert.equal(await texts(table), `before,${[..."abcdefgh"].join(",),")},),after`);
      assert.deepEqual((await server.rows(`SELECT id FROM app.ana.${table} WHERE LENGTH(text) = 1 AND text <> ')' ORDER BY id`)).map(({ id }) => id), keys);
    }
    const counted = db.mutate(add, ["a"]);
    assert.match(await counted.key, /^pending:/);
    await counted;
  }, { deviceKeys: true });

  /** Queues an upload that gets no answer until `release` is called. */
  async function stalledUpload(db, device, table) {
    let release;
    const released = new Promise((done) => (release = done));
    device.intercept = ({ body }) => typeof body !== "string" && released;
    const upload = db.mutate(`INSERT INTO ${table} (text, photo) VALUES ('photo', FILE('p'))`, [], { files: { p: new Blob(["image"]) } });
    return { key: await upload.key, release: () => release() };
  }

  for (const table of ["m", "u"]) {
    await run(`let text overtake an upload to ${table}, but not the writes that depend on it`, async (db, device) => {
      const [insert, update] = [add, edit].map((sql) => sql.replace(" m ", ` ${table} `));
      const old = db.mutate(insert, ["old"]);
      await old;
      const { key, release } = await stalledUpload(db, device, table);
      const waiting = [db.mutate(update, ["caption", key])];
      await Promise.all([db.mutate(insert, ["text"]), db.mutate("REPLACE INTO given (id) VALUES (1)")]);
      waiting.push(db.mutate(`UPDATE ${table} SET text = UPPER(text)`), db.mutate(insert, ["last"]));
      await db.mutate("REPLACE INTO given (id) VALUES (2)");
      assert.equal(await texts(table), "old,text");
      release();
      await Promise.all(waiting);
      assert.deepEqual((await texts(table)).split(",").sort(), ["CAPTION", "OLD", "TEXT", "last"]);
    }, { store: false, deviceKeys: true });
  }

  await run("keep the order behind an upload with strictOrder", async (db, device) => {
    const { release } = await stalledUpload(db, device, "m");
    const text = db.mutate(add, ["text"]);
    await db.mutate(add, ["another owner's"], { group: "room" });
    release();
    await text;
    assert.equal(await texts(), "photo,text");
  }, { store: false, strictOrder: true });

  await run("report the edit of a deleted row until it is dismissed", async (db, device) => {
    const [{ id }] = (await db.mutate(add, ["a"])).rows;
    await db.mutate(edit, ["a", id]); // changes nothing
    await db.mutate("UPDATE m SET text = 'b' WHERE id = ? AND text = 'other'", [id]);
    await server.sql("DELETE FROM app.ana.m");
    const { rowCount, warnings } = await db.mutate(typed('update "m" set "text" = ? where "m"."id" = ?', "lost", id));
    assert.deepEqual([rowCount, /not found/.test(warnings)], [0, true]);
    const both = db.mutate([{ sql: add, params: ["kept"] }, typed(edit, "lost too", id)]);
    await both;
    db.close();
    const again = device.client();
    const writes = writesOf(again);
    await until(() => writes.refused.length > 0, "the stored writes");
    assert.deepEqual(writes.refused.map(({ error, statements }) => [error.code, ...statements.map(({ params }) => params[0])]),
      [["NOT_FOUND", "lost"], ["NOT_FOUND", "lost too"]]);
    await again.dismissWrite(both.id);
    await again.mutate(edit, ["edited", await both.key]);
    await server.sql(`INSERT INTO app.ana.m (id) VALUES (${id})`);
    await again.retryWrite(writes.refused[0].id);
    await until(async () => await texts() === "lost,edited" && writes.refused.length + writes.pending.length === 0, "the retried edit");
  });
});
