// Ends a phone's app at each step of a change of the account, with each combination of failing storages, and checks the next start.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../dist/index.js";
import { connectApp } from "../dist/react-native/index.js";
import { appServer, secret } from "./device.mjs";
import { cantWrite, hasWrite, isEmpty, phoneOf, queueWrite } from "./phone.mjs";
import { until } from "./server.mjs";

const unavailable = { code: "STORAGE_UNAVAILABLE" };
const failures = [[], ["keychain"], ["store"], ["keychain", "store"]];

function breakStorages(phone, failing) {
  phone.keychain.fails = failing.includes("keychain") ? cantWrite : () => false;
  phone.storeIsWritable = !failing.includes("store");
}

/** Makes the keychain's writes slower than the client's own steps. One that is in progress is lost if the app is ended. */
function slowKeychain(phone) {
  const { setItem } = phone.keychain;
  phone.keychain.setItem = async (key, value) => {
    const { kill } = phone;
    await new Promise(setImmediate);
    if (kill === phone.kill) await setItem(key, value);
  };
}

test("the start after an app was ended", async (t) => {
  const server = await appServer(t, "CREATE TABLE app.m (id INT PRIMARY KEY)", { KALAMDB_AUTH_GUESTS: "true", KALAMDB_AUTH_SIGNUP: "true", KALAMDB_AUTH_SIGNUP_RATE: "100000" });
  t.mock.method(console, "warn", () => undefined);

  /** Returns a phone with a guest who has an unsent write. */
  const guestPhone = async (t) => {
    const phone = phoneOf(t, server);
    phone.guest = (await phone.db.signInAsGuest()).id;
    await queueWrite(phone);
    return phone;
  };

  // Checking a password is slow, so every sign-in as ben gets the same response, with tokens that no test ends.
  const bensLogin = await (await fetch(`${server.url}/v1/api/auth/login`, {
    method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ user: "ben", password: secret }),
  })).json();
  const answerAsBen = ({ device }) => {
    const send = device.fetch;
    device.fetch = async (url, init) => (/\/(login|signup|exchange|confirm)$/.test(url) ? Response.json(bensLogin) : send(url, init));
  };

  /**
   * Runs `change` on a new phone for each step, and ends the app there. The last run ends it as soon as the call has returned.
   * `check` gets the phone after its restart, and what the app had seen before it was ended.
   */
  const atEachStep = (name, change, check) => t.test(name, async (t) => {
    for (const failing of failures) {
      await t.test(`with unwritable storages: ${failing.join(" and ") || "none"}`, async (t) => {
        for (let steps = 0, returned = false; !returned; steps++) {
          const phone = await guestPhone(t);
          const seen = { users: [], resolved: false, error: undefined, nothingIsWritable: failing.length === 2, failing };
          let [stepsLeft, endedAt] = [steps, undefined];
          phone.db.onAuth((user) => endedAt ?? seen.users.push(user?.id));
          breakStorages(phone, failing);
          phone.onStep = (step) => {
            if (stepsLeft-- !== 0) return;
            endedAt = `before ${step}`;
            phone.kill();
          };
          const outcome = await change(phone).then(() => ({ resolved: true }), (error) => ({ error }));
          phone.onStep = () => undefined;
          returned = endedAt === undefined;
          if (returned) Object.assign(seen, outcome);
          try {
            await check(phone, { ...seen, firstUser: await phone.restart() });
          } catch (cause) {
            throw new Error(`ended ${endedAt ?? "after the call"} (step ${steps}): ${cause.message}`, { cause });
          }
          phone.kill();
          if (returned) t.diagnostic(`${steps} steps`);
        }
      });
    }
  });

  const assertKept = (phone) => assert.deepEqual([hasWrite(phone), phone.cleared], [true, []]);
  const assertUnchanged = async (phone, firstUser) => {
    assert.deepEqual([firstUser, (await phone.db.me()).id], [phone.guest, phone.guest]);
    assertKept(phone);
  };
  const assertDeleted = async (phone) => {
    await isEmpty(phone);
    assert.deepEqual([...new Set(phone.cleared)], [phone.guest]);
    await assert.rejects(phone.db.me());
  };

  await atEachStep("during a logout", (phone) => phone.db.logout(), async (phone, { firstUser, resolved, error, nothingIsWritable, failing }) => {
    if (failing.includes("keychain")) assert.equal(resolved, false);
    if (nothingIsWritable) {
      assert.deepEqual([resolved, firstUser, hasWrite(phone)], [false, phone.guest, true]);
      if (error) assert.match(error.message, /may still be signed in after a restart/);
    } else if (firstUser && !resolved && !error) await assertUnchanged(phone, firstUser);
    else {
      assert.equal(firstUser, undefined);
      await assertDeleted(phone);
    }
  });

  const checkChangeOfUser = async (phone, { firstUser, users, resolved, error, failing }) => {
    const isRefused = failing.includes("keychain");
    assert.equal(error?.code, isRefused && (error || resolved) ? unavailable.code : undefined);
    if (resolved || users.includes("ben")) assert.notEqual(firstUser, phone.guest);
    if (isRefused) assert.deepEqual([firstUser, users], [phone.guest, [phone.guest]]);
    assert.equal((await phone.db.me()).id, firstUser);
    assertKept(phone);
  };
  await atEachStep("during a change of user", (phone) => {
    answerAsBen(phone);
    return phone.db.login("ben", secret);
  }, checkChangeOfUser);

  /** Deletes the account. `respond` gets a function that sends the request. */
  const deleteAccount = (respond) => (phone) => {
    const { intercept } = phone.device;
    phone.device.intercept = (init) => (!init.body.includes("ERASE") ? intercept(init) : respond(async () => {
      const response = await fetch(`${server.url}/v1/api/sql`, init);
      phone.isErased = response.ok;
      return response;
    }));
    return phone.db.deleteAccount();
  };
  const checkDeletion = async (phone, { firstUser, resolved }) => {
    if (phone.isErased) {
      if (resolved) assert.equal(firstUser, undefined);
      return assertDeleted(phone);
    }
    assert.equal(resolved, false);
    await assertUnchanged(phone, firstUser);
    // A login that ends afterwards must not look like a deleted account.
    const tokens = JSON.parse(phone.keychain.items.get(`kalamdb-login ${server.url}`));
    await createClient({ url: server.url, auth: { tokens } }).logout();
    await phone.restart();
    await assert.rejects(phone.db.me(), { code: "INVALID_CREDENTIALS" });
    await until(() => !phone.keychain.text().includes("accessToken"), "no saved login");
    assert.equal(await phone.restart(), undefined);
    assertKept(phone);
  };
  const lost = () => Promise.reject(new TypeError("offline"));
  const refusal = { status: "error", error: { code: "PERMISSION_DENIED", message: "not allowed", retryable: false } };
  await atEachStep("during a deletion", deleteAccount((send) => send()), checkDeletion);
  await atEachStep("during a deletion whose response is lost", deleteAccount((send) => send().then(lost)), checkDeletion);
  await atEachStep("during a deletion that never arrives", deleteAccount(lost), checkDeletion);
  await atEachStep("during a deletion that is refused", deleteAccount(() => Response.json(refusal, { status: 403 })), checkDeletion);

  /** Starts a sign-in as ben, and lets it get as far as it can. It needs no network, since the device answers its requests. */
  const startSignIn = async (phone) => {
    const { device, device: { fetch: send } } = phone;
    const answered = Promise.withResolvers();
    device.fetch = (url, init) => {
      // A server that has not run the erasure yet still renews the login.
      if (url.endsWith("/refresh")) return Promise.resolve(Response.json(wireLogin(phone)));
      if (!url.endsWith("/login")) return send(url, init);
      answered.resolve();
      return Promise.resolve(Response.json(bensLogin));
    };
    const result = phone.db.login("ben", secret);
    await answered.promise;
    for (let i = 0; i < 10; i++) await new Promise(setImmediate);
    return { result };
  };
  const wireLogin = ({ keychain }) => {
    const { accessToken, expiresAt, refreshExpiresAt, user } = JSON.parse(keychain.items.get(`kalamdb-login ${server.url}`));
    return { access_token: accessToken, expires_at: expiresAt, refresh_expires_at: refreshExpiresAt, user };
  };

  await t.test("is signed out if a logout follows a sign-in that waits for a deletion", async (t) => {
    const phone = await guestPhone(t);
    const [sent, response] = [Promise.withResolvers(), Promise.withResolvers()];
    const deletion = assert.rejects(deleteAccount(() => {
      sent.resolve();
      return response.promise;
    })(phone));
    await sent.promise;
    const signIn = assert.rejects((await startSignIn(phone)).result, { code: "AUTH_REQUIRED" });
    await phone.db.logout();
    response.resolve(Response.json(refusal, { status: 403 }));
    await Promise.all([deletion, signIn]);
    assert.equal(await phone.restart(), undefined);
  });

  for (const user of ["guest", "member"]) {
    const phoneWithUser = async (t) => {
      const phone = phoneOf(t, server);
      const signedIn = user === "guest" ? phone.db.signInAsGuest() : phone.db.signup(`user-${crypto.randomUUID()}`, secret);
      phone.guest = (await signedIn).id;
      await queueWrite(phone);
      return phone;
    };
    /** Returns a phone whose user has an unsent write, and has got no response to the deletion of their account. */
    const afterDeletion = async (t, respond) => {
      const phone = await phoneWithUser(t);
      await assert.rejects(deleteAccount(respond)(phone), { code: "UNREACHABLE" });
      answerAsBen(phone);
      return phone;
    };

    await t.test(`has nothing of an erased ${user} if another user has signed in before the device knew`, async (t) => {
      const phone = await afterDeletion(t, (send) => send().then(lost));
      assert.equal((await phone.db.login("ben", secret)).id, "ben");
      assert.equal(await phone.restart(), "ben");
      await until(() => !hasWrite(phone) && phone.cleared.includes(phone.guest), "no unsent write");
    });

    await t.test(`has nothing of an erased ${user} if another user signs in during the request`, async (t) => {
      const phone = await phoneWithUser(t);
      const [erased, response] = [Promise.withResolvers(), Promise.withResolvers()];
      const deletion = deleteAccount((send) => send().finally(() => {
        erased.resolve();
        return response.promise;
      }))(phone);
      await erased.promise;
      const signIn = await startSignIn(phone);
      response.resolve();
      await deletion;
      assert.deepEqual([(await signIn.result).id, hasWrite(phone), phone.cleared], ["ben", false, [phone.guest]]);
      assert.equal(await phone.restart(), "ben");
    });

    await t.test(`has the writes of a ${user} whose deletion never arrived, after another user has signed in`, async (t) => {
      const phone = await afterDeletion(t, lost);
      await phone.db.login("ben", secret);
      assert.equal(await phone.restart(), "ben");
      assertKept(phone);
    });
  }

  /** Makes a change that only the store records, and starts the app with a store that can't be read until `recover`. */
  const missedAtStart = async (t, change) => {
    const phone = await guestPhone(t);
    answerAsBen(phone);
    breakStorages(phone, ["keychain"]);
    await change(phone);
    phone.storeIsReadable = false;
    assert.equal(await phone.restart(), phone.guest);
    phone.db.onAuth((user) => (phone.user = user?.id));
    phone.recover = () => {
      phone.storeIsReadable = true;
      phone.db.wake();
    };
    return phone;
  };
  const failedLogout = async (phone) => {
    const { device, device: { storage: { removeItem } } } = phone;
    device.online = false;
    device.storage.removeItem = () => Promise.reject(new Error("disk I/O error"));
    await assert.rejects(phone.db.logout());
    phone.kill();
    device.online = true;
    phone.cleared.length = 0;
    device.storage.removeItem = removeItem;
    assert.ok(hasWrite(phone));
  };

  await t.test("completes a logout once the store can be read", async (t) => {
    const phone = await missedAtStart(t, failedLogout);
    phone.recover();
    await assertDeleted(phone);
  });

  await t.test("deletes the data of a logout once the store can be read, but not of a user who has signed in since", async (t) => {
    const phone = await missedAtStart(t, failedLogout);
    await phone.db.login("ben", secret);
    phone.recover();
    await until(() => !hasWrite(phone) && phone.cleared.length > 0, "no unsent write");
    assert.deepEqual([phone.user, phone.cleared], ["ben", [phone.guest]]);
  });

  for (const [name, change] of Object.entries({ "a logout": (db) => db.logout(), "a change of user": (db) => db.login("ben", secret) })) {
    await t.test(`does not undo ${name} if the store can't be read`, async (t) => {
      const phone = await guestPhone(t);
      answerAsBen(phone);
      breakStorages(phone, ["keychain"]);
      await assert.rejects(change(phone.db), unavailable);
      breakStorages(phone, []);
      const user = await change(phone.db);
      phone.storeIsReadable = false;
      assert.equal(await phone.restart(), user?.id);
    });
  }

  await t.test("has the login of the first user right after their sign-in", async (t) => {
    const phone = phoneOf(t, server);
    answerAsBen(phone);
    slowKeychain(phone);
    await phone.db.login("ben", secret);
    assert.equal(await phone.restart(), "ben");
  });

  for (const [name, signIn] of Object.entries({
    login: (db) => db.login("ben", secret),
    signup: (db) => db.signup("ben", secret),
    confirmCode: (db) => db.confirmCode("ben@example.com", "1"),
    signInWithIdToken: (db) => db.signInWithIdToken("apple", { idToken: "a", nonce: "b" }),
    signInWith(db) {
      connectApp(db, { AppState: { currentState: "active", addEventListener: () => ({ remove: () => undefined }) } });
      return db.signInWith("google", { redirectTo: "app://back", open: async () => "app://back#kalam_ticket=a" });
    },
  })) {
    await t.test(`is not the previous user right after ${name}`, async (t) => {
      const phone = phoneOf(t, server);
      await phone.db.login("ana", secret);
      answerAsBen(phone);
      breakStorages(phone, ["keychain"]);
      await assert.rejects(signIn(phone.db), unavailable);
      assert.equal((await phone.db.me()).id, "ana");

      breakStorages(phone, []);
      slowKeychain(phone);
      await signIn(phone.db);
      assert.equal(await phone.restart(), "ben");
    });
  }

  await t.test("is still the guest after a refused change of user, when the storages have recovered", async (t) => {
    const phone = await guestPhone(t);
    answerAsBen(phone);
    breakStorages(phone, ["keychain", "store"]);
    await assert.rejects(phone.db.login("ben", secret), unavailable);
    breakStorages(phone, ["keychain"]);
    phone.db.wake();
    await phone.db.me();
    await assertUnchanged(phone, await phone.restart());
  });

  await t.test("has no new user while a login that has ended is still saved", async (t) => {
    const phone = await guestPhone(t);
    await createClient({ url: server.url, auth: { tokens: JSON.parse(phone.keychain.text()) } }).logout();
    breakStorages(phone, ["keychain"]);
    await assert.rejects(phone.db.me(), { code: "INVALID_CREDENTIALS" });
    await assert.rejects(phone.db.login("ana", secret), unavailable);
    await assert.rejects(phone.db.me());
  });

  await t.test("does not use the login from before a logout if the user's next one was not saved", async (t) => {
    const phone = phoneOf(t, server);
    await phone.db.login("ana", secret);
    breakStorages(phone, ["keychain"]);
    await assert.rejects(phone.db.logout(), unavailable);
    await assert.rejects(phone.db.login("ana", secret), unavailable);
    assert.equal(await phone.restart(), undefined);
    await isEmpty(phone);
  });

  await t.test("ignores an outdated record of a logout in the keychain", async (t) => {
    const phone = phoneOf(t, server);
    await phone.db.login("ana", secret);
    await queueWrite(phone);
    breakStorages(phone, ["store"]);
    await assert.rejects(phone.db.logout(), unavailable);
    breakStorages(phone, []);
    phone.keychain.fails = (operation, key) => cantWrite(operation) && key.includes("logout-record");
    await phone.db.login("ana", secret);
    await queueWrite(phone);
    assert.match(phone.keychain.text(), /"deleting":\[\{/);
    assert.equal(await phone.restart(), "ana");
    await until(() => phone.keychain.items.size === 1, "only the login is saved");
    assert.deepEqual([hasWrite(phone), phone.cleared], [true, ["ana"]]);
  });

  await t.test("finds the keychain's record of a logout once the keychain is unlocked", async (t) => {
    const phone = await guestPhone(t);
    breakStorages(phone, ["store"]);
    await assert.rejects(phone.db.logout(), unavailable);
    phone.kill();
    phone.storeIsWritable = true;
    phone.keychain.fails = () => true;
    phone.db = phone.start();
    await assert.rejects(phone.db.me(), unavailable);
    phone.keychain.fails = () => false;
    phone.db.wake();
    await assertDeleted(phone);
  });
});
