// The saved login on storages that fail, and refreshes whose responses are lost.
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildSync } from "esbuild";
import { createClient } from "../dist/index.js";
import { createOfflineClient } from "../dist/offline/index.js";
import { secureStorage } from "../dist/react-native/index.js";
import { noBrowser, pages } from "./browser.mjs";
import { appServer, Device, secret } from "./device.mjs";
import { cantWrite, hasWrite, isEmpty, phoneOf, queueWrite, storageOf } from "./phone.mjs";
import { until } from "./server.mjs";
import { launchBrowser } from "./tabs.mjs";

const unavailable = { code: "STORAGE_UNAVAILABLE" };

const refusesKey = (_, key) => !/^[\w.-]+$/.test(key);

/** Like expo-secure-store, on top of a storage. */
function secureStoreOf(storage) {
  const checked = (key) => (refusesKey("", key) ? assert.fail(`invalid key ${key}`) : key);
  return {
    AFTER_FIRST_UNLOCK: 0,
    getItemAsync: (key) => storage.getItem(checked(key)),
    deleteItemAsync: (key) => storage.removeItem(checked(key)),
    async setItemAsync(key, value, options) {
      assert.deepEqual(options, { keychainAccessible: 0 });
      assert.ok(Buffer.byteLength(value) < 2048, "some releases of iOS refuse larger values");
      await storage.setItem(checked(key), value);
    },
  };
}

async function setUp(t, env) {
  const server = await appServer(t, "CREATE TABLE app.m (id INT PRIMARY KEY)",
    { KALAMDB_AUTH_GUESTS: "true", KALAMDB_AUTH_SIGNUP_RATE: "1000", ...env });
  t.mock.method(console, "warn", () => undefined);
  const start = (saveLogin, options) => {
    const db = createOfflineClient({ url: server.url, store: false, saveLogin, ...options });
    t.after(() => db.close());
    return db;
  };
  /** Signs in as a guest, and ends the app. */
  const guestIn = async (storage) => {
    const db = start(storage);
    const { id } = await db.signInAsGuest();
    await db.query("SELECT 1");
    db.close();
    return id;
  };
  return { server, start, guestIn };
}

