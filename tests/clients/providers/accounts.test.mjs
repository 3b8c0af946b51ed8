// Tests guests, codes by mail, the second factor and named calls through the clients.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { createOfflineClient } from "../../../sdk/typescript/dist/offline/index.js";
import { binaries, until } from "../../../sdk/typescript/test/server.mjs";
import { enableTotp, secret, startApp } from "./public-app.mjs";

test("accounts", async (t) => {
  const app = await startApp(t, { KALAMDB_AUTH_EMAIL_CODES: "true", KALAMDB_AUTH_SIGNUP: "true" });
  const mailedCode = async (email) => {
    await app.connect().requestCode(email);
    return app.mail.next(email, /\b\d{6,}\b/);
  };

  await t.test("the guide's settings are valid without the test's overrides", async () => {
    await assert.doesNotReject(app.folder.run(join(binaries, "kalamdb-server"), "config", "check", "kalamdb.toml"));
  });

  for (const [how, signUp] of Object.entries({
    "a password": (db) => db.upgrade("ana@example.com", secret),
    "a code by mail": async (db) => db.confirmCode("ben@example.com", await mailedCode("ben@example.com")),
  })) {
    await t.test(`a guest who signs up with ${how} keeps the live queries and the outbox`, async (t) => {
      let blocked = false;
      const db = createOfflineClient({ url: app.url, namespace: "app", maxBackoffMs: 50,
        fetch: (url, init) => (blocked && url.endsWith("/sql") ? Promise.reject(new TypeError("offline")) : fetch(url, init)) });
      t.after(() => db.close());
      const guest = await db.signInAsGuest();
      const events = [];
      db.subscribe("SELECT id, text FROM notes", (event) => events.push(event.type), { onError: (error) => events.push(error.code) });
      await until(() => events.length > 0, "the snapshot");
      blocked = true;
      const write = db.mutate("INSERT INTO notes (text) VALUES ('pending')");
      const user = await signUp(db);
      blocked = false;
      await write;
      await until(() => events.length > 1, "the insert");
      assert.deepEqual([user.id, guest.guest, user.guest, events], [guest.id, true, undefined, ["snapshot", "insert"]]);
    });
  }

  await t.test("every way in needs the second factor", async () => {
    const [db, other, email] = [app.connect(), app.connect(), "cleo@example.com"];
    await db.signup("cleo", secret, email);
    await db.verifyEmail(await app.mail.next(email, /verify_[\w-]+/));
    const { nextCode, recoveryCodes: codes } = await enableTotp(db, secret);
    assert.deepEqual((await db.query("SELECT MFA_VERIFIED() AS verified")).rows, [{ verified: true }]);
    const needsCode = async (call, code = codes.pop()) => {
      await assert.rejects(call(), { code: "MFA_REQUIRED" });
      return call(code);
    };
    assert.equal((await needsCode((code) => other.login("cleo", secret, code), nextCode())).totp, true);
    const mailed = await mailedCode(email);
    assert.equal((await needsCode((code) => app.connect().confirmCode(email, mailed, code))).id, "cleo");
    await other.requestPasswordReset(email);
    const token = await app.mail.next(email, /reset_[\w-]+/);
    await needsCode((code) => other.resetPassword(token, `${secret}1`, code));
    await db.login("cleo", `${secret}1`, codes.pop());
    await needsCode((code) => db.changePassword(`${secret}1`, secret, code));

    app.folder.write("password", secret);
    const shell = (flags) => app.folder.kalam(app.server, `kalam -u cleo --password-file password ${flags} -c 'SELECT 1'`);
    await assert.rejects(shell(""), /MFA_REQUIRED.*--code/);
    await shell(`--code ${codes.pop()}`);

    await needsCode((code) => db.changeEmail("cleo@example.org", { password: secret, code }));
    await db.verifyEmail(await app.mail.next("cleo@example.org", /verify_[\w-]+/));
    assert.equal((await db.login("cleo", secret, codes.pop())).email, "cleo@example.org");
    const [fresh] = await db.totp.newRecoveryCodes({ password: secret, code: codes.pop() });
    await assert.rejects(other.login("cleo", secret, codes.pop()), { code: "INVALID_CREDENTIALS" });
    let user;
    db.onAuth((now) => (user = now));
    await db.totp.disable({ password: secret, code: fresh });
    assert.deepEqual([user.totp, (await other.login("cleo", secret)).totp], [false, undefined]);
  });

  await t.test("a suspension ends the client's login, and the shell says why", async () => {
    const db = app.connect();
    await db.signup("dora", secret);
    let state;
    db.onAuth((user, error) => (state = [user?.id, error?.code]));
    await app.server.sql("ALTER USER 'dora' ACCOUNT LOCK");
    await assert.rejects(db.query("SELECT 1"), { code: "ACCOUNT_SUSPENDED" });
    assert.deepEqual(state, [undefined, "ACCOUNT_SUSPENDED"]);
    app.folder.write("password", secret);
    await assert.rejects(app.folder.kalam(app.server, "kalam -u dora --password-file password -c 'SELECT 1'"), /ACCOUNT_SUSPENDED[^]*ACCOUNT UNLOCK/);
  });

  await t.test("a call with named arguments is applied once, although its response is lost", async () => {
    await app.server.sql(`CREATE PROCEDURE app.add(words TEXT) DO (INSERT INTO notes (text) VALUES (words) RETURNING text);
      GRANT EXECUTE ON PROCEDURE app.add TO user`);
    let losses = 1;
    const db = app.connect({ minBackoffMs: 1, fetch: async (url, init) => {
      const response = await fetch(url, init);
      if (url.includes("/call/") && losses-- > 0) throw new TypeError("the connection was lost");
      return response;
    } });
    await db.signInAsGuest();
    assert.deepEqual((await db.call("add", { words: "once" })).rows, [{ text: "once" }]);
    assert.deepEqual([losses, (await db.query("SELECT text FROM notes")).rows], [-1, [{ text: "once" }]]);
    await db.logout();
    await assert.rejects(db.call("add", { words: "as a visitor" }), { code: /^(AUTH_REQUIRED|PERMISSION_DENIED)$/ });
  });
});
