/* global account, shown */
// Builds the Next.js app of docs/clients/react.md, with the further pages in app/, and uses it in Chromium.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { noBrowser } from "../../../sdk/typescript/test/browser.mjs";
import { block } from "../../../sdk/typescript/test/consumer.mjs";
import { appServer, secret } from "../../../sdk/typescript/test/device.mjs";
import { end, freePort, until } from "../../../sdk/typescript/test/server.mjs";
import { launchBrowser } from "../../../sdk/typescript/test/tabs.mjs";

const here = import.meta.dirname;
const project = join(here, "build");
const next = join(here, "node_modules/next/dist/bin/next");

async function startApp(t, port, url) {
  rmSync(project, { recursive: true, force: true });
  cpSync(join(here, "app"), join(project, "app"), { recursive: true });
  for (const name of ["provider.jsx", "request-client.js", "queries.js", "page.jsx", "messages.jsx"]) {
    writeFileSync(join(project, "app", name), block(`app/${name}`, "../../docs/clients/react.md"));
  }
  for (const name of ["package.json", "dist"]) {
    cpSync(join(here, "../../../sdk/typescript", name), join(project, "node_modules/@kalamdb/client", name), { recursive: true });
  }
  const config = { turbopack: { root: here }, outputFileTracingRoot: here, experimental: { cpus: 1 } };
  writeFileSync(join(project, "next.config.js"), `export default ${JSON.stringify(config)};`);
  const options = { cwd: project, env: { PATH: process.env.PATH, NEXT_TELEMETRY_DISABLED: "1", NEXT_PUBLIC_KALAM_URL: url } };
  await promisify(execFile)(process.execPath, [next, "build"], options).catch((error) => assert.fail(error.stdout + error.stderr));
  const child = spawn(process.execPath, [next, "start", "-H", "127.0.0.1", "-p", port], { ...options, stdio: ["ignore", "ignore", "inherit"] });
  t.after(() => end(child, "SIGKILL"));
  await until(() => fetch(`http://127.0.0.1:${port}`).then((response) => response.ok, () => false), "the app responds");
}

/** Runs in the page before its scripts, and records each text that it shows once its HTML is parsed. */
function record() {
  globalThis.shown = [];
  const note = () => {
    const text = document.querySelector("main")?.textContent;
    if (document.readyState !== "loading" && text !== shown.at(-1)) shown.push(text);
  };
  new MutationObserver(note).observe(document, { subtree: true, childList: true, characterData: true });
  document.addEventListener("readystatechange", note);
}

test("a Next.js build", { skip: noBrowser }, async (t) => {
  const port = await freePort();
  const origin = `http://127.0.0.1:${port}`;
  const server = await appServer(t, "CREATE NAMESPACE chat; CREATE TABLE chat.messages (id BIGINT AUTO_INCREMENT PRIMARY KEY, content TEXT)",
    { KALAMDB_AUTH_ALLOWED_ORIGINS: origin });
  await startApp(t, port, server.url);
  const browser = await launchBrowser();
  t.after(() => browser.close());
  const problems = [];

  /** Opens a browser profile in which a user has logged in. `text` is all of their messages. */
  async function visitor(name) {
    const page = await (await browser.newContext()).newPage();
    page.on("pageerror", (error) => problems.push(error.message));
    page.on("console", (message) => message.type() === "error" && problems.push(message.text()));
    await page.addInitScript(record);
    const user = {
      page, text: "",
      shown: () => page.evaluate(() => shown),
      shows: (want) => until(async () => (await user.shown()).at(-1) === want, `${name} sees "${want}"`),
      isLive: (want) => until(async () => (await server.rows("SELECT * FROM system.live_queries"))
        .some((row) => Object.values(row).includes(name)) === want, `${name} has ${want ? "a" : "no"} live query`),
      async write() {
        const content = `${name}${user.text.length};`;
        await server.sql(`INSERT INTO chat.messages (content) VALUES ('${content}')`, name);
        user.text += content;
      },
    };
    await user.write();
    await page.goto(origin);
    await page.waitForFunction(() => globalThis.account);
    await page.evaluate(([name, secret]) => account.login(name, secret), [name, secret]);
    await user.shows(user.text);
    return user;
  }
  const [ana, ben] = [await visitor("ana"), await visitor("ben")];

  for (const path of ["/", "/list", "/plain"]) {
    await t.test(`hydrates ${path} without a flash for two users at once, and goes live`, () => Promise.all([ana, ben].map(async (user) => {
      await user.page.goto("about:blank");
      await user.isLive(false);
      await user.write(); // the device's rows are now older than the preloaded ones
      const first = user.text;
      const html = await (await user.page.goto(origin + path)).text();
      assert.equal([...html.matchAll(/<li>(.*?)<\/li>/g)].map(([, content]) => content).join(""), first);
      assert.doesNotMatch(html, user === ana ? /ben\d+;/ : /ana\d+;/);
      await user.isLive(true);
      await user.write();
      await user.shows(user.text);
      assert.deepEqual([await user.shown(), problems], [[first, user.text], []]);
    })));
  }

  await t.test("sends no rows without a token", async () => {
    assert.match(await (await fetch(origin)).text(), /<ul><li>Loading<\/li><\/ul>/);
  });

  await t.test("drops the preloaded rows when the user changes", async () => {
    await ana.page.goto(origin);
    await ana.page.waitForFunction(() => globalThis.account);
    const atLogin = await ana.page.evaluate((secret) => account.logout().then(() => account.login("ben", secret)).then(() => shown.length), secret);
    await ana.shows(ben.text);
    assert.doesNotMatch(String((await ana.shown()).slice(atLogin - 1)), /ana/);
    assert.deepEqual(problems, []);
  });
});
