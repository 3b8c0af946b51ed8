// A backlog of writes takes few requests, and each write is still applied once, in order, with its own result.
import assert from "node:assert/strict";
import { test } from "node:test";
import { appServer, Device, secret, writesOf } from "./device.mjs";
import { random, until, wait } from "./server.mjs";

const steps = Number(process.env.KALAM_TEST_STEPS ?? 150);
const add = "INSERT INTO m (text) VALUES ($1)";
const tables = `CREATE TABLE app.m (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT CHECK (text <> 'bad'));
  CREATE STREAM TABLE app.s (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT) WITH (TTL = '600s');
  CREATE PROCEDURE app.say(v TEXT) COMMIT ON RETURN DO (INSERT INTO app.m (text) VALUES (v));
  CREATE PROCEDURE app.remove(v TEXT) DO (DELETE FROM app.m WHERE text = v);
  GRANT EXECUTE ON PROCEDURE app.say TO user, writer; GRANT EXECUTE ON PROCEDURE app.remove TO user, writer;
  CREATE NAMESPACE other; CREATE TABLE other.m (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT)`;

const numbers = (count) => Array.from({ length: count }, (_, n) => `t${n}`);
const textsOf = async (server, table = "app.ana.m") => (await server.rows(`SELECT text FROM ${table} ORDER BY id`)).map(({ text }) => text);

/** Stores writes without a network. Each outcome is the write's result, or its error. */
async function backlog(device, db, writes) {
  device.setOnline(false);
  const mutations = writes.map((args) => db.mutate(...args));
  const outcomes = Promise.all(mutations.map((mutation) => mutation.catch((error) => error)));
  await Promise.all(mutations.map(({ stored }) => stored));
  return { mutations, outcomes };
}

/** Loses the responses to batches, and resolves when the server has run one. */
function loseBatch(device) {
  return new Promise((done) => {
    device.intercept = async (init) => {
      if (!(JSON.parse(init.body).statements?.length > 1)) return undefined;
      await (await fetch(`${device.url}/v1/api/sql`, init)).text();
      done();
      throw new TypeError("the response was lost");
    };
  });
}

async function drained(db) {
  const writes = writesOf(db);
  await db.mutate("DELETE FROM m WHERE FALSE");
  await until(() => writes.pending.length === 0, "the end of all writes");
  return writes;
}

