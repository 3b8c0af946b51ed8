// With getToken, a new operation is for the user who is signed in at the provider when it starts.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient, KalamError } from "../dist/index.js";
import { appServer, Device, watch, writesOf } from "./device.mjs";
import { tokenOf, until } from "./server.mjs";

const ended = { code: "AUTH_REQUIRED" };
const add = "INSERT INTO m (text) VALUES ($1)";

/** Like a provider's SDK, it keeps each user's token. Without `caches`, it makes a new one on each call. */
class Provider {
  user = "ana";
  calls = 0;
  tokens = new Map();
  /** A call reads the user, and then waits for this. */
  answer = () => undefined;

  constructor(caches = true) {
    this.caches = caches;
  }

  getToken = async (expired) => {
    const { user } = this;
    this.calls++;
    if (expired || !this.caches || !this.tokens.has(user)) this.tokens.set(user, user && tokenOf(user, 3600 + 100 * this.calls));
    const token = this.tokens.get(user);
    await this.answer();
    return token;
  };

  /** Holds the next call until the returned function is called. */
  hold() {
    let release;
    const held = new Promise((done) => (release = done));
    this.answer = () => {
      this.answer = () => undefined;
      return held;
    };
    return release;
  }
}

test("when another user signs in at the provider", async (t) => {
  const server = await appServer(t, "CREATE TABLE app.m (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT)");
  await server.sql("CREATE USER 'worker' WITH API KEY ROLE service");
  const texts = async (user) => (await server.rows("SELECT text FROM app.m ORDER BY id", user)).map(({ text }) => text).join();
  const run = (name, f) => t.test(name, async (t) => {
    await server.sql("DELETE FROM app.m", "ben");
    await server.sql("DELETE FROM app.m; INSERT INTO app.m (text) VALUES ('of ana')", "ana");
    const client = async ({ getToken }, auth) => {
      const db = createClient({ url: server.url, namespace: "app", minBackoffMs: 1, auth: { getToken, ...auth } });
      t.after(() => db.close());
      await db.me();
      return db;
    };
    const device = new Device(t, server);
    await f({ client, device, offline: ({ getToken }) => device.client({ saveLogin: false, user: "ana", auth: { getToken } }) });
  });

  await run("new writes are theirs, and live queries start anew", async ({ client }) => {
    const provider = new Provider();
    const db = await client(provider);
    const view = watch(db, "SELECT * FROM m");
    await view.shows("of ana");
    const last = db.query(add, ["last"]);
    provider.user = "ben";
    await last;
    await Promise.all([db.query(add, ["b"]), db.query(add, ["b"])]);
    await view.shows("b,b");
    assert.deepEqual([await texts("ana"), await texts("ben")], ["of ana,last", "b,b"]);
  });

  await run("a new live query does not use the last user's socket", async ({ client }) => {
    const provider = new Provider();
    const db = await client(provider);
    await watch(db, "SELECT * FROM m").shows("of ana");
    provider.user = "ben";
    const view = watch(db, "SELECT id, text FROM m");
    await view.shows("");
    assert.deepEqual(view.history.flat(), []);
  });

  await run("an idle client gets no more rows of the last user", async ({ client }) => {
    const provider = new Provider(false);
    const db = await client(provider);
    const view = watch(db, "SELECT * FROM m");
    await view.shows("of ana");
    provider.user = "ben";
    const switched = Date.now();
    await until(() => Date.now() > switched + 1000, "the last answer is a second old");
    await server.sql("INSERT INTO app.m (text) VALUES ('private')", "ana");
    await view.shows("");
    assert.ok(!view.history.flat().some(({ text }) => text === "private"));
  });

  await run("live queries outlast a failure of getToken", async ({ client }) => {
    const provider = new Provider();
    const db = await client(provider);
    let waits = 0;
    const view = watch(db, "SELECT * FROM m", { onWait: () => waits++ });
    await view.shows("of ana");
    provider.answer = () => Promise.reject(new TypeError("no provider"));
    const failed = Date.now();
    await until(() => Date.now() > failed + 1000, "the last answer is a second old");
    await server.sql("INSERT INTO app.m (text) VALUES ('a')", "ana");
    await until(() => waits > 1, "another attempt");
    assert.equal(view.texts(), "of ana");
    provider.answer = () => undefined;
    await view.shows("of ana,a");
  });

  await run("operations of several requests are theirs", async ({ client }) => {
    const provider = new Provider();
    const db = await client(provider);
    const switchTo = (user) => (provider.user = user) && db.files;
    await switchTo("ben").upload(new Blob(["b"]), { path: "ben.txt" });
    assert.deepEqual(await switchTo("ana").list(), []);
    assert.equal(await (await switchTo("ben").get("ben.txt")).text(), "b");
  });

  await run("a write during a slow call of getToken is sent as neither user", async ({ client }) => {
    const provider = new Provider();
    const db = await client(provider);
    const release = provider.hold();
    const slow = db.me().catch(() => undefined);
    const before = assert.rejects(db.query(add, ["a"]), ended);
    provider.user = "ben";
    const after = assert.rejects(db.query(add, ["b"]), ended);
    release();
    await Promise.all([slow, before, after]);
    assert.deepEqual([await texts("ana"), await texts("ben")], ["of ana", ""]);
  });

  await run("nothing new is sent while getToken fails or nobody is signed in", async ({ client }) => {
    const provider = new Provider();
    const db = await client(provider);
    const first = watch(db, "SELECT * FROM m");
    await first.shows("of ana");
    provider.user = "ben";
    provider.answer = () => Promise.reject(new KalamError("UNREACHABLE", "no provider"));
    await assert.rejects(db.query(add, ["b"]), /no provider/);
    let waits = 0;
    const second = watch(db, "SELECT id, text FROM m", { onWait: () => waits++ });
    await until(() => waits > 1, "another attempt");
    provider.answer = () => undefined;
    await second.shows("");
    assert.deepEqual(second.history.flat(), []);
    provider.user = undefined;
    await assert.rejects(db.query(add, ["nobody"]), ended);
    assert.deepEqual([first.error?.code, await texts("ana"), await texts("ben")], ["AUTH_REQUIRED", "of ana", ""]);
  });

  await run("tokens that the provider has renewed don't end the checks", async ({ client }) => {
    const provider = new Provider();
    const db = await client(provider);
    for (let n = 0; n < 3; n++) {
      provider.tokens.clear();
      await db.me();
    }
    provider.user = "ben";
    assert.equal((await db.me()).id, "ben");
  });

  for (const [first, caches, checkUser, calls, user] of [
    ["ana", false, undefined, 12, "ben"], ["ana", false, true, 11, "ben"], ["ana", true, false, 1, "ana"],
    ["worker", false, undefined, 3, "worker"], ["worker", false, true, 11, "ben"], ["worker", true, undefined, 11, "ben"],
  ]) {
    await run(`${first}'s function ${caches ? "with" : "without"} a cache and checkUser ${checkUser} gets ${calls} of 11 calls`, async ({ client }) => {
      const provider = new Provider(caches);
      provider.user = first;
      const db = await client(provider, { checkUser });
      for (let n = 0; n < 10; n++) await db.me();
      assert.equal(provider.calls, calls);
      provider.user = "ben";
      assert.equal((await db.me()).id, user);
    });
  }

  for (const online of [true, false]) {
    await run(`the offline client refuses them ${online ? "with" : "without"} a network, and keeps its user's writes`, async ({ device, offline }) => {
      const provider = new Provider();
      const db = offline(provider);
      const [view, writes] = [watch(db, "SELECT * FROM m"), writesOf(db)];
      await view.shows("of ana");
      device.intercept = () => new Response("", { status: 503 });
      const own = db.mutate(add, ["a"]);
      await until(() => writes.pending[0]?.error, "an attempt");
      device.setOnline(online);
      provider.user = "ben";
      let error;
      db.mutate(add, ["b"]).catch((thrown) => (error = thrown));
      await until(() => error, "the refusal", 20_000);
      assert.deepEqual([error.code, view.error?.code, view.rows, writes.pending], ["AUTH_REQUIRED", "AUTH_REQUIRED", [], []]);
      provider.user = "ana";
      device.intercept = () => undefined;
      device.setOnline(true);
      await own;
      await db.mutate(add, ["again"]);
      await watch(db, "SELECT * FROM m").shows("of ana,a,again");
      assert.deepEqual([await texts("ben"), writes.refused], ["", []]);
    });
  }

  await run("the offline client refuses a write while nobody is signed in", async ({ offline }) => {
    const provider = new Provider();
    const db = offline(provider);
    await db.mutate(add, ["a"]);
    provider.user = undefined;
    await assert.rejects(db.mutate(add, ["nobody"]), ended);
    provider.user = "ana";
    await db.mutate(add, ["again"]);
    assert.equal(await texts("ana"), "of ana,a,again");
  });

  for (const next of ["ana", "ben", undefined]) {
    for (const reloads of [false, true]) {
      await run(`a write while getToken fails, and then ${next ?? "nobody"}${reloads ? " after a reload" : ""}`, async ({ device, offline }) => {
        const provider = new Provider();
        let db = offline(provider);
        let writes = writesOf(db);
        await db.mutate(add, ["a"]);
        provider.answer = () => Promise.reject(new TypeError("no provider"));
        db.mutate(add, ["doubtful"]).catch(() => undefined);
        await until(() => writes.pending[0]?.error, "an attempt");
        if (reloads) db.close();
        provider.user = next;
        provider.answer = () => undefined;
        if (reloads) db = device.client({ saveLogin: false, user: next ?? "ana", auth: { getToken: provider.getToken } });
        await db.me().catch(() => undefined);
        if (reloads && next === "ben") await db.mutate(add, ["b"]);
        else if (next !== "ana") await device.stores("could not tell");
        provider.user = "ana";
        if (reloads) db.close();
        if (reloads) writes = writesOf(db = offline(provider));
        await db.mutate(add, ["again"]);
        assert.equal(await texts("ana"), next === "ana" ? "of ana,a,doubtful,again" : "of ana,a,again");
        assert.deepEqual(writes.refused.map(({ error }) => error.code), next === "ana" ? [] : ["AUTH_REQUIRED"]);
        if (next === "ana") return;
        await db.retryWrite(writes.refused[0].id);
        await db.mutate(add, ["last"]);
        assert.equal(await texts("ana"), "of ana,a,again,doubtful,last");
      });
    }
  }

  await run("the offline client shows them no stored rows", async ({ device, offline }) => {
    const provider = new Provider();
    const db = offline(provider);
    const first = watch(db, "SELECT * FROM m");
    await first.shows("of ana");
    first.handle();
    await device.stores("of ana");
    device.setOnline(false);
    provider.user = "ben";
    const view = watch(db, "SELECT * FROM m");
    await until(() => view.error ?? view.rows, "an answer");
    assert.deepEqual([view.error?.code, view.history.flat()], ["AUTH_REQUIRED", []]);
  });

  for (const kind of ["getToken", "token"]) {
    await run(`a new offline client without a network refuses their ${kind}`, async ({ device }) => {
      const start = (user, token = tokenOf(user)) =>
        device.client({ saveLogin: false, user: "ana", auth: kind === "token" ? { token } : { getToken: () => token } });
      let db = start("ana");
      await watch(db, "SELECT * FROM m").shows("of ana");
      device.setOnline(false);
      const write = db.mutate(add, ["a"]);
      const writes = writesOf(db);
      await until(() => writes.pending[0]?.error, "an attempt");
      db.close();
      await assert.rejects(write, { code: "CANCELLED" });
      await device.stores("of ana");

      db = start("ben");
      const listed = [];
      db.onWrites(({ pending }) => listed.push(...pending));
      const view = watch(db, "SELECT * FROM m");
      await until(() => view.error ?? view.rows, "an answer");
      assert.deepEqual([view.error?.code, view.history.flat(), listed], ["AUTH_REQUIRED", [], []]);
      await assert.rejects(db.mutate(add, ["b"]), ended);
      db.close();

      db = start("ana");
      await watch(db, "SELECT * FROM m").shows("of ana,a?");
    });
  }

  await run("the offline client accepts its user's other kind of token if the server does", async ({ device }) => {
    const [key] = Object.values((await server.rows("CREATE USER 'keyed' WITH API KEY"))[0]).filter((v) => String(v).startsWith("kalam_"));
    for (const token of [tokenOf("keyed"), key]) {
      const db = device.client({ saveLogin: false, user: "keyed", auth: { getToken: () => token } });
      const view = watch(db, "SELECT * FROM m");
      await db.mutate(add, ["k"]);
      await view.shows(token === key ? "k,k" : "k");
      db.close();
    }
  });

  for (const offline of [false, true]) {
    await run(`the ${offline ? "offline" : "plain"} client gives up a call of getToken, and ignores its late answer`, async ({ device }) => {
      const provider = new Provider();
      const options = { url: server.url, namespace: "app", requestTimeoutMs: 2000, auth: { getToken: provider.getToken } };
      const db = offline ? device.client({ ...options, saveLogin: false, user: "ana" }) : createClient(options);
      device.t.after(() => db.close());
      const view = watch(db, "SELECT * FROM m");
      await view.shows("of ana");
      const release = provider.hold();
      provider.user = "ben";
      const stuck = assert.rejects(db.query(add, ["lost"]), { code: "UNREACHABLE", message: /getToken/ });
      provider.user = "ana";
      const queued = offline && db.mutate(add, ["a"]);
      await stuck;
      await (queued || db.query(add, ["a"]));
      await view.shows("of ana,a");
      const shown = view.history.length;
      release();
      await db.query(add, ["again"]);
      await view.shows("of ana,a,again");
      assert.ok(view.history.slice(shown).every((rows) => rows.length > 0));
    });
  }

  await run("live queries outlast a getToken that throws when their token has expired", async ({ device }) => {
    let fails = false;
    const getToken = () => (fails ? Promise.reject(new TypeError("no provider")) : tokenOf("ana"));
    const db = createClient({ url: server.url, namespace: "app", minBackoffMs: 1, WebSocket: device.WebSocket, auth: { getToken } });
    device.t.after(() => db.close());
    let waits = 0;
    const view = watch(db, "SELECT * FROM m", { onWait: () => waits++ });
    await view.shows("of ana");
    fails = true;
    const [socket] = device.sockets;
    socket.onmessage({ data: JSON.stringify({ type: "auth_error", code: "TOKEN_EXPIRED" }) });
    socket.onclose({ reason: JSON.stringify({ code: "TOKEN_EXPIRED" }) });
    await until(() => view.error ?? waits > 2, "more attempts");
    fails = false;
    await server.sql("INSERT INTO app.m (text) VALUES ('a')", "ana");
    await view.shows("of ana,a");
  });

  await run("logout leaves the application's token valid, and a request of its own ends it", async ({ client }) => {
    const token = tokenOf("leaver");
    const db = await client({ getToken: () => token });
    await db.logout();
    await assert.rejects(db.me(), ended);
    const next = await client({ getToken: () => token });
    await fetch(`${server.url}/v1/api/auth/logout`, { method: "POST", headers: { Authorization: `Bearer ${token}` } });
    await assert.rejects(next.me(), { code: "INVALID_CREDENTIALS" });
  });

  await run("the offline client shows and stores a write while getToken is silent", async ({ offline }) => {
    const provider = new Provider();
    const db = offline(provider);
    const view = watch(db, "SELECT * FROM m");
    await view.shows("of ana");
    const release = provider.hold();
    const write = db.mutate(add, ["a"]);
    await Promise.all([write.stored, view.shows("of ana,a?")]);
    release();
    await write;
  });
});
