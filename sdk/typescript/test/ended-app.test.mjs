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
          const seen = { users: [], resolved: false, error: undefined, nothingIsWritable: failing.length === 2 };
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

  await atEachStep("during a logout", (phone) => phone.db.logout(), async (phone, { firstUser, resolved, error, nothingIsWritable }) => {
    if (nothingIsWritable) {
      assert.deepEqual([resolved, firstUser, hasWrite(phone)], [false, phone.guest, true]);
      if (error) assert.match(error.message, /still signed in after a restart/);
    } else if (firstUser && !resolved && !error) await assertUnchanged(phone, firstUser);
    else {
      assert.equal(firstUser, undefined);
      await assertDeleted(phone);
    }
  });

  const checkChangeOfUser = async (phone, { firstUser, users, resolved, error, nothingIsWritable }) => {
    assert.equal(error?.code, nothingIsWritable && (error || resolved) ? unavailable.code : undefined);
    if (resolved || users.includes("ben")) assert.notEqual(firstUser, phone.guest);
    if (nothingIsWritable) assert.deepEqual([firstUser, users], [phone.guest, [phone.guest]]);
    if (firstUser) assert.equal((await phone.db.me()).id, firstUser);
    else await until(() => phone.keychain.items.size === 0, "an empty keychain");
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

  for (const user of ["guest", "member"]) {
    /** Returns a phone whose user has an unsent write, and has got no response to the deletion of their account. */
    const afterDeletion = async (t, respond) => {
      const phone = phoneOf(t, server);
      const signedIn = user === "guest" ? phone.db.signInAsGuest() : phone.db.signup(`user-${crypto.randomUUID()}`, secret);
      phone.guest = (await signedIn).id;
      await queueWrite(phone);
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

  await t.test("signs a replaced user out once the store can be read", async (t) => {
    const phone = await missedAtStart(t, ({ db }) => db.login("ben", secret));
    phone.recover();
    await until(() => phone.user === undefined && phone.keychain.items.size === 0, "no login");
    assert.equal(await phone.restart(), undefined);
    assertKept(phone);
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
      breakStorages(phone, ["keychain", "store"]);
      await assert.rejects(signIn(phone.db), unavailable);
      assert.equal((await phone.db.me()).id, "ana");

      breakStorages(phone, ["keychain"]);
      const { setItem } = phone.device.storage;
      phone.device.storage.setItem = async (key, value) => {
        const { kill } = phone;
        await new Promise(setImmediate); // slower than the client's own steps
        if (kill === phone.kill) await setItem(key, value);
      };
      await signIn(phone.db);
      assert.equal(await phone.restart(), undefined);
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

  await t.test("is not the previous user if their login has ended but is still saved", async (t) => {
    const phone = await guestPhone(t);
    await createClient({ url: server.url, auth: { tokens: JSON.parse(phone.keychain.text()) } }).logout();
    breakStorages(phone, ["keychain"]);
    await assert.rejects(phone.db.me(), { code: "INVALID_CREDENTIALS" });
    await phone.db.login("ana", secret);
    assert.equal(await phone.restart(), undefined);
  });

  await t.test("does not use the login from before a logout if the user's next one was not saved", async (t) => {
    const phone = phoneOf(t, server);
    await phone.db.login("ana", secret);
    breakStorages(phone, ["keychain"]);
    await phone.db.logout();
    await phone.db.login("ana", secret);
    await queueWrite(phone);
    assert.equal(await phone.restart(), undefined);
    await until(() => phone.keychain.items.size === 0, "an empty keychain");
    assert.ok(hasWrite(phone));
  });

  await t.test("ignores an outdated record of a logout in the keychain", async (t) => {
    const phone = phoneOf(t, server);
    await phone.db.login("ana", secret);
    await queueWrite(phone);
    breakStorages(phone, ["store"]);
    await assert.rejects(phone.db.logout(), unavailable);
    breakStorages(phone, ["keychain"]);
    await phone.db.login("ana", secret);
    await queueWrite(phone);
    assert.match(phone.keychain.text(), /"deleting":\[\{/);
    assert.equal(await phone.restart(), undefined);
    await until(() => phone.keychain.items.size === 0, "an empty keychain");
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
