// Tests the client's redirects and push subscriptions in a browser.
/* global db, early, notes, outcome, seen, twin */
import assert from "node:assert/strict";
import { test } from "node:test";
import { noBrowser } from "../../../sdk/typescript/test/browser.mjs";
import { until } from "../../../sdk/typescript/test/server.mjs";
import { asGuest, visitProvider, writePages } from "./pages.mjs";
import { answerProvider, enableTotp, secret, startApp, startBrowser } from "./public-app.mjs";

test("the client in a browser", { skip: noBrowser }, async (t) => {
  const app = await startApp(t, { KALAMDB_AUTH_SIGNUP: "true" });
  await writePages(app);
  const open = await startBrowser(t, app);

  await t.test("two clients that store nothing share one exchange, and the guest keeps the rows", async (t) => {
    const page = await open(t, "/plain");
    const id = await asGuest(page);
    let exchanges = 0;
    page.on("request", (request) => (exchanges += request.url().endsWith("/exchange")));
    await visitProvider(page, "ana", { options: { redirectTo: "/plain?query#/notes/7" } });
    assert.deepEqual(await page.evaluate(async () => [await early, (await db.me()).id, (await twin.me()).id, seen]),
      [["mine"], id, id, ["ana@example.com"]]);
    assert.deepEqual([exchanges, page.url()], [1, `${app.url}/plain?query#/notes/7`]);
    assert.deepEqual(await page.evaluate(async () => [await outcome(), sessionStorage.length, await db.providers()]),
      ["ana@example.com", 0, [{ name: "google", provider: "oidc", linked: true }]]);
    assert.deepEqual(await page.evaluate(async () => [await db.logout(), await outcome({}), seen.at(-1)]), [undefined, "ana@example.com", "nobody"]);
  });

  await t.test("a guest survives a refusal, a reload and the back button, but not a logout", async (t) => {
    const page = await open(t, "/plain");
    await asGuest(page);
    const state = () => page.evaluate(async () => [await outcome(), await notes(), seen]);
    await visitProvider(page, "", { button: "Deny" });
    assert.deepEqual([await state(), page.url()], [["PERMISSION_DENIED", ["mine"], ["guest"]], `${app.url}/plain`]);
    await page.reload();
    assert.deepEqual(await state(), ["none", ["mine"], ["guest"]]);
    await page.evaluate(() => void db.signInWith("google"));
    await page.locator("[name=login]").waitFor();
    await page.goBack();
    assert.deepEqual(await state(), ["none", ["mine"], ["guest"]]);
    await page.evaluate(() => db.logout());
    assert.equal(await page.evaluate(() => sessionStorage.length), 0);
  });

  await t.test("a ticket that the tab did not ask for signs nobody in", async (t) => {
    const other = await open(t, "/plain");
    await other.goto(`${app.url}/v1/api/auth/oauth/google?redirect_to=${app.url}/plain`);
    await answerProvider(other, "mallory");
    assert.match(other.url(), /#kalam_ticket=/);
    assert.deepEqual(await other.evaluate(async () => [await outcome(), seen]), ["none", ["nobody"]]);

    const page = await open(t, "/plain");
    await page.evaluate(() => void db.signInWith("google"));
    await page.locator("[name=login]").waitFor();
    await page.goto(other.url());
    assert.deepEqual(await page.evaluate(async () => [await outcome(), seen]), ["INVALID_CREDENTIALS", ["nobody"]]);
    assert.equal(await page.evaluate(() => db.signInWith("google", { redirectTo: "http://127.0.0.1/" }).catch((e) => e.code)), "INVALID_PARAMETER");
  });

  await t.test("linking needs the password, and a sign-in then needs the second factor", async (t) => {
    const db = app.connect();
    await db.signup("ben", secret, "ben@example.org");
    const page = await open(t, "/plain");
    await page.evaluate((secret) => db.login("ben", secret), secret);
    await visitProvider(page, "ben", { method: "link" });
    assert.deepEqual(await page.evaluate(async (password) => [await outcome(), await outcome({ password })], secret),
      ["INVALID_CREDENTIALS", "ben@example.org"]);

    const { nextCode, recoveryCodes } = await enableTotp(db, secret);
    const guest = await open(t, "/plain");
    await asGuest(guest);
    await visitProvider(guest, "ben");
    assert.deepEqual(await guest.evaluate(async () => [await outcome(), await outcome({ mfaCode: "wrong" }), await notes()]),
      ["MFA_REQUIRED", "INVALID_CREDENTIALS", ["mine"]]);
    const { id, warnings } = await guest.evaluate((mfaCode) => db.finishSignIn({ mfaCode }), nextCode());
    assert.deepEqual([id, await guest.evaluate(() => notes())], ["ben", []]);
    assert.match(warnings.join(), /not moved/);

    await db.unlink("google", { password: secret, code: recoveryCodes[0] });
    assert.equal((await db.providers())[0].linked, false);
  });

  await t.test("an offline guest's pending write is sent after the sign-in", async (t) => {
    const page = await open(t, "/offline");
    const id = await asGuest(page);
    await page.route("**/v1/api/sql", (route) => route.abort());
    await page.evaluate(() => db.mutate("INSERT INTO notes (text) VALUES ('pending')").stored);
    await page.evaluate(() => void db.signInWith("google"));
    await page.locator("[name=login]").waitFor();
    await page.unroute("**/v1/api/sql");
    await answerProvider(page, "cleo");
    await until(async () => (await app.server.rows("SELECT id FROM app.notes", id)).length === 2, "the pending write");
    assert.deepEqual(await page.evaluate(() => seen), ["cleo@example.com"]);
    await page.reload();
    assert.deepEqual(await page.evaluate(async () => [await notes(), seen]), [["mine", "pending"], ["cleo@example.com"]]);
  });

  await t.test("a push subscription follows its user's logins, and ends for the next user", async (t) => {
    const page = await open(t, "/offline");
    const expect = async (...users) => {
      await until(async () => app.push.subscriptions.size === users.length && String(await app.subscribers()) === String(users),
        `subscriptions of [${users}]`);
    };
    const enable = () => page.evaluate(() => db.push.enable());
    await page.evaluate(async (secret) => {
      await db.signup("dora", secret);
      await navigator.serviceWorker.register("/sw.js");
      await (await navigator.serviceWorker.ready).pushManager.subscribe({ applicationServerKey: "another key" });
      await db.logout();
      await db.login("dora", secret);
    }, secret);
    assert.equal(app.push.subscriptions.size, 1, "the application's own subscription is left alone");
    await enable();
    await expect("dora");
    const registeredAgain = page.waitForResponse((r) => r.url().endsWith("/v1/api/push") && r.ok());
    await page.evaluate((secret) => db.changePassword(secret, `${secret}!`), secret);
    await registeredAgain;
    await expect("dora");
    await page.evaluate(() => db.push.disable());
    await expect();
    await enable();
    await page.evaluate(() => db.logout());
    await expect();

    await page.evaluate((secret) => db.login("dora", `${secret}!`), secret);
    await enable();
    await page.evaluate((secret) => db.signup("emil", secret), secret);
    await until(() => app.push.subscriptions.size === 0, "no subscription in the browser");
  });
});
