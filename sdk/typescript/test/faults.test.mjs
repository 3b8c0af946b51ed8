// Drives the offline client through a faulty proxy, a failing store, reloads and changes of user.
// KALAM_SEED sets the first seed, and KALAM_SEEDS how many are run. A seed fixes the steps, but not their timing.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";
import { createOfflineClient, keyValueStore } from "../dist/offline/index.js";
import { appServer, secret } from "./device.mjs";
import { random, tokenOf, until, wait } from "./server.mjs";

const firstSeed = Number(process.env.KALAM_SEED ?? 1);
const seeds = Number(process.env.KALAM_SEEDS ?? 3);
const steps = 120;
const users = ["ana", "ben"];
const alwaysPasses = /\/log(in|out)$/;
const pick = (next, list) => list[next(list.length)];

/** An HTTP proxy that loses, delays and replaces `rate` percent of the requests or their responses. */
async function faultyProxy(t, target, next) {
  const proxy = { rate: 0, held: [], release: () => Promise.all(proxy.held.splice(0).map((resume) => resume())) };
  const server = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray().catch(() => []));
    const { authorization, "x-retry": retry } = request.headers;
    const forward = async () => {
      const headers = { "Content-Type": "application/json", ...(authorization && { authorization }), ...(retry && { "X-Retry": retry }) };
      const answer = await fetch(target + request.url, { method: request.method, headers, ...(body.length > 0 && { body }) });
      return [answer.status, await answer.text()];
    };
    const send = ([status, text]) => response.writeHead(status).end(text);
    const gatewayError = () => [pick(next, [200, 400, 401, 403, 404, 413, 429, 500, 502, 503, 504]),
      pick(next, ["<html>", '{"error":"no"}', '{"error":{"code":503}}', '{"error":{"code":"NOT_FOUND","message":"no"}}', "{}"])];
    const gatewaySuccess = () => [200, pick(next, ['{"results":[]}', '{"status":"success","results":[]}', '{"status":"success","results":[{}]}'])];
    if (alwaysPasses.test(request.url) || next(100) >= proxy.rate) return send(await forward());
    await pick(next, [
      () => response.destroy(),
      () => forward().then(() => response.destroy()),
      () => send(gatewayError()),
      () => forward().then(() => send(gatewayError())),
      () => send(gatewaySuccess()),
      () => proxy.held.push(() => forward().then(send)), // it reaches the server late
      () => proxy.held.push(() => send([504, ""])),
    ])();
  });
  await new Promise((done) => server.listen(0, "127.0.0.1", done));
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });
  return Object.assign(proxy, { url: `http://127.0.0.1:${server.address().port}` });
}

/** A storage without transactions that fails in the way that `fault` names. */
class FailingDisk {
  items = new Map();
  fault = "none";
  #silenced = [];
  #page;

  constructor(next) {
    this.next = next;
  }

