// Live queries over all groups of a user.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../dist/index.js";
import { Proxy } from "./proxy.mjs";
import { random, Server, tokenOf, until } from "./server.mjs";
import { change, stage } from "./stage.mjs";

test("all groups of a user", async (t) => {
  const server = await Server.start(t);
  const proxy = await Proxy.start(t, server.url);
  await server.sql("CREATE NAMESPACE app; CREATE USER TABLE app.t (id BIGINT PRIMARY KEY, text TEXT)");
  for (const g of ["a", "b", "c", "d"]) {
    await server.sql(`CREATE GROUP '${g}'`);
    await server.sql(`INSERT INTO app."${g}".t (id, text) VALUES (1, '${g}1'), (2, '${g}2'), (3, '${g}3')`);
  }
  const join = (g) => server.sql(`ALTER GROUP '${g}' ADD MEMBER 'alice' ROLE writer`);
  const leave = (g) => server.sql(`ALTER GROUP '${g}' DROP MEMBER 'alice'`);
  await join("b");
  await join("a");
  const client = () => {
    const c = createClient({ url: proxy.url, auth: { getToken: () => tokenOf("alice") }, minBackoffMs: 1, maxBackoffMs: 50 });
    t.after(() => c.close());
    return c;
  };
  const c = client();
  const events = [];
  const told = (type) => events.filter((e) => e.type === type).length;
  const s = c.subscribe("SELECT * FROM app.groups.t", (e) => events.push(e), { lastRows: 2 });
  const follow = (sql, options) => {
    const f = { text: "" };
    f.stop = c.live(sql, (rows) => (f.text = rows.map((r) => Object.values(r).join("-")).join(" ")),
      { onError: (e) => (f.error = e), ...options });
    f.shows = (text) => until(() => f.error || f.text === text, text).catch(() => 0)
      .then(() => assert.equal(f.error?.message ?? f.text, text));
    return f;
  };
  const all = follow("SELECT _owner, id, text FROM app.groups.t WHERE id > 1");
  const last = follow("SELECT _owner, id FROM app.groups.t", { lastRows: 1 });
  const counts = follow("SELECT _owner, COUNT(*) AS n, MAX(id) AS newest FROM app.groups.t GROUP BY _owner");
  const cut = async (meanwhile) => {
    let lost = false;
    c.onConnection((open) => (lost ||= !open));
    await until(() => lost || proxy.cut(), "a lost connection"); // there may be none to cut just now
    await meanwhile?.();
  };

  await t.test("are one result, with equal keys apart", async () => {
    await all.shows("a-2-a2 a-3-a3 b-2-b2 b-3-b3");
    await last.shows("a-3 b-3");
    await counts.shows("a-3-3 b-3-3");
    await server.sql("UPDATE app.\"a\".t SET text = 'A' WHERE id = 3");
    await server.sql("UPDATE app.\"b\".t SET text = 'old' WHERE id = 1");
    await server.sql("DELETE FROM app.\"b\".t WHERE id = 3");
    await all.shows("a-2-a2 a-3-A b-2-b2");
    await last.shows("a-3");
    await counts.shows("a-3-3 b-2-2");
  });

  await t.test("come with the rows of one that is joined, and lose those of one that is left", async () => {
    await join("c");
    await all.shows("a-2-a2 a-3-A b-2-b2 c-2-c2 c-3-c3");
    await last.shows("a-3 c-3");
    await counts.shows("a-3-3 b-2-2 c-3-3");
    await server.sql("UPDATE app.\"c\".t SET text = 'old' WHERE id = 1");
    await leave("a");
    await all.shows("b-2-b2 c-2-c2 c-3-c3");
    await last.shows("c-3");
    await counts.shows("b-2-2 c-3-3");
    await until(() => events.some((e) => e.leftGroup === "a"), "the departure");
    const entered = events.filter((e) => e.reason === "enter");
    assert.deepEqual(entered.map((e) => [e.type, e.rows[0]._owner, e.rows[0].id, e.commit]),
      [["insert", "c", "2", false], ["insert", "c", "3", true]]);
  });

  await t.test("go on behind a lost connection", async () => {
    await until(() => s.cursor, "a cursor");
    const before = events.length;
    for (let i = 10; i < 30; i++) {
      await server.sql(`INSERT INTO app."b".t (id, text) VALUES (${i}, 'x')`);
      await server.sql(`INSERT INTO app."c".t (id, text) VALUES (${i}, 'x')`);
      if (i % 5 === 1) proxy.cutAfter(i * 20);
      if (i % 5 === 4) await cut(() => server.sql(`UPDATE app."c".t SET text = 'y' WHERE id = ${i}`));
    }
    await counts.shows("b-22-29 c-23-29");
    await until(() => events.filter((e) => e.type === "update" && e.rows[0].text === "y").length === 4, "the last update");
    const since = events.slice(before);
    assert.deepEqual(since.filter((e) => e.type !== "insert" && e.type !== "update"), []);
    for (const g of ["b", "c"]) {
      assert.deepEqual(since.filter((e) => e.type === "insert" && e.rows[0]._owner === g).map((e) => Number(e.rows[0].id)),
        Array.from({ length: 20 }, (_, i) => i + 10), `each row of ${g} once`);
    }
    const answer = await server.rows("SELECT _owner, id, text FROM app.groups.t WHERE id > 1 ORDER BY _owner, id", "alice");
    await all.shows(answer.map((r) => Object.values(r).join("-")).join(" "));
  });

  await t.test("are others after a time without a connection", async () => {
    await cut(() => join("d"));
    await counts.shows("b-22-29 c-23-29 d-3-3");
    await cut(() => leave("c"));
    await counts.shows("b-22-29 d-3-3");
    await until(() => /^b.* d-3$/.test(last.text) && !last.text.includes("c"), "the last rows of two groups");
    await server.crash();
    await server.sql("TRUNCATE TABLE app.t");
    await counts.shows("");
    await server.sql("INSERT INTO app.\"d\".t (id) VALUES (1)");
    await counts.shows("d-1-1");
    await last.shows("d-1");
  });

  await t.test("can be followed from a cursor", async () => {
    const cursor = await until(() => s.cursor, "a cursor");
    const later = [];
    const again = client().subscribe("SELECT * FROM app.groups.t", (e) => later.push(e), { from: cursor });
    await server.sql("INSERT INTO app.\"b\".t (id) VALUES (7)");
    await until(() => later.length, "what was new");
    assert.deepEqual(later.map((e) => [e.type, e.rows[0]._owner, e.rows[0].id]), [["insert", "b", "7"]]);
    again.close();
    const other = client().subscribe("SELECT * FROM app.t", () => undefined, { from: cursor });
    await until(() => /^\d+$/.test(other.cursor), "a cursor of the query that it was not for");
  });
});

