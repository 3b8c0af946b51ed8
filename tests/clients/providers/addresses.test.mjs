// Tests that the client sends its login where that proves an address or names a guest.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createOfflineClient } from "../../../sdk/typescript/dist/offline/index.js";
import { tokenOf } from "../../../sdk/typescript/test/server.mjs";
import { secret, startApp } from "./public-app.mjs";

test("addresses and departing guests", async (t) => {
  const app = await startApp(t, {
    KALAMDB_AUTH_EMAIL_CODES: "true", KALAMDB_AUTH_SIGNUP: "true", KALAMDB_AUTH_SIGNUP_RATE: "1000", KALAMDB_AUTH_ON_SIGN_IN: "app.admit",
  });
  await app.server.sql(`CREATE PROCEDURE app.admit(s JSON) DO (
    RAISE 'you need an invitation' WHEN s->>'$.user' = 'uninvited';
    INSERT INTO @user(s->>'$.user').notes (text) SELECT s->>'$.guest' WHERE s->>'$.guest' IS NOT NULL)`);
  let accounts = 0;
  const signUp = async () => {
    const id = `user${++accounts}`;
    const account = { id, email: `${id}@example.com`, db: app.connect({ onTokens: (tokens) => (account.tokens ??= tokens) }) };
    await account.db.signup(id, secret, account.email);
    return { ...account, link: await app.mail.next(account.email, /verify_[\w-]+/) };
  };
  const mailedCode = (email) => app.connect().requestCode(email).then(() => app.mail.next(email, /\b\d{6,}\b/));
  const resetToken = (email) => app.connect().requestPasswordReset(email).then(() => app.mail.next(email, /reset_[\w-]+/));

  const clientsWithLogin = {
    "a token that only the server knows to be expired": (tokens) =>
      app.connect({ auth: { tokens: { ...tokens, accessToken: tokenOf(tokens.user.id, -3600) } } }),
    "a login that is still being read": (tokens) => {
      const getItem = () => new Promise((resolve) => setImmediate(resolve, JSON.stringify(tokens)));
      const db = createOfflineClient({ url: app.url, namespace: "app", saveLogin: { getItem, setItem() {}, removeItem() {} } });
      t.after(() => db.close());
      return db;
    },
  };
  for (const [name, connect] of Object.entries(clientsWithLogin)) {
    await t.test(`verifyEmail proves the address with ${name}`, async () => {
      const { db, tokens, link } = await signUp();
      assert.deepEqual(await connect(tokens).verifyEmail(link), { warnings: [] });
      const user = await db.me();
      assert.deepEqual([user.email_verified, user.email_unproven], [true, undefined]);
    });

    await t.test(`login passes on a guest with ${name}`, async () => {
      const { id } = await signUp();
      let tokens;
      const guest = await app.connect({ onTokens: (now) => (tokens = now) }).signInAsGuest();
      await connect(tokens).login(id, secret);
      assert.deepEqual(await app.server.rows("SELECT text FROM app.notes", id), [{ text: guest.id }]);
    });
  }

  for (const [name, authOf] of Object.entries({
    "no login": () => undefined,
    "an ended login": (tokens) => ({ tokens }),
    "a getToken that throws": () => ({ getToken: () => Promise.reject(new Error("signed out")) }),
  })) {
    await t.test(`verifyEmail succeeds and warns with ${name}`, async () => {
      const { id, db, tokens, link } = await signUp();
      await db.logout();
      assert.match((await app.connect({ auth: authOf(tokens) }).verifyEmail(link)).warnings.join(), /not logged in/);
      assert.equal((await db.login(id, secret)).email_unproven, true);
    });
  }

  await t.test("verifyEmail does not use up the link while the login can't be refreshed", async () => {
    const { db, tokens, link } = await signUp();
    const flaky = app.connect({ auth: { tokens }, maxAttempts: 1,
      fetch: (url, init) => (url.endsWith("/refresh") ? Promise.reject(new TypeError("offline")) : fetch(url, init)) });
    await assert.rejects(flaky.verifyEmail(link), { code: "UNREACHABLE" });
    assert.deepEqual(await db.verifyEmail(link), { warnings: [] });
  });

  await t.test("a refused login keeps the guest, and a suspended guest can still log in", async () => {
    await app.server.sql(`CREATE USER 'uninvited' WITH PASSWORD '${secret}'`);
    const [{ id }, db] = [await signUp(), app.connect()];
    const guest = await db.signInAsGuest();
    await assert.rejects(db.login("uninvited", secret), { code: "RAISED", message: "you need an invitation" });
    await assert.rejects(db.login(id, "wrong"), { code: "INVALID_CREDENTIALS" });
    assert.equal((await db.me()).id, guest.id);
    await app.server.sql(`ALTER USER '${guest.id}' ACCOUNT LOCK`);
    assert.equal((await db.login(id, secret)).id, id);
  });

  await t.test("a code opens an unproven account with its password", async () => {
    const [{ id, email }, other] = [await signUp(), await signUp()];
    const code = await mailedCode(email);
    await assert.rejects(other.db.confirmCode(email, code, { askPassword: true }), { code: "PASSWORD_REQUIRED" });
    await assert.rejects(other.db.confirmCode(email, code, { password: "wrong" }), { code: "INVALID_CREDENTIALS" });
    assert.equal((await other.db.me()).id, other.id);
    assert.equal((await other.db.confirmCode(email, code, { password: secret })).id, id);
  });

  await t.test("a code opens an unproven account with its login, and otherwise a new one", async () => {
    const [own, stranger] = [await signUp(), await signUp()];
    assert.equal((await own.db.confirmCode(own.email, await mailedCode(own.email), { askPassword: true })).id, own.id);
    const { id, warnings } = await app.connect().confirmCode(stranger.email, await mailedCode(stranger.email));
    assert.notEqual(id, stranger.id);
    assert.match(warnings.join(), /another account/);
  });

  await t.test("a reset of an unproven account warns, and disownAccount frees the address", async () => {
    const [first, second, db] = [await signUp(), await signUp(), app.connect()];
    assert.match((await db.resetPassword(await resetToken(first.email), `${secret}!`)).warnings.join(), /somebody else/);
    await db.disownAccount(await resetToken(second.email));
    assert.equal((await db.signup("ana", secret, second.email)).email, second.email);
  });
});
