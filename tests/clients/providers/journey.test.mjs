// Follows one user through docs/start/public-app.md in a browser. make test-six-nodes also runs it on a cluster.
import assert from "node:assert/strict";
import { test } from "node:test";
import { noBrowser } from "../../../sdk/typescript/test/browser.mjs";
import { until } from "../../../sdk/typescript/test/server.mjs";
import { answerProvider, payment, startApp, startBrowser, stripeHeaders } from "./public-app.mjs";

/** Gives a push message to the page's service worker, and waits for its notification. */
async function showPush(page, data) {
  const devTools = await page.context().newCDPSession(page);
  let registrationId;
  devTools.on("ServiceWorker.workerRegistrationUpdated", ({ registrations }) => (registrationId ??= registrations[0]?.registrationId));
  await devTools.send("ServiceWorker.enable");
  await until(() => registrationId, "the service worker");
  const [worker] = page.context().serviceWorkers();
  const shown = await worker.evaluateHandle(() => ({ title: new Promise((done) => (self.registration.showNotification = done)) }));
  await devTools.send("ServiceWorker.deliverPushMessage", { origin: new URL(page.url()).origin, registrationId, data });
  return shown.evaluate(({ title }) => title);
}

test("a guest signs in, pays, is notified, shares a note and deletes the account", { skip: noBrowser }, async (t) => {
  const app = await startApp(t);
  const { server } = app;
  const open = await startBrowser(t, app);
  const accounts = () => server.rows("SELECT id, guest, email FROM system.users WHERE id <> 'root'");

  const page = await open(t, "/");
  const button = (name) => page.getByRole("button", { name });
  await page.getByText("You are a guest.").waitFor();
  await page.getByLabel("Note").fill("written as a guest");
  await button("Add").click();
  await page.getByText("written as a guest").waitFor();
  await button("Notify me").click();
  await button("Notifications are on").waitFor();
  const [{ id, guest }] = await until(async () => (await accounts()).length > 0 && accounts(), "the guest's account");
  assert.equal(guest, true);

  const registeredAgain = page.waitForResponse((r) => r.url().endsWith("/v1/api/push") && r.ok()); // the guest's login ends
  await button("Sign in with Google").click();
  await answerProvider(page, "ana");
  await page.getByText("Signed in as ana@example.com").waitFor();
  await page.getByText("written as a guest").waitFor();
  await registeredAgain;
  assert.equal(page.url(), `${app.url}/`);
  assert.deepEqual(await accounts(), [{ id, guest: false, email: "ana@example.com" }]);

  const buyer = new URL(await page.getByText("Buy more").getAttribute("href")).searchParams.get("client_reference_id");
  assert.match(buyer, /^[\w-]{1,200}$/, "Stripe drops any other client_reference_id");
  const event = payment(buyer, 500);
  for (let delivery = 0; delivery < 2; delivery++) {
    const response = await app.hook("payments", event, stripeHeaders(event));
    assert.equal(response.status, 200, await response.text());
  }
  await page.getByText("Credit: 500 cents").waitFor();
  assert.deepEqual(await server.rows("SELECT cents FROM app.credits", id), [{ cents: "500" }]);
  const message = await until(() => app.push.messages[0], "a push message");
  assert.equal(await showPush(page, message.text), "500 cents were added");

  await button("Share").click();
  const revoked = await page.locator("#link[href]").getAttribute("href");
  const visitor = await open(t, revoked);
  await visitor.getByText("written as a guest").waitFor();
  assert.deepEqual((await accounts()).filter((account) => account.id !== id).map((account) => account.guest), [true]);
  const plan = await server.rows(`EXPLAIN LIVE CALL app.shared('${id}', 1, 'secret')`);
  assert.match(plan.find(({ property }) => property === "woken by").value, /app\.notes with the same id/);
  await server.rows("UPDATE app.notes SET text = 'edited later'", id);
  await visitor.getByText("edited later").waitFor();
  await button("Revoke my links").click();
  await visitor.getByText("This note is not shared.").waitFor();

  await button("Share").click();
  await visitor.goto(await page.locator(`#link:not([href="${revoked}"])`).getAttribute("href"));
  await visitor.reload(); // only the fragment has changed
  await visitor.getByText("edited later").waitFor();
  assert.deepEqual(await app.subscribers(), [id]);
  assert.equal(await page.locator("#problem").textContent(), "");

  page.once("dialog", (dialog) => dialog.accept());
  await button("Delete my account").click();
  await page.getByText("Your account is deleted.").waitFor();
  await visitor.getByText("This note is not shared.").waitFor();
  assert.equal(await visitor.locator("body").innerText(), "This note is not shared.");
  await until(async () => (await accounts()).every((account) => account.id !== id) && (await app.subscribers()).length === 0, "no account and no subscription");
  assert.deepEqual([app.push.subscriptions.size, app.push.messages.length], [0, 1]);
});
