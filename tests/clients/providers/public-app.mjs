// Sets up docs/start/public-app.md with local services in place of Google's and the browser's.
/* global subscribeAtService, unsubscribeAtService */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { TOTP } from "otpauth";
import Stripe from "stripe";
import { createClient } from "../../../sdk/typescript/dist/index.js";
import { block, Consumer } from "../../../sdk/typescript/test/consumer.mjs";
import { freePort, patience, Server } from "../../../sdk/typescript/test/server.mjs";
import { launchBrowser } from "../../../sdk/typescript/test/tabs.mjs";
import { client, startMail, startProvider, startPush } from "./services.mjs";

const guide = (name) => block(name, "../../docs/start/public-app.md");

export const secret = "plum-Kettle-47";

export async function startApp(t, env = {}, providerSettings = {}) {
  const [provider, mail, push] = [await startProvider(t), await startMail(t), await startPush(t)];
  const folder = Consumer.linked(t);
  await folder.run("sh", "-ec", guide("folder"));
  for (const name of ["index.html", "sw.js"]) folder.write(`public/${name}`, guide(name));
  for (const name of ["kalamdb.toml", "schema.sql"]) folder.write(name, guide(name));
  const port = await freePort();
  const url = `http://localhost:${port}`; // another site than the provider's 127.0.0.1
  provider.register(`${url}/v1/api/auth/oauth/google/callback`);
  const server = await Server.start(t, {
    KALAMDB_SERVER_PUBLIC_DIR: join(folder.dir, "public"),
    KALAMDB_AUTH_OAUTH: JSON.stringify([{ name: "google", provider: "oidc", issuer: provider.url, ...client, ...providerSettings }]),
    KALAMDB_AUTH_REDIRECT_URLS: `${url}/`,
    KALAMDB_FLOWS_PUSH_HOSTS: push.host,
    KALAMDB_MAIL_URL: mail.url, KALAMDB_MAIL_FROM: "notes@example.com", KALAMDB_MAIL_LINK: `${url}/account#{token}`,
    ...env,
  }, ["--config", join(folder.dir, "kalamdb.toml")], port);
  await folder.kalam(server, `kalam migrate diff init; ${guide(".env").trim()} kalam migrate`);
  return {
    url, server, folder, provider, mail, push,
    connect(options) {
      const db = createClient({ url, namespace: "app", ...options });
      t.after(() => db.close());
      return db;
    },
    hook: (name, body, headers) => fetch(`${url}/v1/hooks/${name}`, { method: "POST", body, headers }),
    subscribers: async () => (await server.rows("SELECT user_id FROM system.push_subscriptions")).map((row) => row.user_id),
  };
}

/** Returns the body of Stripe's event for a payment. */
export function payment(user, cents) {
  return JSON.stringify({
    id: `evt_${randomUUID()}`, object: "event", type: "checkout.session.completed",
    data: { object: {
      id: `cs_${randomUUID()}`, object: "checkout.session", client_reference_id: user, amount_total: cents, currency: "usd", payment_status: "paid",
    } },
  }, null, 2);
}

export function stripeHeaders(payload, options) {
  const secret = /SECRET=(\w+)/.exec(guide(".env"))[1];
  return { "Stripe-Signature": Stripe.webhooks.generateTestHeaderString({ payload, secret, ...options }) };
}

/** Turns on the second factor of a client's user. A code works once, so `nextCode` is that of the next period. */
export async function enableTotp(db, password) {
  const app = new TOTP({ secret: (await db.totp.begin(password)).secret });
  const recoveryCodes = await db.totp.confirm(app.generate());
  return { recoveryCodes, nextCode: () => app.generate({ timestamp: Date.now() + 30_000 }) };
}

/** Returns a function that opens a page in a new browser profile. The test fails on a page's uncaught error. */
export async function startBrowser(t, app) {
  const browser = await launchBrowser();
  const errors = [];
  t.after(async () => {
    await browser.close();
    assert.deepEqual(errors, []);
  });
  return async (t, address) => {
    const context = await browser.newContext({ permissions: ["notifications"] });
    t.after(() => context.close());
    context.setDefaultTimeout(patience);
    context.on("weberror", (e) => errors.push(e.error().stack));
    await context.exposeFunction("subscribeAtService", app.push.subscribe);
    await context.exposeFunction("unsubscribeAtService", (endpoint) => app.push.subscriptions.delete(endpoint));
    await context.addInitScript(replacePushService);
    const page = await context.newPage();
    await page.goto(new URL(address, app.url).href);
    return page;
  };
}

/** Runs in the page. Headless Chromium has no push service, so subscriptions come from the test's. */
function replacePushService() {
  if (!globalThis.PushManager) return;
  const stored = () => JSON.parse(localStorage.getItem("test subscription"));
  PushManager.prototype.getSubscription = async () => {
    const json = stored()?.json;
    return json ? {
      endpoint: json.endpoint, toJSON: () => json,
      unsubscribe: () => (localStorage.removeItem("test subscription"), unsubscribeAtService(json.endpoint)),
    } : null;
  };
  PushManager.prototype.subscribe = async function ({ applicationServerKey: key }) {
    if (!stored()) localStorage.setItem("test subscription", JSON.stringify({ key, json: await subscribeAtService(key) }));
    if (stored().key !== key) throw new DOMException("a subscription with another key exists", "InvalidStateError");
    return this.getSubscription();
  };
}

/** Fills in the provider's form, and waits until the page is back at the app. */
export async function answerProvider(page, login, button = "Allow") {
  await page.locator("[name=login]").fill(login);
  await page.getByRole("button", { name: button }).click();
  await page.waitForURL((url) => url.hostname === "localhost");
}
