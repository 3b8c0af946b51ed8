// What a public app needs: hosting beside the console, second factors, suspension, webhooks and push.
import assert from "node:assert/strict";
import { createECDH, createHmac, randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { tokenOf } from "../../sdk/typescript/test/server.mjs";
import { checkPage, click, confirm, dialog, download, freePort, go, openConsole, password, see, Server, until } from "./browser.mjs";

const alicePassword = "plum-Kettle-47";

/** Returns the current code for a key in base32 (RFC 6238). */
function totp(key) {
  const bits = [...key].map((c) => "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".indexOf(c).toString(2).padStart(5, "0")).join("");
  const counter = Buffer.alloc(8);
  counter.writeBigUInt64BE(BigInt(Math.floor(Date.now() / 30_000)));
  const mac = createHmac("sha1", Buffer.from(bits.match(/.{8}/g).map((byte) => parseInt(byte, 2)))).update(counter).digest();
  return String((mac.readUInt32BE(mac.at(-1) & 15) & 0x7fffffff) % 1e6).padStart(6, "0");
}

async function post(server, path, body, token) {
  const headers = { "Content-Type": "application/json", ...token && { Authorization: `Bearer ${token}` } };
  const response = await fetch(server.url + path, { method: "POST", headers, body: JSON.stringify(body) });
  const answer = await response.json();
  assert.ok(response.ok, `${path}: ${JSON.stringify(answer)}`);
  return answer;
}

async function signIn(page, user, secret) {
  await page.getByLabel("User", { exact: true }).fill(user);
  await page.getByLabel("Password", { exact: true }).fill(secret);
  await click(page, "Sign in");
}

const signedIn = (page) => page.getByRole("navigation", { name: "Sections" }).waitFor();

test("a hosted app", async (t) => {
  const server = await Server.start(t);
  await server.sql("CREATE NAMESPACE app");
  const chromium = (await openConsole(t, server.url, { user: null })).context().browser();
  const browser = await chromium.newContext(); // its pages may use both origins
  const [page, leftOpen] = [await browser.newPage(), await browser.newPage()];
  for (const tab of [page, leftOpen]) {
    await tab.goto(server.url);
    await signIn(tab, "root", password);
    await signedIn(tab);
  }
  const key = await page.evaluate(async () => (await fetch("console/key", { method: "POST" })).text());

  const folder = join(server.dir, "public");
  mkdirSync(folder);
  writeFileSync(join(folder, "index.html"), '<!doctype html><title>App</title><script type="module" src="/app.mjs"></script><body>');
  writeFileSync(join(folder, "app.mjs"), `document.body.append("route " + location.pathname); // ${"padding ".repeat(100)}`);
  writeFileSync(join(folder, "sw.js"), 'addEventListener("activate", (event) => event.waitUntil(clients.claim()));');
  const port = await freePort();
  const consoleUrl = `http://127.0.0.1:${port}/console`;
  await server.kill("SIGTERM");
  server.env = { KALAMDB_SERVER_PUBLIC_DIR: folder, KALAMDB_CONSOLE_PORT: String(port) };
  await server.run();
  await page.goto(`${server.url}/chats/7`);
  await see(page, "route /chats/7");

  await t.test("can't read a login that the console stored on its origin", async () => {
    const found = await page.evaluate(async (url) => {
      const read = (from) => fetch(from, { method: "POST", credentials: "include" }).then((r) => r.text(), () => "refused");
      history.replaceState(null, "", "/console/key");
      return JSON.stringify([sessionStorage, localStorage, document.cookie, await read("/console/key"), await read(`${url}/key`)]);
    }, consoleUrl);
    assert.match(key, /^[0-9a-f]{64}$/);
    assert.match(found, /:login/);
    for (const secret of [key, "eyJ", Buffer.from("eyJ").toString("hex")]) assert.ok(!found.includes(secret), found);
  });

  await t.test("can't watch a console that is still open there with its service worker", async () => {
    await page.evaluate(() => navigator.serviceWorker.register("/sw.js").then(() => undefined));
    await see(leftOpen, "the console is not served on this port");
  });

  await t.test("can't reach the console on its own port through a window or a frame", async () => {
    const [opened] = await Promise.all([
      browser.waitForEvent("page"), page.evaluate((url) => void (globalThis.opened = open(url)), consoleUrl),
    ]);
    await signIn(opened, "root", password);
    await signedIn(opened);
    await opened.reload();
    await signedIn(opened);
    assert.deepEqual(await opened.evaluate(() => [opener, navigator.serviceWorker.controller]), [null, null]);
    await page.waitForFunction(() => globalThis.opened.closed);
    const refused = page.waitForEvent("requestfailed", (request) => request.url() === consoleUrl);
    await page.evaluate((src) => document.body.append(Object.assign(document.createElement("iframe"), { src })), consoleUrl);
    assert.match((await refused).failure().errorText, /BLOCKED/);
  });

  await t.test("calls the API and opens a socket, but only with a login", async () => {
    const outcomes = await page.evaluate(async (token) => {
      const sql = async (headers) => (await fetch("/v1/api/sql", {
        method: "POST", headers: { "Content-Type": "application/json", ...headers }, body: '{"sql": "SELECT 1"}',
      })).status;
      const socket = new WebSocket(`ws://${location.host}/v1/ws`);
      const event = await new Promise((done) => (socket.onopen = socket.onerror = done));
      socket.close();
      return [event.type, await sql({ Authorization: `Bearer ${token}` }), await sql({ "X-USER-ID": "root" }), (await fetch("/metrics")).status];
    }, tokenOf("alice"));
    assert.deepEqual(outcomes, ["open", 200, 401, 401]);
  });

  await t.test("runs no uploaded file", async () => {
    const script = "top.ran = true";
    const files = {
      "a.js": ["text/javascript", script], "a.html": ["text/html", `<script>${script}</script>`],
      "a.svg": ["image/svg+xml", `<svg xmlns="http://www.w3.org/2000/svg"><script>${script}</script></svg>`],
    };
    for (const [name, [type, body]] of Object.entries(files)) {
      const headers = { "Content-Type": type, Authorization: `Bearer ${tokenOf("alice")}` };
      assert.ok((await fetch(`${server.url}/v1/files/app/${name}`, { method: "PUT", headers, body })).ok);
      const [{ url }] = await server.rows(`SELECT FILE_URL(id) AS url FROM app.user_files WHERE path = '${name}'`, "alice");
      const response = await fetch(new URL(url, server.url));
      assert.equal(await response.text(), body);
      assert.match(response.headers.get("Content-Security-Policy"), /sandbox$/);
      assert.match(response.headers.get("Content-Disposition"), /^attachment/);
      const outcome = await page.evaluate((src) => new Promise((done) => {
        const report = (event) => done(event.type);
        document.body.append(Object.assign(document.createElement("script"), { src, onload: report, onerror: report }));
      }), url);
      assert.equal(outcome, "error", name);
    }
  });
});

test("the console of a public app", async (t) => {
  const pushService = createServer((request, response) => response.writeHead(request.url === "/gone" ? 410 : 201).end());
  await new Promise((done) => pushService.listen(0, "127.0.0.1", done));
  t.after(() => pushService.close().closeAllConnections());
  const pushHost = `127.0.0.1:${pushService.address().port}`;
  const server = await Server.start(t, {
    KALAMDB_AUTH_GUESTS: "true", KALAMDB_FLOWS_PUSH_HOSTS: pushHost, KALAMDB_FLOWS_PUSH_CONTACT: "mailto:ops@example.com",
  });
  await server.sql(`CREATE NAMESPACE app; CREATE TABLE app.notes (id INT PRIMARY KEY);
    CREATE USER 'alice' WITH PASSWORD '${alicePassword}'; CREATE USER 'operator' WITH PASSWORD '${alicePassword}' ROLE dba;
    CREATE PROCEDURE app.paid(body JSON) DO (SELECT 1); CREATE PROCEDURE app.shared(id INT) DO (SELECT 1);
    GRANT EXECUTE ON PROCEDURE app.shared TO visitor;
    CREATE FLOW app.notify ON INSERT OF app.notes DO (STEP notify PUSH TO USER EVENT.owner BODY 'hello')`);
  const page = await openConsole(t, server.url, { user: "operator", secret: alicePassword });
  const fill = (label, value) => dialog(page).getByLabel(label, { exact: true }).fill(value);
  const shownText = (name) => dialog(page).getByRole("group", { name, exact: true }).textContent();
  const aliceLogin = () => post(server, "/v1/api/auth/login", { user: "alice", password: alicePassword });

  await t.test("sets up a second factor, signs in with it, and turns it off", async () => {
    await click(page, "Your account");
    await click(page, "Set up");
    await fill("Your password", "a mistake");
    await click(dialog(page), "Continue");
    await see(dialog(page), "INVALID_CREDENTIALS");
    await fill("Your password", alicePassword);
    await click(dialog(page), "Continue");
    const key = await shownText("Key");
    await checkPage(page, "totp");
    await fill("Code from the app", totp(key));
    await click(dialog(page), "Turn on");
    const codes = (await shownText("Recovery codes")).split("\n");
    assert.equal(String(await download(page, () => click(dialog(page), "Download"))), `${codes.join("\n")}\n`);
    await checkPage(page, "recovery-codes");
    await confirm(page, "Done");
    await page.reload();
    await click(page, "Sign out");

    await signIn(page, "operator", alicePassword);
    const code = page.getByLabel("Code", { exact: true });
    await code.fill("aaaa-aaaa-aaaa-aaaa");
    await checkPage(page, "sign-in-code");
    await click(page, "Sign in");
    await see(page, "INVALID_CREDENTIALS");
    await code.fill(codes[0]);
    await click(page, "Sign in");
    await click(page, "New recovery codes");
    await fill("Your password", alicePassword);
    await fill("Code", codes[1]);
    await click(dialog(page), "Replace");
    const [fresh] = (await shownText("Recovery codes")).split("\n");
    await confirm(page, "Done");
    await checkPage(page, "account");
    await click(page, "Turn off");
    await fill("Your password", alicePassword);
    await fill("Code", fresh);
    await confirm(page, "Turn off");
    await see(page, "only your password");
  });

  await t.test("shows push subscriptions, and what a PUSH step sent", async () => {
    const { access_token: token } = await aliceLogin();
    for (const path of ["phone", "gone"]) {
      const keys = { p256dh: createECDH("prime256v1").generateKeys("base64url"), auth: randomBytes(16).toString("base64url") };
      await post(server, "/v1/api/push", { endpoint: `http://${pushHost}/${path}`, keys }, token);
    }
    await server.sql("INSERT INTO app.notes VALUES (1)", "alice");
    const run = await until(async () => (await server.rows("SELECT run_id FROM system.flow_runs WHERE flow = 'app.notify'"))[0], "a run");
    await go(page, `#/flows/runs/${encodeURIComponent(run.run_id)}`);
    await see(page, /sent to 1 device.*1 subscription removed/);
    await checkPage(page, "push-run");
    await go(page, "#/owners/users/alice");
    await see(page.getByRole("group", { name: "Push subscriptions" }), "127.0.0.1");
  });

  await t.test("lists guests, suspends and unlocks a user, and drops their second factor", async () => {
    const guest = await post(server, "/v1/api/auth/guest", {});
    const { access_token: token } = await aliceLogin();
    const { secret } = await post(server, "/v1/api/auth/totp", { password: alicePassword }, token);
    await post(server, "/v1/api/auth/totp/confirm", { code: totp(secret) }, token);
    await click(page, "Suspend");
    await confirm(page, "Suspend");
    await see(page, "Unlock");
    await see(page, "app.notes");
    await checkPage(page, "suspended");
    await go(page, "#/owners");
    await page.getByRole("row", { name: /alice.*suspended.*on/ }).waitFor();
    await page.getByRole("row", { name: guest.user.id }).getByText("guest", { exact: true }).waitFor();
    await checkPage(page, "accounts");
    await go(page, "#/owners/users/alice");
    for (const action of ["Unlock", "Drop TOTP"]) {
      await click(page, action);
      await confirm(page, action);
    }
    await aliceLogin();
  });

  await t.test("a dba vouches for the address of a new user, and for a changed one", async () => {
    const vouch = () => dialog(page).getByRole("switch", { name: "The address is verified" }).check();
    await go(page, "#/owners");
    await click(page, "New user");
    await fill("User id", "vera");
    await dialog(page).getByLabel("Email").fill("vera@example.com");
    await fill("Password", alicePassword);
    await vouch();
    await checkPage(page, "verified-address");
    await confirm(page, "Create");
    await go(page, "#/owners/users/vera");
    await see(page, "vera@example.com (verified)");
    await click(page, "Change");
    await dialog(page).getByLabel("What to change").selectOption("Email");
    await fill("New email", "vera@example.org");
    assert.doesNotMatch(await shownText("SQL"), /VERIFIED/);
    await vouch();
    await confirm(page, "Change");
    await see(page, "vera@example.org (verified)");
  });

  await t.test("creates a webhook, shows its refusals, and drops it", async () => {
    await go(page, "#/flows/webhooks");
    await click(page, "New webhook");
    await fill("Name", "payments");
    await fill("Signing secret", "whsec_plum0123456789abcdefghijklmnop");
    await fill("Procedure", "app.paid");
    assert.doesNotMatch(await shownText("SQL"), /plum/);
    await click(dialog(page), "Create");
    await see(page, `${server.url}/v1/hooks/payments`);
    await page.keyboard.press("Escape");
    assert.equal((await fetch(`${server.url}/v1/hooks/payments`, { method: "POST", body: "{}" })).status, 401);
    await page.getByRole("row", { name: /payments refused/ }).waitFor();
    await checkPage(page, "webhooks");
    await click(page, "Drop");
    await confirm(page, "Drop");
    await see(page, "There are no webhooks yet");
  });

  await t.test("shows and revokes the grants to visitors", async () => {
    await go(page, "#/operations/strangers");
    await see(page.getByRole("group", { name: "Access of visitors" }), "app.shared");
    await checkPage(page, "visitors");
    await click(page, "Revoke");
    await confirm(page, "Revoke");
    await see(page, "No procedure is granted to visitor");
  });

  await t.test("signs out an operator who is suspended", async () => {
    await server.sql("ALTER USER 'operator' ACCOUNT LOCK");
    await see(page, "Your account is suspended");
  });
});