test("a storage that fails", async (t) => {
  const { server, start, guestIn } = await setUp(t);

  for (const [name, isAsync, fails] of [
    ["is locked", true, () => true],
    ["throws at once", false, () => true],
    ["can't read only the login", true, (operation, key) => operation === "get" && key === `kalamdb-login ${server.url}`],
  ]) {
    await t.test(`keeps the guest while it ${name}`, async () => {
      const storage = storageOf(isAsync);
      const id = await guestIn(storage);
      const before = storage.text();
      storage.fails = fails;
      const db = start(storage);
      const users = [];
      db.onAuth((user) => users.push(user?.id));
      for (const call of [
        () => db.signInAsGuest(), () => db.login("ana", secret), () => db.signup("cleo", secret), () => db.logout(),
        () => db.confirmCode("a@example.com", "1"), () => db.signInWithIdToken("apple", { idToken: "a", nonce: "b" }),
        () => db.query("SELECT 1"), () => db.mutate("INSERT INTO app.m VALUES (1)"),
      ]) await assert.rejects(call, unavailable, String(call));
      assert.deepEqual([users, storage.text()], [[], before]);
      storage.fails = () => false;
      assert.deepEqual([(await db.signInAsGuest()).id, users], [id, [id]]);
    });
  }

  await t.test("keeps the user of a page who would be back after a reload", async () => {
    const storage = storageOf(false);
    const db = start(storage);
    await db.login("ana", secret);
    storage.fails = cantWrite;
    await assert.rejects(db.login("ben", secret), unavailable);
    assert.equal((await db.me()).id, "ana");

    const neverSaves = start(Object.assign(storageOf(false), { fails: cantWrite }));
    for (const user of ["ana", "ben"]) assert.equal((await neverSaves.login(user, secret)).id, user);
  });

  await t.test("is read again on wake, and a waiting live query starts", async (t) => {
    const storage = storageOf();
    await guestIn(storage);
    storage.fails = () => true;
    t.mock.timers.enable({ apis: ["setTimeout"] }); // so that no timer reads it
    const db = start(storage);
    await assert.rejects(db.me(), unavailable);
    const rows = new Promise((done, onError) => db.live("SELECT id FROM app.m", done, { onError }));
    t.mock.timers.reset();
    storage.fails = () => false;
    db.wake();
    assert.deepEqual(await rows, []);
  });

  await t.test("gets new tokens and a logout once it works again", async () => {
    const storage = storageOf();
    let tokens;
    const db = start(storage, { onTokens: (now) => (tokens = now) });
    await db.login("ana", secret);
    storage.fails = () => true;
    await db.refresh();
    await db.login("ana", secret);
    await assert.rejects(db.login("ben", secret), unavailable);
    storage.fails = () => false;
    await until(() => storage.text() === JSON.stringify(tokens), "a timer has saved the tokens");
    storage.fails = () => true;
    await assert.rejects(db.logout(), { ...unavailable, message: /can't be removed/ });
    storage.fails = () => false;
    db.wake();
    assert.equal(await until(() => storage.items.size === 0, "no login"), true);
  });

  for (const [name, refuses] of [["any key", () => false], ["only portable keys", refusesKey]]) {
    await t.test(`discards a login only if it is damaged, when it accepts ${name}`, async () => {
      const storage = Object.assign(storageOf(), { fails: refuses });
      const id = await guestIn(storage);
      storage.fails = (operation) => operation !== "remove"; // a locked keychain may still delete
      const locked = start(storage);
      await assert.rejects(locked.discardSavedLogin(), unavailable);
      storage.fails = refuses;
      await locked.discardSavedLogin();
      assert.equal((await locked.me()).id, id);
      locked.close();

      const [[damagedKey, damaged]] = storage.items;
      storage.fails = (operation, key) => refuses(operation, key) || (operation === "get" && key === damagedKey && storage.items.get(key) === damaged);
      const db = start(storage);
      await assert.rejects(db.login("ana", secret), /discardSavedLogin/);
      await db.discardSavedLogin();
      assert.equal(storage.items.size, 0);
      await db.login("ana", secret);
      assert.equal((await start(storage).me()).id, "ana");
    });
  }

  await t.test("gets a key that it accepts, and others keep the key of release 0.5", async () => {
    const [strict, plain] = [Object.assign(storageOf(), { fails: refusesKey }), storageOf()];
    const id = await guestIn(strict);
    assert.deepEqual([await guestIn(strict), await guestIn(secureStorage(secureStoreOf(strict)))], [id, id]);
    await guestIn(plain);
    assert.deepEqual([...plain.items.keys()], [`kalamdb-login ${server.url}`]);
  });

  await t.test("secureStorage moves an old login, and loses it to no failure", async () => {
    const [old, keychain] = [storageOf(), storageOf()];
    const id = await guestIn(old);
    const storage = secureStorage(secureStoreOf(keychain), { migrateFrom: old });
    for (const broken of [old, keychain]) {
      broken.fails = () => true;
      await assert.rejects(guestIn(storage), unavailable);
      broken.fails = () => false;
    }
    keychain.fails = (operation) => operation === "set";
    assert.deepEqual([await guestIn(storage), old.items.size], [id, 1]);
    keychain.fails = () => false;
    assert.deepEqual([await guestIn(storage), old.items.size, keychain.items.size], [id, 0, 1]);
    await start(storage).logout();
    await until(() => keychain.items.size === 0, "no login");
  });
});

test("a logout during which the app is ended is completed by the next start", async (t) => {
  const { server } = await setUp(t);
  for (const removesLogin of [true, false]) {
    const [device, keychain] = [new Device(t, server), storageOf()];
    const db = await device.login("ana", { saveLogin: keychain });
    device.setOnline(false);
    const write = db.mutate("INSERT INTO m VALUES (1)");
    await write.stored;
    const { removeItem } = device.storage;
    device.storage.removeItem = () => Promise.reject(new Error("the app was ended"));
    keychain.fails = (operation) => operation === "remove" && !removesLogin;
    await Promise.all([assert.rejects(db.logout(), unavailable), assert.rejects(write)]);
    db.close();
    await device.stores("INSERT");

    device.storage.removeItem = removeItem;
    keychain.fails = () => false;
    const next = device.client({ saveLogin: keychain });
    await until(() => device.items.size === 0, "an empty store");
    device.setOnline(true);
    next.wake();
    await until(() => keychain.items.size === 0, "an empty keychain");
    await next.login("ana", secret);
    await next.mutate("DELETE FROM m WHERE id = 2");
    assert.deepEqual(await server.rows("SELECT id FROM app.m", "ana"), []);
  }
});

test("a phone whose app is ended", async (t) => {
  const { server } = await setUp(t);

  await t.test("has no guest whose login was not saved", async (t) => {
    const phone = phoneOf(t, server);
    const users = [];
    phone.db.onAuth((user) => users.push(user?.id));
    phone.keychain.fails = (operation) => operation === "set";
    await assert.rejects(phone.db.signInAsGuest(), { ...unavailable, message: /unlock the device/ });
    await assert.rejects(phone.db.mutate("INSERT INTO m VALUES (1)"), { code: "AUTH_REQUIRED" });
    assert.deepEqual(users, [undefined]);
    phone.keychain.fails = () => false;
    const [{ id }, second] = await Promise.all([phone.db.signInAsGuest(), phone.db.signInAsGuest()]);
    assert.deepEqual([second.id, await phone.restart()], [id, id]);
  });

  await t.test("keeps its user while the next one's login can't be saved", async (t) => {
    const phone = phoneOf(t, server);
    await phone.db.login("ana", secret);
    await queueWrite(phone);
    phone.keychain.fails = cantWrite;
    await assert.rejects(phone.db.login("ben", secret), unavailable);
    assert.deepEqual([(await phone.db.me()).id, await phone.restart()], ["ana", "ana"]);
    await phone.db.login("ben", secret);
    assert.deepEqual([await phone.restart(), hasWrite(phone), phone.cleared], ["ben", true, []]);
  });

  await t.test("signs in its first user although the keychain can't be written, and saves the login later", async (t) => {
    const phone = phoneOf(t, server);
    phone.keychain.fails = cantWrite;
    await phone.db.login("ana", secret);
    phone.keychain.fails = () => false;
    phone.db.wake();
    await until(() => phone.keychain.items.size === 1, "the login is saved");
    assert.equal(await phone.restart(), "ana");
  });

  await t.test("stays logged out although the keychain could not be written, and ends the login", async (t) => {
    const phone = phoneOf(t, server);
    await phone.db.login("ana", secret);
    const tokens = JSON.parse(phone.keychain.text());
    phone.device.setOnline(false);
    phone.keychain.fails = cantWrite;
    await assert.rejects(phone.db.logout());
    assert.equal(await phone.restart(), undefined);
    await until(() => phone.keychain.text().includes("refreshTokens") && phone.keychain.items.size === 1, "only the logout is saved");
    phone.device.setOnline(true);
    assert.equal(await phone.restart(), undefined);
    await isEmpty(phone);
    await assert.rejects(createClient({ url: server.url, auth: { tokens } }).me(), { code: "INVALID_CREDENTIALS" });
  });

  await t.test("completes a logout after its first write to the device, whichever that is", async (t) => {
    const phone = phoneOf(t, server);
    await phone.db.login("ana", secret);
    await queueWrite(phone);
    let kill = phone.kill;
    for (const storage of [phone.keychain, phone.device.storage]) {
      for (const name of ["setItem", "removeItem"]) {
        const change = storage[name];
        storage[name] = async (key, value) => {
          const changed = change(key, value);
          if (key.includes("log")) kill();
          await changed;
        };
      }
    }
    await assert.rejects(phone.db.logout());
    kill = () => undefined;
    assert.deepEqual([hasWrite(phone), await phone.restart()], [true, undefined]);
    await isEmpty(phone);
    assert.deepEqual(phone.cleared, ["ana"]);
  });

  await t.test("completes a deletion of the account whose response was lost", async (t) => {
    const phone = phoneOf(t, server);
    const { id } = await phone.db.signInAsGuest();
    await queueWrite(phone);
    const { intercept } = phone.device;
    phone.device.intercept = async (init) => {
      if (!init.body.includes("ERASE")) return intercept(init);
      assert.ok((await fetch(`${server.url}/v1/api/sql`, init)).ok);
      phone.kill();
      throw new TypeError("the response was lost");
    };
    await assert.rejects(phone.db.deleteAccount());
    assert.ok(hasWrite(phone));
    await phone.restart();
    await isEmpty(phone);
    assert.deepEqual(phone.cleared, [id]);
  });

  await t.test("keeps its data if the server gives no reason for refusing the token, like release 0.5", async (t) => {
    const phone = phoneOf(t, server);
    await phone.db.signInAsGuest();
    await queueWrite(phone);
    const { intercept, fetch: send } = phone.device;
    phone.device.intercept = async (init) => {
      if (!init.body.includes("ERASE")) return intercept(init);
      assert.ok((await fetch(`${server.url}/v1/api/sql`, init)).ok);
      phone.kill();
      throw new TypeError("the response was lost");
    };
    await assert.rejects(phone.db.deleteAccount());
    phone.device.fetch = async (url, init) => {
      const response = await send(url, init);
      return url.endsWith("/refresh") ? new Response((await response.text()).replace('"reason"', '"unknown"'), { status: response.status }) : response;
    };
    await phone.restart();
    await until(() => phone.keychain.items.size === 0, "an empty keychain");
    assert.deepEqual([await phone.restart(), hasWrite(phone), phone.cleared], [undefined, true, []]);
  });

  await t.test("loses nothing by a deletion that the server never got, even if the login then ends", async (t) => {
    const phone = phoneOf(t, server);
    await phone.db.login("ben", secret);
    await queueWrite(phone);
    phone.device.intercept = () => Promise.reject(new TypeError("offline"));
    await assert.rejects(phone.db.deleteAccount(), { code: "UNREACHABLE" });
    assert.equal(await phone.restart(), "ben");
    await phone.db.me();
    await createClient({ url: server.url, auth: { tokens: JSON.parse(phone.keychain.text()) } }).logout();
    await phone.restart();
    await assert.rejects(phone.db.me(), { code: "INVALID_CREDENTIALS" });
    await until(() => phone.keychain.items.size === 0, "an empty keychain");
    assert.equal(await phone.restart(), undefined);
    assert.deepEqual([hasWrite(phone), phone.cleared], [true, []]);
  });

  await t.test("forgets a deletion that the server has refused", async (t) => {
    const phone = phoneOf(t, server);
    await phone.db.login("ben", secret);
    await queueWrite(phone);
    const refusal = { status: "error", error: { code: "PERMISSION_DENIED", message: "not allowed", retryable: false } };
    const { intercept } = phone.device;
    phone.device.intercept = (init) => (init.body.includes("ERASE") ? Response.json(refusal, { status: 403 }) : intercept(init));
    await assert.rejects(phone.db.deleteAccount(), { code: "PERMISSION_DENIED" });
    await until(() => ![...phone.device.items.values()].join().includes("erasing"), "no record of the deletion");
    assert.deepEqual([await phone.restart(), hasWrite(phone), phone.cleared], ["ben", true, []]);
  });
});

test("a guest's upgrade without a response", async (t) => {
  const { server, start } = await setUp(t);
  const advice = { code: "UNREACHABLE", message: /log in with the new password/ };
  const losing = (routes) => async (url, init) => {
    const response = await fetch(url, init);
    if (routes.test(url)) throw new TypeError("the response was lost");
    return response;
  };

  await t.test("is completed by the offline client", async () => {
    const db = start(storageOf(), { fetch: losing(/upgrade$/) });
    const { id } = await db.signInAsGuest();
    assert.equal((await db.upgrade("cleo@example.com", secret)).id, id);
    await db.refresh();
    const user = await db.signInAsGuest();
    assert.deepEqual([user.id, Boolean(user.guest)], [id, false]);
  });

  await t.test("leaves the guest signed in if the request has not arrived", async () => {
    const db = start(storageOf(), { fetch: (url, init) => (url.endsWith("upgrade") ? Promise.reject(new TypeError("offline")) : fetch(url, init)) });
    const { id } = await db.signInAsGuest();
    await assert.rejects(db.upgrade("dana@example.com", secret), advice);
    assert.equal((await db.me()).id, id);
  });

  await t.test("tells the user how to get the account back", async (t) => {
    const plain = createClient({ url: server.url, fetch: losing(/upgrade$/) });
    t.after(() => plain.close());
    for (const db of [plain, start(storageOf(), { fetch: losing(/(upgrade|login)$/), maxAttempts: 1 })]) {
      const { id } = await db.signInAsGuest();
      await assert.rejects(db.upgrade(`${id}@example.com`, secret), advice);
      assert.equal((await start(false).login(`${id}@example.com`, secret)).id, id);
    }
  });
});

for (const rotates of ["false", "true"]) {
  test(`a logout without a network, with rotation ${rotates}`, async (t) => {
    const { server, start } = await setUp(t, {
      KALAMDB_AUTH_ACCESS_TTL: "2s", KALAMDB_AUTH_ROTATE_REFRESH_TOKENS: rotates,
      KALAMDB_FLOWS_PUSH_EXPO: "true", KALAMDB_FLOWS_PUSH_EXPO_URL: "http://127.0.0.1:1", // nothing is sent
    });
    const keychain = storageOf();
    const storage = secureStorage(secureStoreOf(keychain));
    let network = fetch;
    const offline = () => Promise.reject(new TypeError("offline"));
    const open = () => start(storage, { fetch: (url, init) => network(url, init) });
    const subscriptions = async () => (await server.rows("SELECT * FROM system.push_subscriptions")).length;
    const subscribed = async () => {
      network = fetch;
      const db = open();
      await db.login("ana", secret);
      await db.push.register({ kind: "expo", token: "ExponentPushToken[xxxxxxxxxxxxxxxxxxxxxx]" });
      assert.equal(await subscriptions(), 1);
      return db;
    };
    const completed = async () => {
      await until(() => keychain.items.size === 0, "an empty keychain");
      assert.equal(await subscriptions(), 0);
    };

    await t.test("ends the pushes when the network returns", async () => {
      const db = await subscribed();
      network = offline;
      await assert.rejects(db.logout(), { code: "UNREACHABLE" });
      network = fetch;
      db.wake();
      await completed();
    });

    await t.test("ends them after the access token has expired, and after a suspension", async () => {
      const db = await subscribed();
      const { accessToken } = JSON.parse(keychain.text());
      network = offline;
      await assert.rejects(db.logout(), { code: "UNREACHABLE" });
      db.close();
      const isRefused = () => createClient({ url: server.url, auth: { token: accessToken } }).me().then(() => false, () => true);
      await until(isRefused, "the access token has expired");
      const suspended = { status: "error", error: { code: "ACCOUNT_SUSPENDED", message: "suspended", retryable: false } };
      network = async () => {
        network = fetch;
        return Response.json(suspended, { status: 403 });
      };
      open();
      await completed();
    });

    await t.test("is completed by the next start, which is signed out, if the app is ended during the request", async () => {
      const db = await subscribed();
      const request = Promise.withResolvers();
      network = () => request.promise;
      const logout = assert.rejects(db.logout());
      await until(() => keychain.text().includes("refreshTokens") && keychain.items.size === 1, "only the logout is saved");
      db.close();
      const saved = new Map(keychain.items);
      network = fetch;
      await assert.rejects(open().me(), { code: "AUTH_REQUIRED" });
      await completed();
      request.reject(new TypeError("offline"));
      await logout;
      keychain.items = saved;
      open(); // a login that has already ended is forgotten
      await completed();
    });

    await t.test("keeps the tokens of earlier logouts if it comes before they have been read", async () => {
      const key = `kalamdb-logouts ${server.url}`;
      const savedTokens = async () => JSON.parse(await storage.getItem(key)).refreshTokens;
      const first = await subscribed();
      network = (url, init) => (/logout|refresh/.test(url) ? offline() : fetch(url, init));
      await assert.rejects(first.logout());
      const [earlier] = await savedTokens();
      await first.login("ben", secret);
      await until(() => keychain.items.size === 2, "the login and the logout are saved");
      first.close();

      const readable = Promise.withResolvers();
      const slow = { ...storage, getItem: (name) => (name === key ? readable.promise.then(() => storage.getItem(name)) : storage.getItem(name)) };
      const db = start(slow, { fetch: (url, init) => network(url, init) });
      await db.me();
      const later = db.auth.tokens.refreshToken;
      const logout = assert.rejects(db.logout(), { code: "UNREACHABLE" });
      await new Promise(setImmediate); // the storage needs only microtasks, so a write that does not wait has happened
      readable.resolve();
      await logout;
      assert.deepEqual(await savedTokens(), [earlier, later]);
      network = fetch;
      db.wake();
      await completed();
    });

    await t.test("leaves later logins alone, and saves no more than a keychain takes", async () => {
      const db = await subscribed();
      network = (url, init) => (/logout|refresh/.test(url) ? offline() : fetch(url, init));
      for (let i = 0; i < 8; i++) {
        await assert.rejects(db.logout());
        await db.login("ana", secret);
      }
      const { refreshTokens } = JSON.parse(await storage.getItem(`kalamdb-logouts ${server.url}`));
      assert.ok(refreshTokens.length > 1 && refreshTokens.length < 8, `${refreshTokens.length} tokens`);
      assert.ok(!console.warn.mock.calls.some(({ arguments: [text] }) => /can't be saved/.test(text)));
      network = fetch;
      db.wake();
      await until(() => keychain.items.size === 1, "only the login is saved");
      assert.equal((await db.refresh()).id, "ana");
    });
  });
}

test("a refresh token that rotates", async (t) => {
  const { server, start, guestIn } = await setUp(t, { KALAMDB_AUTH_ROTATE_REFRESH_TOKENS: "true" });
  /** Records the ids of refreshes. While `loses` is set, their responses don't arrive. */
  const networkOf = (onRefresh = () => undefined) => {
    const network = { ids: [], loses: false, maxAttempts: 1, async fetch(url, init) {
      if (!url.endsWith("/refresh")) return fetch(url, init);
      network.ids.push(JSON.parse(init.body).refresh_id);
      onRefresh(network.ids.at(-1));
      const response = await fetch(url, init);
      if (network.loses) throw new TypeError("the response was lost");
      return response;
    } };
    return network;
  };

  await t.test("is sent with a saved id, which outlasts the app until a response arrives", async () => {
    const storage = storageOf();
    const id = await guestIn(storage);
    const network = networkOf((refreshId) => assert.ok(storage.text().includes(`"refreshId":"${refreshId}"`)));
    network.loses = true;
    const first = start(storage, network);
    await first.me();
    await assert.rejects(first.refresh(), { code: "UNREACHABLE" });
    first.close();
    await server.kill("SIGTERM");
    server.binary = "kalamdb-server-failpoint";
    server.env.FAILPOINT_CLOCK = "5m"; // after the minute in which any reuse is allowed
    await server.run();
    network.loses = false;
    const next = start(storage, network);
    await next.me();
    assert.equal((await next.refresh()).id, id);
    await until(() => !storage.text().includes("refreshId"), "the id is gone");
    await next.refresh();
    const [lost, repeated, later] = network.ids;
    assert.match(lost, /^[\w-]{43}$/);
    assert.deepEqual([repeated === lost, later === lost], [true, false]);
  });

  await t.test("waits until onTokens has saved the id", async () => {
    let saved;
    const network = networkOf((refreshId) => assert.equal(saved.refreshId, refreshId));
    const db = createClient({ url: server.url, ...network, onTokens: (tokens) => new Promise(setImmediate).then(() => (saved = tokens)) });
    await db.login("ana", secret);
    await db.refresh();
    assert.equal(network.ids.length, 1);
  });

  await t.test("is not used while its id can't be saved", async () => {
    const storage = storageOf();
    const network = networkOf();
    const db = start(storage, network);
    await db.signInAsGuest();
    await db.refresh();
    storage.fails = () => true;
    await assert.rejects(db.refresh(), unavailable);
    assert.equal(network.ids.length, 1);
    storage.fails = () => false;
    await db.refresh();
  });

  await t.test("does not bring back a login that another tab has removed", async () => {
    const storage = storageOf();
    await guestIn(storage);
    const frozen = start(storage, { maxAttempts: 1, fetch: (url, init) => (url.endsWith("/refresh") ? Promise.reject(new TypeError("offline")) : fetch(url, init)) });
    await frozen.me();
    await start(storage).logout();
    await assert.rejects(frozen.refresh());
    assert.equal(storage.items.size, 0);
  });

  await t.test("is not used by a tab that has missed another tab's refreshes", async () => {
    const storage = storageOf();
    await guestIn(storage);
    const [active, frozen] = [start(storage), start(storage)];
    await Promise.all([active.me(), frozen.me()]);
    for (let i = 0; i < 2; i++) await active.refresh();
    for (let i = 0; i < 2; i++) await frozen.refresh();
    assert.equal((await frozen.me()).id, (await active.me()).id);
  });
});

test("useAuth is loading, with an error, while the login can't be read", { skip: noBrowser }, async (t) => {
  const [{ text }] = buildSync({ bundle: true, write: false, stdin: { resolveDir: import.meta.dirname, contents: `
    import { createElement as h } from "react";
    import { createRoot } from "react-dom/client";
    import { createOfflineClient, keyValueStore } from "../dist/offline/index.js";
    import { KalamProvider, useAuth } from "../dist/react.js";
    const getItem = async () => (window.unlocked ? null : Promise.reject(new Error("locked")));
    const client = createOfflineClient({ url: location.origin, store: false, saveLogin: { getItem } });
    function App() {
      const { loading, error } = useAuth();
      return (loading ? "loading " : "known ") + error?.code;
    }
    createRoot(document.querySelector("div")).render(h(KalamProvider, { client }, h(App)));` } }).outputFiles;
  const origin = await pages(t, (path) => ({ "/": '<div></div><script src="/app.js"></script>', "/app.js": text })[path]);
  const browser = await launchBrowser();
  t.after(() => browser.close());
  const page = await browser.newPage();
  await page.goto(origin);
  const shows = (want) => until(async () => await page.textContent("div") === want, want);
  assert.ok(await shows("loading STORAGE_UNAVAILABLE"));
  await page.evaluate("window.unlocked = true");
  assert.ok(await shows("known undefined"));
});
