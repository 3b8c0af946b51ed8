import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { appServer, Device, secret, watch, writesOf } from "./device.mjs";
import { until } from "./server.mjs";

const createNotes = `CREATE TABLE app.notes (id BIGINT AUTO_INCREMENT PRIMARY KEY, chat BIGINT, text TEXT CHECK (text <> 'bad'),
  n INT NOT NULL DEFAULT 0, done BOOLEAN NOT NULL DEFAULT FALSE, FOREIGN KEY (chat) REFERENCES app.chats (id) ON DELETE CASCADE ENFORCED)`;
const all = "SELECT id, text FROM notes";
const ofChat = `${all} WHERE chat = $1`;
const room = { group: "room" };

test("rows by table", async (t) => {
  const server = await appServer(t, `CREATE TABLE app.chats (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT CHECK (text <> 'bad')); ${createNotes};
    CREATE TABLE app.counts (who TEXT PRIMARY KEY, text INT) WITH (AUTHOR = 'who');
    CREATE TABLE app.blobs (id INT PRIMARY KEY, text BYTES NOT NULL);
    CREATE TABLE app.big (id BIGINT PRIMARY KEY, text TEXT);
    CREATE TABLE app.cards (id UUID PRIMARY KEY DEFAULT UUID_V7(), text TEXT);
    CREATE STREAM TABLE app.typing (id INT PRIMARY KEY, text TEXT) WITH (TTL = '1h')`);
  const asAna = (sql) => server.sql(sql, "ana");
  const inRoom = (sql) => server.sql(`EXECUTE IN GROUP 'room' (${sql})`);
  const run = (name, f, options) => t.test(name, async (t) => {
    await asAna(`DELETE FROM app.chats; DELETE FROM app.notes; DELETE FROM app.counts; INSERT INTO app.chats VALUES (1, 'one'), (2, 'two');
      INSERT INTO app.notes (id, chat, text) VALUES (1, 1, 'a'), (2, 1, 'b'), (3, 2, 'c')`);
    const device = new Device(t, server);
    await f(await device.login("ana", options), device, t);
  });
  /** Opens a query until the server has answered it with these texts. */
  const open = async (db, sql, texts, options, method) => {
    const view = watch(db, sql, options, method);
    await until(() => view.state?.stored === false, `the server's answer to ${sql}`);
    await view.shows(texts);
    return view;
  };
  const visit = async (db, device, ...args) => {
    const view = await open(db, ...args);
    await device.stores("CREATE USER TABLE");
    view.handle();
  };
  const reloadOffline = (db, device, options) => {
    db.close();
    device.setOnline(false);
    return device.client(options);
  };
  /** Checks the first rows that a screen gets. */
  const first = async (db, sql, texts, options, method) => {
    const view = watch(db, sql, options, method);
    await until(() => view.rows ?? view.error, `rows of ${sql}`, 10_000);
    assert.equal(view.texts(view.history[0]), texts);
    return view;
  };
  const queue = (db, ...args) => {
    const write = db.mutate(...args);
    write.catch(() => undefined);
    return write.stored.then(() => write.key);
  };
  const onDevice = (device, text) => [...device.items.values()].some((value) => value.includes(text));

  await run("answer a query and a list that never ran", async (db, device) => {
    await visit(db, device, "SELECT * FROM notes", "a,b,c");
    const again = reloadOffline(db, device, { bigint: "bigint" });
    await queue(again, "INSERT INTO notes (chat, text) VALUES (1, 'new')");
    const view = await first(again, "SELECT id, text, n FROM notes WHERE chat = ? ORDER BY text DESC LIMIT 2", "new?,b", { params: [1] });
    assert.deepEqual([view.rows[1], view.state.incomplete, view.state.stored], [{ id: 2n, text: "b", n: 0 }, true, true]);
    const list = await first(again, all, "c,new?", { pageSize: 2 }, "list");
    assert.deepEqual(list.state, { hasOlder: true, hasNewer: false, stored: true, incomplete: true });
    await list.handle.loadOlder();
    await list.shows("a,b,c,new?");
    const [empty, sum] = [await first(again, ofChat, "", { params: [9] }), watch(again, "SELECT MAX(text) AS text FROM notes")];
    await asAna("INSERT INTO app.notes (id, chat, text) VALUES (4, 1, 'z')");
    device.setOnline(true);
    await Promise.all([view.shows("z,new"), sum.shows("z"), until(() => !list.state.stored && !empty.state.stored, "the server's answers")]);
    assert.deepEqual([view.state.incomplete, list.state.incomplete, sum.history.length], [undefined, undefined, 1]);
  });

  await run("answer a query like an open one before the schema has come", async (db, device) => {
    const view = watch(db, ofChat, { params: [1] });
    db.session.schemas.stop(true);
    await view.shows("a,b");
    device.setOnline(false);
    const other = await first(db, ofChat, "", { params: [2] });
    await queue(db, "INSERT INTO notes (chat, text) VALUES (2, 'hello')");
    await other.shows("hello?");
  });

  await run("don't stand in for a server that answers", async (db, device) => {
    await visit(db, device, ofChat, "a,b", { params: [1] });
    for (const method of ["live", "list"]) assert.equal((await first(db, all, "a,b,c", {}, method)).state.stored, false);
  });

  await run("join the columns of several queries", async (db, device) => {
    await visit(db, device, ofChat, "a,b", { params: [1] });
    await visit(db, device, "SELECT id, n FROM notes", "undefined,undefined,undefined");
    const view = await first(reloadOffline(db, device), "SELECT id, chat, text, n FROM notes", "a,b");
    assert.deepEqual(view.rows[0], { id: "1", chat: "1", text: "a", n: 0 });
  });

  for (const method of ["mutate", "query"]) {
    await run(`give a closed screen the writes of ${method}`, async (db, device) => {
      await visit(db, device, "SELECT id, text, n FROM notes", "a,b,c");
      await asAna("DELETE FROM app.notes WHERE id = 3");
      await db[method]("DELETE FROM notes WHERE id = 1");
      await db[method]("INSERT INTO notes (id, text) VALUES (7, 'saved')");
      await Promise.all([1, 2].map(() => db[method]("UPDATE notes SET n = n + 1 WHERE id = 2")));
      await db.mutate("DELETE FROM notes WHERE id = 3");
      const view = await first(reloadOffline(db, device), "SELECT id, text, n FROM notes", "b,saved");
      assert.equal(view.rows[0].n, 2);
      device.setOnline(true);
      await until(() => !view.state.stored, "the server's answer");
      await asAna("UPDATE app.notes SET text = 'last' WHERE id = 7");
      await view.shows("b,last");
      assert.deepEqual([...new Set(view.history.map(view.texts))], ["b,saved", "b,last"]);
    });
  }

  await run("apply the writes of query in commit order, whichever response comes first", async (db, device) => {
    await visit(db, device, "SELECT id, text, n FROM notes", "a,b,c");
    device.responses.shut = true;
    const writes = [];
    for (const set of ["n = n + 1", "n = n * 10"]) {
      writes.push(db.query(`UPDATE notes SET ${set} WHERE id = 2`));
      await until(() => device.responses.waiting.length === writes.length, "the write's commit");
    }
    device.responses.waiting.pop()();
    await writes[1];
    device.responses.open();
    await writes[0];
    const view = await first(reloadOffline(db, device), "SELECT id, text, n FROM notes", "a,b,c");
    assert.equal(view.rows[1].n, 10);
  });

  await run("keep a write whose change was lost", async (db, device) => {
    await visit(db, device, all, "a,b,c");
    await open(db, all, "a,b,c");
    device.messages.shut = true;
    await db.mutate("INSERT INTO notes (text) VALUES ('new')");
    await first(reloadOffline(db, device), all, "a,b,c,new");
  });

  await run("move a row between screens, count, upsert and cascade", async (db, device) => {
    const screens = [[`${all} WHERE NOT done`, "a,b,c"], [`${all} WHERE done = TRUE`, ""], ["SELECT id, n AS text FROM notes WHERE chat = 1", "0,0"],
      ["SELECT who, text FROM counts", ""], [`${all} WHERE chat = 2`, "c"]];
    for (const [sql, texts] of screens) await visit(db, device, sql, texts);
    const again = reloadOffline(db, device);
    const views = screens.map(([sql]) => watch(again, sql));
    await queue(again, "UPDATE notes SET done = TRUE WHERE id = 1");
    for (let i = 0; i < 2; i++) {
      await queue(again, "UPDATE notes SET n = n + 1 WHERE chat = 1");
      await queue(again, "INSERT INTO counts (text) VALUES (5) ON DUPLICATE KEY UPDATE text = text + 1");
    }
    await queue(again, "DELETE FROM chats WHERE id = 2");
    await Promise.all(["b?", "a?", "2?,2?", "6?", ""].map((texts, i) => views[i].shows(texts)));
    assert.equal(views[3].rows[0].who, "ana");
    device.setOnline(true);
    await Promise.all(["b", "a", "2,2", "6", ""].map((texts, i) => views[i].shows(texts)));
  });

  await run("count once when the change comes before the response, also after a reload", async (db, device) => {
    const sql = "SELECT id, n AS text FROM notes WHERE id = 1";
    await visit(db, device, sql, "0");
    const [view, plain] = [await open(db, sql, "0"), await open(db, sql, "0", { optimistic: false })];
    device.responses.shut = true;
    await queue(db, "UPDATE notes SET n = n + 1 WHERE id = 1");
    await plain.shows("1");
    const reloaded = await first(reloadOffline(db, device), sql, "1?");
    device.responses.open();
    device.setOnline(true);
    await reloaded.shows("1");
    assert.deepEqual([...view.history, ...reloaded.history].filter(([{ text }]) => text > 1), []);
  });

  await run("show a new row once if it was changed before the device saw it", async (db, device) => {
    await visit(db, device, "SELECT * FROM chats", "one,two");
    device.responses.shut = true;
    await queue(db, "INSERT INTO notes (text) VALUES ('mine')");
    await until(() => device.responses.waiting.length > 0, "the insert");
    await asAna("UPDATE app.notes SET text = 'changed' WHERE text = 'mine'");
    const view = watch(db, all);
    await device.stores("changed");
    device.responses.open();
    await view.shows("a,b,c,changed");
    assert.ok(view.history.every((rows) => rows.length <= 4));
  });

  await run("show such a row once in a second screen too", async (db, device) => {
    await visit(db, device, "SELECT * FROM chats", "one,two");
    device.responses.shut = true;
    await queue(db, "INSERT INTO notes (text) VALUES ('mine')");
    await until(() => device.responses.waiting.length > 0, "the insert");
    await asAna("UPDATE app.notes SET text = 'changed' WHERE text = 'mine'");
    const views = [watch(db, all)];
    await device.stores("changed");
    views.push(watch(db, "SELECT id, n AS other, text FROM notes"));
    await device.stores("other");
    device.responses.open();
    for (const view of views) await view.shows("a,b,c,changed");
    assert.deepEqual(views.flatMap(({ history }) => history).filter((rows) => rows.length > 4), []);
  });

  for (const [deviceKeys, early] of [[false, "changed,mine?"], [true, "changed"]]) {
    await run(`show such a row as ${early} while the response is late, and then once (deviceKeys: ${deviceKeys})`, async (db, device) => {
      await asAna("DELETE FROM app.cards");
      await visit(db, device, "SELECT * FROM cards", "");
      device.responses.shut = true;
      await queue(db, "INSERT INTO cards (text) VALUES ('mine')");
      await until(() => device.responses.waiting.length > 0, "the insert");
      await asAna("UPDATE app.cards SET text = 'changed'");
      const view = await open(db, "SELECT id, text FROM cards", early);
      device.responses.open();
      await view.shows("changed");
      assert.equal(Math.max(...view.history.map((rows) => rows.length)), deviceKeys ? 1 : 2);
    }, { deviceKeys });
  }

  await run("show a new row once if its own transaction changes it", async (db, device) => {
    await visit(db, device, "SELECT * FROM chats", "one,two");
    const [view, plain] = [await open(db, all, "a,b,c"), await open(db, all, "a,b,c", { optimistic: false })];
    device.responses.shut = true;
    const write = db.mutate([{ sql: "INSERT INTO notes (text) VALUES ('mine')" }, { sql: "UPDATE notes SET text = 'changed' WHERE text = 'mine'" }]);
    await plain.shows("a,b,c,changed");
    device.responses.open();
    await write;
    await view.shows("a,b,c,changed");
    assert.deepEqual(view.history.filter((rows) => rows.length > 4), []);
  });

  await run("show other rows while an insert gets no response, and another author's at once", async (db, device, t) => {
    await server.sql("CREATE TABLE app.posts (id BIGINT AUTO_INCREMENT PRIMARY KEY, who TEXT, text TEXT) WITH (AUTHOR = 'who')");
    const post = (user, text) => server.sql(`EXECUTE AS USER '${user}' IN GROUP 'room' (INSERT INTO app.posts (text) VALUES ('${text}'))`);
    const view = await open(db, "SELECT * FROM posts", "", room);
    await device.stores("AUTHOR");
    device.intercept = ({ body }) => (body.includes("INSERT") ? Promise.reject(new TypeError("offline")) : undefined);
    await queue(db, "INSERT INTO posts (text) VALUES ('mine')", [], room);
    await view.shows("mine?");
    t.mock.timers.enable({ apis: ["Date"], now: Date.now() }); // so that a hold would never end
    await post("ben", "of ben");
    await view.shows("of ben,mine?");
    t.mock.timers.reset();
    await post("ana", "elsewhere");
    await view.shows("of ben,elsewhere,mine?");
  });

  await run("tell a deleted row from one that has left, and never go back", async (db, device) => {
    await visit(db, device, "SELECT id, text, chat, done FROM notes", "a,b,c");
    await asAna("DELETE FROM app.notes WHERE id = 2; UPDATE app.notes SET text = 'C' WHERE id = 3");
    const undone = await open(db, `${all} WHERE done = FALSE`, "a,C");
    await asAna("UPDATE app.notes SET done = TRUE WHERE id = 1");
    await undone.shows("C");
    const again = reloadOffline(db, device);
    await first(again, "SELECT id, text, chat, done FROM notes", "a,C");
    await first(again, all, "a,C");
    await first(again, `${all} WHERE NOT done`, "C");
  });

  for (const sql of [`${ofChat} ORDER BY text`, `${all} WHERE chat IN (SELECT id FROM chats WHERE id = $1)`,
    "SELECT id, text, (SELECT COUNT(*) FROM chats) AS chats FROM notes WHERE chat = $1"]) {
    await run(`stay when they leave, and go when they are deleted from ${sql}`, async (db, device) => {
      await visit(db, device, "SELECT * FROM notes", "a,b,c");
      const view = await open(db, sql, "a,b", { params: [1] });
      await asAna("BEGIN; UPDATE app.notes SET chat = 2 WHERE id = 1; DELETE FROM app.notes WHERE id = 2; COMMIT");
      await view.shows("");
      await first(reloadOffline(db, device), "SELECT * FROM notes", "a,c");
    });
  }

  await run("make a stored result incomplete if one may only have moved", async (db, device) => {
    await visit(db, device, "SELECT * FROM notes", "a,b,c");
    await asAna("UPDATE app.notes SET chat = 2 WHERE id = 1");
    await visit(db, device, ofChat, "b", { params: [1] });
    const view = await first(reloadOffline(db, device), "SELECT * FROM notes", "b,c");
    assert.equal(view.state.incomplete, true);
    device.setOnline(true);
    await view.shows("a,b,c");
    assert.equal(view.state.incomplete, undefined);
  });

  await run("keep the values of subqueries when they move to another screen", async (db, device) => {
    const sql = "SELECT n.id, (SELECT c.text FROM chats c WHERE c.id = n.id) AS text FROM notes n WHERE n.chat = $1";
    await visit(db, device, all, "a,b,c");
    const [from, to] = [await open(db, sql, "one,two", { params: [1] }), await open(db, sql, "null", { params: [2] })];
    device.setOnline(false);
    await queue(db, "UPDATE notes SET chat = 2 WHERE id = 1");
    await Promise.all([from.shows("two"), to.shows("one?,null")]);
    assert.equal(to.state.incomplete, undefined);
  });

  for (const [write, texts, incomplete, final] of [
    ["DELETE FROM notes WHERE id = 1", "b", true, "b,c"],
    ["UPDATE notes SET text = 'z' WHERE id = 1", "b,z?", true, "b,c"],
    ["UPDATE notes SET text = 'A' WHERE id = 2", "A?,a", undefined, "A,a"],
    ["INSERT INTO notes (text) VALUES ('A')", "A?,a", undefined, "A,a"],
  ]) {
    await run(`say whether a LIMIT may lack one after ${write}`, async (db, device) => {
      await visit(db, device, all, "a,b,c");
      const view = await open(db, `${all} ORDER BY text LIMIT 2`, "a,b");
      device.setOnline(false);
      await queue(db, write);
      await view.shows(texts);
      assert.equal(view.state.incomplete, incomplete);
      device.setOnline(true);
      await view.shows(final);
      await until(() => !view.state.incomplete, "a complete result");
    });
  }

  await run("make an inner join incomplete while they are unsent", async (db, device) => {
    const view = await open(db, "SELECT n.id, n.text FROM notes n JOIN chats c ON c.id = n.chat WHERE c.id = 1 ORDER BY n.text", "a,b");
    device.setOnline(false);
    await queue(db, "INSERT INTO notes (chat, text) VALUES (1, 'd')");
    await until(() => view.state.incomplete, "an incomplete result");
    device.setOnline(true);
    await view.shows("a,b,d");
    await until(() => !view.state.incomplete, "a complete result");
  });

  await run("are shared with a query over all groups, and go with the group", async (db, device) => {
    await inRoom("INSERT INTO app.notes (id, text) VALUES (1, 'of the room'), (2, 'gone')");
    await visit(db, device, all, "of the room,gone", room);
    await inRoom("DELETE FROM app.notes WHERE id = 2");
    await visit(db, device, "SELECT * FROM app.groups.notes", "of the room");
    await visit(db, device, all, "a,b,c");
    await db.mutate("INSERT INTO notes (id, text) VALUES (3, 'also the room')", [], room);
    const again = reloadOffline(db, device);
    const views = [await first(again, all, "of the room,also the room", room), await first(again, "SELECT * FROM app.groups.notes", "of the room,also the room"),
      await first(again, "SELECT _owner, id, text FROM app.groups.notes WHERE id > 1", "also the room")];
    assert.equal(views[2].rows[0]._owner, "room");
    for (const view of views) view.handle();
    await server.sql("ALTER GROUP 'room' DROP MEMBER 'ana'");
    device.setOnline(true);
    await open(again, all, "a,b,c");
    await until(() => !onDevice(device, "the room"), "no rows of the group", 10_000).finally(() => server.sql("ALTER GROUP 'room' ADD MEMBER 'ana'"));
  });

  for (const method of ["live", "list"]) {
    await run(`follow a temporary key in ${method}, also after a reload`, async (db, device) => {
      await visit(db, device, "SELECT * FROM chats", "one,two");
      device.setOnline(false);
      const [chat, refused] = [await queue(db, "INSERT INTO chats (text) VALUES ('new')"), await queue(db, "INSERT INTO chats (text) VALUES ('bad')")];
      await first(db, ofChat, "", { params: [chat] }, method);
      await queue(db, "INSERT INTO notes (chat, text) VALUES ($1, 'hello')", [chat]);
      const again = reloadOffline(db, device);
      const view = await first(again, ofChat, "hello?", { params: [chat] }, method);
      const failed = await first(again, ofChat, "", { params: [refused] }, method);
      device.setOnline(true);
      await until(() => !view.state.stored && failed.error, "the server's answers");
      await view.shows("hello");
      assert.deepEqual([...new Set(view.history.map((rows) => rows.map((row) => row.text).join()))], ["hello"]);
      assert.deepEqual([failed.error.code, /CHECK/i.test(failed.error.message)], ["NOT_FOUND", true]);
      const sent = await server.rows("SELECT * FROM system.live_queries");
      assert.ok(sent.length > 0 && !JSON.stringify(sent).includes("pending:"));
      again.close();
      await open(device.client(), ofChat, "hello", { params: [chat] }, method);
    });
  }

  await run("stay off the device with store: false, and go when the login ends", async (db, device) => {
    await visit(db, device, "SELECT * FROM chats", "one,two");
    const view = await open(db, all, "a,b,c", { store: false });
    await db.mutate("INSERT INTO notes (id, text) VALUES (9, 'private')");
    await view.shows("a,b,c,private");
    await db.mutate("INSERT INTO chats VALUES (9, 'public')");
    await device.stores("public");
    assert.deepEqual([...device.items].filter(([key, value]) => key.includes("bucket/app.notes") || value.includes("private")), []);
    await server.sql(`ALTER USER 'ana' SET PASSWORD '${secret}'`);
    await until(() => ![...device.items.keys()].some((key) => /\/(bucket|table|rows)\//.test(key)), "no rows", 20_000);
  });

  for (const change of ["ALTER TABLE app.notes DROP COLUMN n; ALTER TABLE app.notes ADD COLUMN n INT NOT NULL DEFAULT 0", `DROP TABLE app.notes; ${createNotes}`]) {
    await run(`are deleted after ${change.slice(0, 20)}`, async (db, device) => {
      await asAna("UPDATE app.notes SET text = 'earlier'");
      await visit(db, device, "SELECT * FROM notes", "earlier,earlier,earlier");
      db.close();
      await server.sql(change);
      const again = device.client();
      await open(again, "SELECT * FROM chats", "one,two");
      await until(() => !onDevice(device, "earlier"), "no rows of the old table", 10_000);
      await first(reloadOffline(again, device), "SELECT * FROM notes", "");
    });
  }

  await run("stay when only an index changes", async (db, device) => {
    await visit(db, device, ofChat, "c", { params: [2] });
    await open(db, ofChat, "a,b", { params: [1] });
    const schema = () => [...device.items].find(([key]) => key.endsWith("schema/app.notes"))[1];
    await server.sql("CREATE INDEX by_n ON app.notes (n)");
    await until(() => schema().includes("by_n"), "the new index");
    await server.sql("DROP INDEX by_n ON app.notes");
    await until(() => !schema().includes("by_n"), "no index");
    const again = reloadOffline(db, device);
    for (const [chat, texts] of [[1, "a,b"], [2, "c"]]) assert.equal((await first(again, ofChat, texts, { params: [chat] })).state.incomplete, undefined);
    await first(again, all, "a,b,c");
  });

  await run("of an open query are stored again after ALTER TABLE", async (db, device) => {
    const queries = [[all, "a,b,c"], ["SELECT MAX(text) AS text FROM notes", "c"]];
    for (const query of queries) await open(db, ...query);
    await device.stores("CREATE USER TABLE");
    await server.sql("ALTER TABLE app.notes ALTER COLUMN n SET DEFAULT 7531");
    await device.stores("7531");
    await db.query("SELECT 1");
    const again = reloadOffline(db, device);
    for (const query of queries) assert.equal((await first(again, ...query)).state.incomplete, undefined);
    await server.sql("ALTER TABLE app.notes ALTER COLUMN n SET DEFAULT 0");
  });

  await run("are stored if a subquery reads a table with a lower schema version", async (db, device) => {
    await server.sql("ALTER TABLE app.notes ALTER COLUMN done SET DEFAULT TRUE; ALTER TABLE app.notes ALTER COLUMN done SET DEFAULT FALSE");
    const sql = "SELECT n.id, n.text, (SELECT COUNT(*) FROM chats c WHERE c.id = n.chat) AS chats FROM notes n";
    await visit(db, device, sql, "a,b,c");
    const again = reloadOffline(db, device);
    assert.equal((await first(again, sql, "a,b,c")).state.incomplete, undefined);
    await first(again, all, "a,b,c");
  });

  await run("stay when a query with a subquery resumes, and answer one that never ran", async (db, device) => {
    const sql = "SELECT n.id, n.text, (SELECT COUNT(*) FROM notes r WHERE r.n = n.id) AS replies FROM notes n WHERE n.chat = $1";
    await visit(db, device, sql, "c", { params: [2] });
    await visit(db, device, sql, "a,b", { params: [1] });
    await asAna("INSERT INTO app.notes (id, chat, text) VALUES (4, 1, 'd')");
    await visit(db, device, sql, "a,b,d", { params: [1] });
    const again = reloadOffline(db, device);
    assert.equal((await first(again, sql, "c", { params: [2] })).state.incomplete, undefined);
    const unseen = await first(again, `${sql} AND n.id > 1`, "b,d", { params: [1] });
    assert.deepEqual([unseen.rows[0].replies, unseen.state.incomplete], ["0", true]);
  });

  await run("of a stream are not shown after they have expired", async (db, device, t) => {
    await asAna("INSERT INTO app.typing VALUES (1, 'typing')");
    await visit(db, device, "SELECT * FROM typing", "typing");
    const again = reloadOffline(db, device);
    await first(again, "SELECT * FROM typing", "typing");
    const now = Date.now;
    t.mock.method(Date, "now", () => now() + 3_700_000);
    await first(again, "SELECT * FROM typing", "");
  });

  await run("cost what has changed, and are limited", async (db, device, t) => {
    const fill = (from, count) => asAna(`INSERT INTO app.big WITH RECURSIVE s(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM s WHERE n < 99)
      SELECT ${from} + a.n * 100 + b.n, 'some words' FROM s a, s b WHERE a.n * 100 + b.n < ${count}`);
    const size = (part) => [...device.items].reduce((sum, [key, value]) => sum + (key.includes(part) ? value.split("some words").length - 1 : 0), 0);
    for (let i = 0; i < 6; i++) await fill(i * 10_000, 10_000);
    const views = [0, 1, 2, 3, 4].map((i) => watch(db, "SELECT * FROM big WHERE id >= ? AND id < ?", { params: [i * 10_000, (i + 1) * 10_000] }));
    await until(() => size("bucket/") === 50_000 && size("rows/") === 50_000, "all rows are stored");
    let written = 0;
    const { setItem } = device.storage;
    device.storage.setItem = (key, value) => setItem(key, value, written += value.length);
    const started = performance.now();
    const write = db.mutate("UPDATE big SET text = 'edited' WHERE id = 25000");
    await until(() => views[2].rows[5000].text === "edited", "the edit");
    t.diagnostic(`an edit among 50,000 rows showed after ${Math.round(performance.now() - started)} ms`);
    await write;
    await until(() => size("rows/") === 49_999, "the edit is stored");
    t.diagnostic(`it wrote ${written} of ${[...device.items.values()].join("").length} bytes`);
    assert.ok(written < 200_000, `${written} bytes`);
    for (const view of views) view.handle();
    watch(db, "SELECT * FROM big WHERE id >= 50000");
    await until(() => size("rows/") === 10_000 && size("bucket/") <= 40_000, "old rows are removed");
    const view = watch(reloadOffline(db, device), "SELECT * FROM big WHERE id >= 50000");
    await until(() => view.rows, "the stored result");
    assert.deepEqual([view.rows.length, view.state.incomplete], [10_000, undefined]);
  });

  await run("have no placeholders in a query that is not optimistic", async (db, device) => {
    const view = await open(db, "SELECT id, text FROM blobs", "", { optimistic: false });
    await device.stores("CREATE USER TABLE");
    device.messages.shut = true;
    await db.mutate("INSERT INTO blobs VALUES (1, UNHEX('61'))");
    device.setOnline(false);
    const optimistic = watch(db, "SELECT text, id FROM blobs");
    await until(() => optimistic.rows?.length === 1, "the confirmed row");
    view.handle();
    const reopened = watch(db, "SELECT id, text FROM blobs", { optimistic: false });
    await until(() => reopened.rows, "the stored result");
    device.messages.open();
    device.setOnline(true);
    await reopened.shows("YQ==");
    assert.deepEqual([...view.history, ...reopened.history].flat().filter(({ text }) => text !== "YQ=="), []);
    device.setOnline(false);
    db.mutate("INSERT INTO blobs VALUES (2, ?)", [Uint8Array.of(98)]).catch(() => undefined); // the client is closed first
    await optimistic.shows("YQ==,Yg==?");
    await assert.rejects(db.mutate("INSERT INTO notes (n) VALUES (?)", [NaN]), { code: "INVALID_PARAMETER" });
  });

  await t.test("of release 0.3 open with their outbox", async (t) => {
    await asAna("DELETE FROM app.notes; DELETE FROM app.chats; INSERT INTO app.chats VALUES (1, 'one'); INSERT INTO app.notes (id, chat, text) VALUES (1, 1, 'a'), (2, 1, 'b'), (3, 1, 'c')");
    // The client of release 0.3 stored this after it had shown these rows, and queued four writes offline.
    const recorded = readFileSync(new URL("store-0.3.json", import.meta.url), "utf8").replaceAll("SERVER_URL", server.url);
    const device = new Device(t, server);
    device.items = new Map(JSON.parse(recorded));
    device.setOnline(false);
    const db = device.client({ auth: { user: "ana", password: secret }, saveLogin: false });
    const views = [await first(db, ofChat, "B?,c,edited?", { params: [1] }), await first(db, all, "B?,c,edited?", { pageSize: 2 }, "list")];
    device.setOnline(true);
    const writes = writesOf(db);
    await Promise.all(views.map((view) => view.shows("B,c,edited")));
    assert.deepEqual([writes.refused, await server.rows("SELECT text FROM app.notes ORDER BY id", "ana")], [[], [{ text: "B" }, { text: "c" }, { text: "edited" }]]);
  });
});

test("a new row shows once if a query resumes with its changed form", async (t) => {
  const server = await appServer(t, `CREATE TABLE app.likes (id BIGINT PRIMARY KEY, note BIGINT);
    CREATE TABLE app.notes (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT)`);
  // Without an earlier definition, a table that is under a minute old resumes with a snapshot.
  await server.sql("CREATE INDEX by_text ON app.notes (text); CREATE INDEX by_note ON app.likes (note)");
  await server.sql("INSERT INTO app.notes (text) VALUES ('a'), ('b'), ('c')", "ana");
  const device = new Device(t, server);
  const db = await device.login("ana");
  const view = watch(db, "SELECT n.id, n.text, (SELECT COUNT(*) FROM likes l WHERE l.note = n.id) AS likes FROM notes n ORDER BY n.id");
  await view.shows("a,b,c");
  await device.stores("by_text"); // the schema
  device.responses.shut = device.messages.shut = true;
  const insert = db.mutate("INSERT INTO notes (text) VALUES ('mine')");
  await until(() => device.responses.waiting.length > 0, "the insert");
  device.setOnline(false);
  await server.sql("UPDATE app.notes SET text = 'changed' WHERE text = 'mine'", "ana");
  device.messages.open();
  device.setOnline(true);
  await device.stores("changed");
  device.responses.open();
  await insert;
  await view.shows("a,b,c,changed");
  assert.deepEqual(view.history.filter((rows) => rows.length > 4), []);
  assert.deepEqual(device.received.filter(({ type }) => type.includes("resync")), []);
});