  setFault(fault) {
    this.fault = fault;
    for (const resume of this.#silenced.splice(0)) resume();
  }

  /** Returns the storage for a new page. The operations of the last page stop where they are. */
  open() {
    const page = this.#page = {};
    const run = async (writes, operation) => {
      while (this.fault === "silent") await new Promise((resume) => this.#silenced.push(resume));
      if (this.#page !== page) await new Promise(() => undefined);
      const fault = this.fault === "flaky" ? pick(this.next, ["none", "none", "none", "broken", "lying"]) : this.fault;
      if (fault === "broken" || fault === (writes ? "full" : "unreadable")) throw new Error(`the disk is ${fault}`);
      const result = operation();
      if (fault === "lying" && writes) throw new Error("the disk reports a failure after writing");
      return result;
    };
    return {
      getItem: (key) => run(false, () => this.items.get(key) ?? null),
      getAllKeys: () => run(false, () => [...this.items.keys()]),
      setItem: (key, value) => run(true, () => void this.items.set(key, value)),
      removeItem: (key) => run(true, () => void this.items.delete(key)),
    };
  }
}

/** An app that notes what it has asked for, and what the client has reported. */
class App {
  /** By text: `user`, `owner`, `mayBeLost` after a logout, a cancellation or a reload in memory, and `confirmed`. */
  made = new Map();
  #login = new Map();

  constructor(proxy, disk) {
    Object.assign(this, { proxy, disk });
    this.start();
  }

  start() {
    const login = this.#login;
    this.db = createOfflineClient({
      url: this.proxy.url, namespace: "app", minBackoffMs: 1, maxBackoffMs: 10, requestTimeoutMs: 250,
      // The short time limit applies only while the proxy may stall, so a busy machine can't stop all progress.
      fetch: (url, init) => fetch(url, this.proxy.rate > 0 && !alwaysPasses.test(url) ? init : { ...init, signal: undefined }),
      store: keyValueStore(this.disk.open()),
      saveLogin: { getItem: (key) => login.get(key), setItem: (key, value) => login.set(key, value), removeItem: (key) => login.delete(key) },
    });
    this.db.onWrites((writes) => (this.writes = writes));
  }

  async signIn(user) {
    await this.db.login(user, secret);
    this.user = user;
  }

  note(text, owner) {
    const made = { user: this.user, owner };
    this.made.set(text, made);
    return made;
  }

  mutate(text, group, allowed) {
    const made = this.note(text, group || this.user);
    const write = this.db.mutate("INSERT INTO m (text, allowed) VALUES ($1, $2)", [text, allowed], { group });
    write.then(() => (made.confirmed = true), () => undefined);
    write.stored.then(() => (made.stored = true), () => undefined);
  }

  /** A request outside the outbox may fail, but must not run twice or as another user. */
  query(text) {
    const made = Object.assign(this.note(text, this.user), { mayBeLost: true });
    this.db.query("INSERT INTO m (text, allowed) VALUES ($1, TRUE)", [text]).then(() => (made.confirmed = true), () => undefined);
  }

  /** A reload may lose only the writes that the client has not reported as stored. */
  reload() {
    const onDisk = [...this.disk.items.values()].join();
    for (const [text, made] of this.made) made.mayBeLost ||= !made.stored && !onDisk.includes(`"${text}"`);
    this.db.close();
    assert.equal(JSON.parse([...this.#login.values()][0]).user.id, this.user, "the saved login is the last one");
    this.start();
  }

  cancel({ id, statements }) {
    const made = this.made.get(statements[0].params[0]);
    made.mayBeLost = made.cancelled = true;
    void this.db.cancelWrite(id);
  }
}

test("a closed client's late refresh does not bring its user back", async (t) => {
  const server = await appServer(t, "CREATE TABLE app.m (id INT PRIMARY KEY)");
  const items = new Map();
  const saveLogin = { getItem: (key) => items.get(key), setItem: (key, value) => items.set(key, value), removeItem: (key) => items.delete(key) };
  const open = (options) => {
    const db = createOfflineClient({ url: server.url, store: false, saveLogin, ...options });
    t.after(() => db.close());
    return db;
  };
  for (const [nextUser, want] of [["ana", "ana"], [undefined, "ben"]]) {
    let release;
    const held = new Promise((resolve) => (release = resolve));
    const old = open({ fetch: (url, init) => (url.endsWith("/refresh") ? held.then(() => fetch(url, init)) : fetch(url, init)) });
    await old.login("ben", secret);
    const before = [...items.values()].join();
    const refreshed = old.refresh();
    old.close();
    if (nextUser) await open().login(nextUser, secret);
    release();
    await refreshed;
    assert.notEqual([...items.values()].join(), before, "the newest tokens are saved");
    assert.deepEqual((await open().query("SELECT CURRENT_USER() AS id")).rows, [{ id: want }]);
  }
});

test("every write is applied once for its own user, pending, or listed as refused", async (t) => {
  const create = "CREATE TABLE app.m (id BIGINT AUTO_INCREMENT PRIMARY KEY, who TEXT, text TEXT, allowed BOOLEAN) WITH (AUTHOR = 'who')";
  const server = await appServer(t, create);
  t.mock.method(console, "warn", () => undefined);

  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    await t.test(`KALAM_SEED=${seed}`, async (t) => {
      await server.sql(`DROP TABLE app.m; ${create}; CREATE POLICY allowed ON app.m CHECK (allowed)`);
      const next = random(seed);
      const proxy = await faultyProxy(t, server.url, random(seed + 1e6));
      const disk = new FailingDisk(random(seed + 2e6));
      const app = new App(proxy, disk);
      t.after(() => app.db.close());
      const nth = (list, n) => list[n % list.length];
      const write = (step) => app.mutate(`write ${step}`, pick(next, ["", "", "room"]), next(5) > 0);
      const actions = [
        [20, write],
        [3, (step) => app.query(`query ${step}`)],
        [4, () => (proxy.rate = pick(next, [0, 30, 60, 100]))],
        [4, () => disk.setFault(pick(next, ["none", "none", "none", "full", "unreadable", "broken", "silent", "flaky", "flaky"]))],
        [2, () => void proxy.release()],
        [3, () => app.reload()],
        [2, () => app.signIn(users.find((user) => user !== app.user))],
        [2, (_, n) => app.writes.refused.length > 0 && void app.db.retryWrite(nth(app.writes.refused, n).id)],
        [1, (_, n) => app.writes.pending.length > 0 && app.cancel(nth(app.writes.pending, n))],
      ].flatMap(([weight, action]) => Array(weight).fill(action));

      await app.signIn("ana");
      const logoutAt = next(steps);
      for (let step = 0; step < steps; step++) {
        if (step === logoutAt) {
          for (const made of app.made.values()) made.mayBeLost ||= made.user === app.user;
          await app.db.logout().catch((error) => assert.equal(error.code, "STORAGE_UNAVAILABLE"));
          await app.signIn(pick(next, users));
        }
        await pick(next, actions)(step, next(1000));
        await wait(pick(next, [0, 0, 5, 20, 60])); // lets the client get to a random point
      }

      proxy.rate = 0;
      disk.setFault("none");
      await proxy.release();
      const refused = new Set();
      for (const user of users) {
        await app.signIn(user);
        for (const group of ["", "room"]) await app.db.mutate("DELETE FROM m WHERE FALSE", [], { group }); // after the earlier writes
        await until(() => app.writes.pending.length === 0, `the writes of ${user} have ended`);
        for (const { statements: [{ params: [text, allowed] }], error } of app.writes.refused) {
          assert.equal(app.made.get(text).user, user, `${text} is listed for its own user`);
          assert.ok(!allowed, `${text} was refused with ${error}`);
          refused.add(text);
        }
        for (const { statements: [{ params: [text, allowed] }], error } of app.writes.unknown) {
          assert.equal(app.made.get(text).user, user, `${text} is listed for its own user`);
          // A reload can undo a cancellation that the store did not take, after later writes were applied.
          assert.ok(!allowed || app.made.get(text).cancelled, `${text} has ended with ${error}`);
          refused.add(text);
        }
      }

      const rows = await server.rows("SELECT _owner, who, text FROM app.*.m");
      for (const [text, made] of app.made) {
        const applied = rows.filter((row) => row.text === text).map(({ _owner, who }) => [_owner, who]);
        if (applied.length > 0 || made.confirmed) assert.deepEqual(applied, [[made.owner, made.user]], `${text} is applied once, for its user`);
        else assert.ok(refused.has(text) || made.mayBeLost, `${text} is lost: ${JSON.stringify(made)}`);
      }
      t.diagnostic(`${app.made.size} writes: ${rows.length} applied, ${refused.size} refused`);
      assert.ok(rows.length > 0);
    });
  }
});

test("with a failing provider, no write is applied for another user", async (t) => {
  const create = "CREATE TABLE app.m (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT)";
  const server = await appServer(t, create);

  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    await t.test(`KALAM_SEED=${seed}`, async (t) => {
      await server.sql(`DROP TABLE app.m; ${create}`);
      const next = random(seed);
      const proxy = await faultyProxy(t, server.url, random(seed + 1e6));
      const disk = new FailingDisk(next);
      const provider = { user: "ana", fails: false };
      const getToken = async () => (provider.fails ? Promise.reject(new TypeError("no provider")) : provider.user && tokenOf(provider.user));
      const made = new Map();
      let db, writes;
      const start = (user) => {
        db?.close();
        db = createOfflineClient({
          url: proxy.url, namespace: "app", minBackoffMs: 1, maxBackoffMs: 10, user, auth: { getToken }, store: keyValueStore(disk.open()),
          fetch: (url, init) => fetch(url, proxy.rate > 0 ? { ...init, signal: AbortSignal.timeout(250) } : init),
        });
        db.onWrites((now) => (writes = now));
      };
      t.after(() => db.close());
      const write = async (step) => {
        const [text, entry] = [`write ${step}`, { user: provider.user }];
        made.set(text, entry);
        const mutation = db.mutate("INSERT INTO m (text) VALUES ($1)", [text]);
        mutation.catch((error) => (entry.rejected = error.code === "AUTH_REQUIRED"));
        await mutation.stored;
      };
      // Nothing can tell of a user who leaves before the provider has answered even once.
      const change = async () => {
        provider.fails = false;
        for (let n = 0; n < 2; n++) await db.query("SELECT 1", [], { signal: AbortSignal.timeout(1) }).catch(() => undefined);
        await wait(0); // the disk needs no timers
        Object.assign(provider, { user: pick(next, [...users, ...users, undefined]), fails: next(2) === 0 });
      };
      const actions = [write, write, write, write, change, () => start(pick(next, users)),
        () => (provider.fails = !provider.fails), () => (proxy.rate = pick(next, [0, 0, 50, 100]))];
      start("ana");
      for (let step = 0; step < steps; step++) {
        await pick(next, actions)(step);
        await wait(pick(next, [0, 0, 5, 20]));
      }

      proxy.rate = 0;
      await proxy.release();
      const refused = new Set();
      for (const user of users) {
        await change();
        Object.assign(provider, { user, fails: false });
        start(user);
        await db.mutate("DELETE FROM m WHERE FALSE");
        for (const { statements } of writes.refused) refused.add(statements[0].params[0]);
      }
      const rows = await server.rows("SELECT _owner, text FROM app.*.m");
      for (const [text, { user, rejected }] of made) {
        const owners = rows.filter((row) => row.text === text).map(({ _owner }) => _owner);
        if (owners.length > 0) assert.deepEqual([owners, refused.has(text)], [[user], false], `${text} is applied once, for its user`);
        else assert.ok(refused.has(text) || rejected, `${text} is lost`);
      }
      t.diagnostic(`${made.size} writes: ${rows.length} applied, ${refused.size} refused`);
    });
  }
});