test("all groups on a bad network end as the tables are", async (t) => {
  const seed = Number(process.env.SEED ?? Date.now() % 1e9);
  t.diagnostic(`seed ${seed}`);
  const rand = random(seed);
  const server = await Server.start(t);
  const proxy = await Proxy.start(t, server.url);
  await server.sql("CREATE NAMESPACE app; CREATE USER TABLE app.t (id BIGINT PRIMARY KEY, n INT, text TEXT)");
  const groups = ["a", "b", "c", "d", "e"];
  const member = new Set();
  for (const g of groups) await server.sql(`CREATE GROUP '${g}'`);
  const c = createClient({ url: proxy.url, auth: { token: tokenOf("alice") }, minBackoffMs: 1, maxBackoffMs: 50 });
  t.after(() => c.close());
  const live = [["SELECT * FROM app.groups.t", { batchSize: 2 }], ["SELECT * FROM app.groups.t WHERE n > 2", { policy: "conflate" }],
    ["SELECT _owner, n, COUNT(*) AS many FROM app.groups.t GROUP BY _owner, n", {}]].map(([sql, options]) => {
    const f = { sql };
    c.live(sql, (rows) => (f.rows = rows), { ...options, onError: (e) => (f.error = e) });
    return f;
  });
  for (let i = 1; i <= 400; i++) {
    const g = groups[rand(5)];
    const id = rand(12);
    const table = `app."${g}".t`;
    const write = [
      `REPLACE INTO ${table} (id, n, text) VALUES (${id}, ${rand(6)}, 'ä'), (${id + 9}, NULL, '')`,
      `UPDATE ${table} SET n = n + 1 WHERE id > ${id}`,
      `UPDATE ${table} SET text = CONCAT(text, ' größe ${i}') WHERE id = ${id}`,
      `DELETE FROM ${table} WHERE id BETWEEN ${id} AND ${id + 1}`,
    ][rand(4)];
    await server.sql(write);
    switch (rand(16)) {
      case 0: proxy.cut(); break;
      case 1: proxy.cutAfter(rand(2000)); break;
      case 2:
        await server.sql(`ALTER GROUP '${g}' ${member.delete(g) ? "DROP" : member.add(g) && "ADD"} MEMBER 'alice'`);
    }
    if (i === 200) await server.crash();
  }
  const text = (rows) => (rows ?? []).map((r) => JSON.stringify(r)).sort().join("\n");
  for (const f of live) {
    const want = text(await server.rows(f.sql, "alice"));
    await until(() => text(f.rows) === want, f.sql, 20_000)
      .catch(() => assert.fail(`${f.sql}: ${f.error ?? ""}\n${text(f.rows)}\nis not\n${want}`));
  }
});

