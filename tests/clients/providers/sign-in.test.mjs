// Tests in a browser which account a provider opens, and what auth.on_sign_in receives.
/* global db, notes, outcome, seen */
import assert from "node:assert/strict";
import { test } from "node:test";
import { noBrowser } from "../../../sdk/typescript/test/browser.mjs";
import { asGuest, visitProvider, writePages } from "./pages.mjs";
import { answerProvider, enableTotp, secret, startApp, startBrowser } from "./public-app.mjs";

const schema = `
  CREATE USER TABLE app.profile (id INT PRIMARY KEY, name TEXT, picture TEXT);
  CREATE PROCEDURE app.admit(s JSON) DO (
    RAISE 'you need an invitation' WHEN s->>'$.email' LIKE 'uninvited@%';
    INSERT INTO @user(s->>'$.user').profile SELECT 1, s->>'$.claims.name', s->>'$.claims.picture'
      WHERE s->>'$.new' = 'true' AND s->>'$.method' = 'oauth:google';
    STEP note SELECT text FROM @user(s->>'$.guest').notes;
    INSERT INTO @user(s->>'$.user').notes (text) SELECT STEP.note.text WHERE STEP.note.text IS NOT NULL
  )`;

const finish = (page, options) => page.evaluate((options) => db.finishSignIn(options), options);
const outcomeOf = (page, options) => page.evaluate((options) => outcome(options), options);
const notesOf = (page) => page.evaluate(() => notes());
const logIn = (page, user) => page.evaluate(([user, secret]) => db.login(user, secret), [user, secret]);
const asking = { options: { askPassword: true } };

test("signing in with a provider", { skip: noBrowser }, async (t) => {
  const app = await startApp(t, { KALAMDB_AUTH_SIGNUP: "true", KALAMDB_AUTH_SIGNUP_RATE: "1000", KALAMDB_AUTH_ON_SIGN_IN: "app.admit" },
    { scopes: ["profile"] });
  await app.server.sql(schema);
  await writePages(app);
  const open = await startBrowser(t, app);
  /** Creates an account with a note. Its verification link is opened without a login. */
  const unprovenAccount = async (user, email = `${user}@example.com`) => {
    const db = app.connect();
    await db.signup(user, secret, email);
    await db.query("INSERT INTO notes (text) VALUES ($1)", [`by ${user}`]);
    await app.connect().verifyEmail(await app.mail.next(email, /verify_[\w-]+/));
    return db;
  };

  await t.test("after a logout, prompt and login_hint lead to another account", async (t) => {
    const page = await open(t, "/offline");
    await visitProvider(page, "ana");
    const ana = await finish(page);
    await page.evaluate(() => db.logout());
    await page.evaluate(() => void db.signInWith("google", { redirectTo: "/offline?again" }));
    await page.waitForURL(`${app.url}/offline?again`);
    assert.equal((await finish(page)).id, ana.id, "the provider remembers its user");

    await page.evaluate(() => db.logout());
    await page.evaluate(() => void db.signInWith("google", { prompt: "login", login_hint: "ana+work@example.com" }));
    assert.equal(await page.locator("[name=login]").inputValue(), "ana+work@example.com");
    await answerProvider(page, "ana.at.work");
    assert.notEqual((await finish(page)).id, ana.id);
    assert.deepEqual(await page.evaluate(() => seen), ["ana.at.work@example.com"]);
  });

  await t.test("the procedure stores the name and the picture", async (t) => {
    const page = await open(t, "/plain");
    await visitProvider(page, "ben");
    assert.deepEqual((await page.evaluate(() => db.query("SELECT name, picture FROM profile"))).rows,
      [{ name: "ben Müller", picture: `${app.provider.url}/ben.png` }]);
  });

  await t.test("a guest keeps its rows, both as a new user and as a returning one", async (t) => {
    const [first, second] = [await open(t, "/plain"), await open(t, "/offline")];
    const id = await asGuest(first);
    await visitProvider(first, "cleo");
    assert.deepEqual([(await finish(first)).id, await notesOf(first)], [id, ["mine"]]);
    await asGuest(second);
    await visitProvider(second, "cleo");
    assert.deepEqual([(await finish(second)).id, await notesOf(second)], [id, ["mine", "mine"]]);
  });

  await t.test("a refusal has the procedure's message, creates no account and keeps the guest", async (t) => {
    const page = await open(t, "/plain");
    await asGuest(page);
    await visitProvider(page, "uninvited");
    await assert.rejects(finish(page), /you need an invitation/);
    assert.deepEqual([await outcomeOf(page), await notesOf(page), await page.evaluate(() => seen)], ["RAISED", ["mine"], ["guest"]]);
    assert.deepEqual(await app.server.rows("SELECT id FROM system.users WHERE email LIKE 'uninvited@%'"), []);
  });

  for (const [name, askPassword] of [["dora", false], ["emil", true]]) {
    await t.test(`a stranger who holds the address shares nothing with its owner (askPassword: ${askPassword})`, async (t) => {
      const stranger = await unprovenAccount(`not-${name}`, `${name}@example.com`);
      const page = await open(t, "/plain");
      await visitProvider(page, name, { options: { askPassword } });
      assert.equal(await outcomeOf(page), askPassword ? "PASSWORD_REQUIRED" : `${name}@example.com`);
      assert.match((await finish(page, { askPassword: false })).warnings.join(), /another account/);
      await page.evaluate(() => db.query("INSERT INTO notes (text) VALUES ('private')"));
      assert.deepEqual(await notesOf(page), ["private"]);
      await stranger.login(`not-${name}`, secret);
      assert.deepEqual((await stranger.query("SELECT text FROM notes")).rows, [{ text: `by not-${name}` }]);
    });
  }

  await t.test("the password keeps an unproven account, and mistakes cost neither the ticket nor the login", async (t) => {
    const { recoveryCodes: [mfaCode] } = await enableTotp(await unprovenAccount("finn"), secret);
    const page = await open(t, "/plain");
    await asGuest(page);
    await visitProvider(page, "finn", asking);
    for (const [options, code] of [
      [undefined, "PASSWORD_REQUIRED"], [{ password: "wrong" }, "INVALID_CREDENTIALS"],
      [{ password: secret }, "MFA_REQUIRED"], [{ mfaCode }, "PASSWORD_REQUIRED"],
    ]) {
      assert.deepEqual([await outcomeOf(page, options), await notesOf(page)], [code, ["mine"]]);
    }
    const user = await finish(page, { password: secret, mfaCode });
    assert.deepEqual([user.id, user.email_unproven, user.warnings, await notesOf(page)], ["finn", undefined, [], ["by finn", "mine"]]);
  });

  for (const kind of ["plain", "offline"]) {
    await t.test(`the ${kind} client's login keeps an unproven account`, async (t) => {
      await unprovenAccount(kind);
      const page = await open(t, `/${kind}`);
      await logIn(page, kind);
      await visitProvider(page, kind, asking);
      assert.deepEqual([(await finish(page)).id, await page.evaluate(() => sessionStorage.length)], [kind, 0]);
    });

    await t.test(`the ${kind} client's ended login proves nothing, and does not block the sign-in`, async (t) => {
      const name = `${kind}-ended`;
      const elsewhere = await unprovenAccount(name);
      const page = await open(t, `/${kind}`);
      await logIn(page, name);
      await elsewhere.changePassword(secret, `${secret}!`);
      await visitProvider(page, name, asking);
      assert.equal(await outcomeOf(page), "PASSWORD_REQUIRED");
      assert.equal((await finish(page, { password: `${secret}!` })).id, name);
    });
  }
});