test("batches", async (t) => {
  const server = await appServer(t, tables);
  const run = (name, f) => t.test(name, async (t) => {
    await server.sql("TRUNCATE app.m; TRUNCATE other.m");
    const device = new Device(t, server);
    await f(await device.login("ana"), device, t);
  });

  await run("send 1,000 writes in a few requests", async (db, device, t) => {
    const texts = numbers(1000);
    const { outcomes } = await backlog(device, db, texts.map((text) => [add, [text]]));
    let requests = 0;
    device.intercept = async ({ body }) => {
      if (body.includes("kalam-seq")) requests++;
      await wait(50); // the latency
    };
    const start = Date.now();
    device.setOnline(true);
    const results = await outcomes;
    t.diagnostic(`${requests} requests in ${Date.now() - start} ms`);
    assert.ok(requests <= 20, `${requests} requests`);
    assert.deepEqual(await server.rows("SELECT id, text FROM app.ana.m ORDER BY id"), results.map(({ rows }, i) => ({ id: rows[0].id, text: texts[i] })));
  });

  await run("refuse only the writes that fail, and repeat nothing", async (db, device) => {
    const { outcomes } = await backlog(device, db, [
      ...numbers(4).map((text) => [add, [text]]),
      ["DELETE FROM m WHERE text = 'late'"], ["CALL remove('late')"], [add, ["late"]], ["INSERT INTO s (text) VALUES ('once')"], [add, ["bad"]],
      ["CALL say($1)", ["said"]], ["INSERT INTO m (text) VALUES ("], ["INSERT INTO m (text) VALUES (,)"], [add, ["\ud800"]], [add, []],
      [add, ["elsewhere"], { namespace: "other" }], [[{ sql: add, params: ["x"] }, { sql: add, params: ["y"] }]], [add, ["last"]],
    ]);
    device.setOnline(true);
    const results = await outcomes;
    assert.deepEqual(results.flatMap(({ code }, i) => (code ? [i] : [])), [8, 10, 11, 12, 13]);
    assert.deepEqual([results[4].rowCount, results[8].code, results[8].statement], [0, "CHECK_VIOLATION", 1]);
    assert.deepEqual(await textsOf(server), [...numbers(4), "late", "said", "x", "y", "last"]);
    assert.deepEqual([await textsOf(server, "app.ana.s"), await textsOf(server, "other.ana.m")], [["once"], ["elsewhere"]]);
  });

  await run("survive a reload and a cancelled write after a lost response", async (db, device) => {
    const texts = numbers(100);
    const { mutations } = await backlog(device, db, texts.map((text) => [add, [text]]));
    const lost = loseBatch(device);
    device.setOnline(true);
    await lost;
    for (const i of [3, 10, 80]) assert.equal(await db.cancelWrite(mutations[i].id), true);
    db.close();
    device.intercept = () => undefined;
    assert.deepEqual((await drained(device.client())).refused, []);
    assert.deepEqual(await textsOf(server), texts.filter((text) => text !== "t80"));
  });

  await run("get smaller for a proxy's limit", async (db, device) => {
    const texts = numbers(30).map((text) => text.padEnd(1000));
    const { outcomes } = await backlog(device, db, texts.map((text) => [add, [text]]));
    device.intercept = ({ body }) => body.length > 8000 && new Response("", { status: 413 });
    device.setOnline(true);
    await outcomes;
    assert.deepEqual(await textsOf(server), texts);
  });

  await run("make a tab of release 0.3 wait, by a reference to the write's own key", async (db, device) => {
    await db.mutate(add, ["loads the schema"]);
    await until(() => [...device.items.keys()].some((key) => key.endsWith("schema/app.m")), "the schema is stored"); // the write may end first
    const { mutations } = await backlog(device, db, numbers(6).map((text) => [add, [text]]));
    const stored = [...device.items].filter(([key]) => key.includes("/outbox/")).map(([, value]) => JSON.parse(value));
    assert.deepEqual(stored.map(({ statements }) => statements[1]?.params[0]), mutations.map(({ id }, i) => (i > 3 ? `pending:${id}.0.0` : undefined)));
    assert.ok(writesOf(db).pending.every(({ statements }) => statements.length === 1));
  });

  for (const seed of [1, 2, 3]) {
    await run(`agree with a model despite lost responses and reloads, seed ${seed}`, async (db, device) => {
      const [next, luck] = [random(seed), random(seed + 100)];
      const owners = { ana: [], room: [] };
      let refused = 0;
      device.intercept = async (init) => {
        const fate = luck(8);
        if (fate === 0) await (await fetch(`${device.url}/v1/api/sql`, init)).text();
        if (fate < 2) throw new TypeError("the connection was lost");
      };
      device.setOnline(false);
      for (let step = 0; step < steps; step++) {
        const owner = next(4) === 0 ? "room" : "ana";
        const [rows, kind, text] = [owners[owner], next(12), `t${next(20)}`];
        const row = rows[next(rows.length || 1)];
        const mutate = (...args) => {
          const mutation = db.mutate(...args, owner === "room" ? { group: owner } : {});
          mutation.catch(() => undefined); // a reload rejects it
          return mutation;
        };
        let mutation;
        if (kind === 0) {
          mutation = mutate(add, ["bad"]);
          refused++;
        } else if (kind === 1) {
          mutation = mutate("DELETE FROM m WHERE text = ?", [text]);
          owners[owner] = rows.filter((other) => other.text !== text);
        } else if (kind === 2) {
          mutation = mutate("CALL say(?)", [text]);
          rows.push({ text });
        } else if (kind < 5 && row?.key) {
          mutation = mutate("UPDATE m SET text = CONCAT(text, '+') WHERE id = ?", [row.key]);
          row.text += "+";
        } else {
          mutation = mutate(add, [text]);
          rows.push({ text, key: await mutation.key });
        }
        await mutation.stored;
        if (next(20) === 0) device.setOnline(!device.online);
        if (device.online && next(4) === 0) await wait(next(30)); // lets the sender get somewhere
        if (next(30) === 0) {
          db.close();
          db = device.client();
        }
      }
      device.setOnline(true);
      const writes = await drained(db);
      assert.deepEqual([writes.refused.map(({ error }) => error.code), writes.unknown], [Array(refused).fill("CHECK_VIOLATION"), []]);
      for (const [owner, rows] of Object.entries(owners)) assert.deepEqual(await textsOf(server, `app.${owner}.m`), rows.map(({ text }) => text));
    });
  }

  await run("are not repeated after a week, and follow the server's limit on statements", async (db, device) => {
    const texts = numbers(20);
    const writes = texts.map((text) => [add, [text]]);
    await backlog(device, db, writes.toSpliced(12, 0, [add, ["bad"]])); // the server stops there
    const lost = loseBatch(device);
    device.setOnline(true);
    await lost;
    db.close();
    device.intercept = () => undefined;
    const restart = async (env) => {
      await server.kill("SIGTERM");
      const aWeekLater = { FAILPOINT_CLOCK: "168h", KALAMDB_RETENTION_CLOCK_HOLD: "0" };
      Object.assign(server, { binary: "kalamdb-server-failpoint", env: { ...aWeekLater, ...env } });
      await server.run();
    };
    await restart({});
    const later = device.client({ saveLogin: false });
    await later.login("ana", secret);
    const { refused, unknown } = await drained(later);
    assert.deepEqual([await textsOf(server), refused.length, unknown], [texts, 1, []]);

    await restart({ KALAMDB_LIMITS_STATEMENTS: "8" });
    const { outcomes } = await backlog(device, later, writes);
    device.setOnline(true);
    await outcomes;
    assert.deepEqual(await textsOf(server), [...texts, ...texts]);

    await restart({ KALAMDB_LIMITS_STATEMENTS: "64" });
    await server.sql("TRUNCATE app.m");
    await backlog(device, later, writes);
    const lostAgain = loseBatch(device);
    device.setOnline(true);
    await lostAgain;
    later.close();
    device.intercept = () => undefined;
    await restart({ KALAMDB_LIMITS_STATEMENTS: "8" });
    const last = device.client({ saveLogin: false });
    await last.login("ana", secret);
    const ended = await drained(last);
    assert.deepEqual(await textsOf(server), texts, "a lower limit repeats no write of a lost batch");
    assert.equal(ended.unknown.length, 9);
  });
});