test("changes that are told again are passed over by the seq of their group", async (t) => {
  const { c, socket } = stage(t);
  const events = [];
  const s = c.subscribe("SELECT", (e) => events.push(e.leftGroup ?? e.rows.map((r) => r._owner + r.id).join()));
  const insert = (id, seq, _owner, key, more) => change(id, seq, "insert", { rows: [{ _owner, id: key }], ...more });
  const progress = (id, cursor) => ({ type: "progress", subscription_id: id, seq: "0", cursor });
  const one = await socket(1);
  await one.got("subscribe");
  one.say({ type: "subscription_ack", subscription_id: "s1", schema: [], schema_version: 1 },
    { type: "initial_data_batch", subscription_id: "s1", rows: [], batch_control: { status: "ready", cursor: "A1" } },
    insert("s1", 900, "a", 1), insert("s1", 100, "b", 1), insert("s1", 0, "b", 2), insert("s1", 101, "b", 3, { commit: false }));
  one.onclose({ code: 1006, reason: "" });
  const two = await socket(2);
  assert.deepEqual((await two.got("subscribe")).subscription.options, { cursor: "A1" });
  two.say({ type: "subscription_ack", subscription_id: "s2", schema: [], schema_version: 1 },
    insert("s2", 900, "a", 1), insert("s2", 100, "b", 1), insert("s2", 101, "b", 3, { commit: false }), insert("s2", 101, "b", 4),
    progress("s2", "A2"), change("s2", 900, "delete", { reason: "leave", old_values: [{ _owner: "a" }] }));
  assert.deepEqual(events, ["", "a1", "b1", "b2", "b3", "b4", "a"]);
  assert.equal(s.cursor, undefined, "A2 still has the rows of the group");
  two.say(progress("s2", "A3"), insert("s2", 0, "a", 1, { commit: false, reason: "enter" }), insert("s2", 900, "a", 2, { reason: "enter" }));
  assert.deepEqual(events.slice(7), ["a1", "a2"]);
  two.say({ type: "unsubscribed", subscription_id: "s2", reason: "shutting_down", cursor: "A4" });
  assert.deepEqual((await two.got("subscribe", 2)).subscription.options, { cursor: "A4" });
});
