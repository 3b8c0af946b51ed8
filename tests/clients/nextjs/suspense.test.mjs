/* global app */
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import { noBrowser, pages } from "../../../sdk/typescript/test/browser.mjs";
import { appServer, secret } from "../../../sdk/typescript/test/device.mjs";
import { until } from "../../../sdk/typescript/test/server.mjs";
import { launchBrowser } from "../../../sdk/typescript/test/tabs.mjs";

const { buildSync } = createRequire(new URL("../../../sdk/typescript/", import.meta.url))("esbuild");

function bundle(suffix) {
  const alias = { "react": `react${suffix}`, "react-dom": `react-dom${suffix}` }; // resolved from this folder, also for the client
  return buildSync({
    absWorkingDir: import.meta.dirname, entryPoints: [join(import.meta.dirname, "suspense.page.mjs")], alias, bundle: true, format: "esm", write: false,
  }).outputFiles[0].text;
}

for (const [major, suffix] of [["18", "-18"], ["19", ""]]) {
  test(`shared and suspended queries in React ${major}`, { skip: noBrowser }, async (t) => {
    const files = { "/": '<div id="root"></div><script type="module" src="/app.js"></script>', "/app.js": bundle(suffix) };
    const origin = await pages(t, (path) => files[path]);
    const server = await appServer(t, "CREATE TABLE app.m (id INT PRIMARY KEY, text TEXT)", { KALAMDB_AUTH_ALLOWED_ORIGINS: origin });
    for (const user of ["ana", "ben"]) await server.sql(`INSERT INTO app.m VALUES ${[1, 2, 3].map((i) => `(${i}, '${user}${i}')`)}`, user);
    const browser = await launchBrowser();
    t.after(() => browser.close());
    const page = await browser.newPage();
    const problems = [];
    const expected = /TABLE_NOT_FOUND|does not exist|The above error|404/;
    page.on("pageerror", (error) => expected.test(error.message) || problems.push(error.message));
    page.on("console", (message) => message.type() !== "error" || expected.test(message.text()) || problems.push(message.text()));
    await page.goto(`${origin}/?url=${server.url}`);
    const call = (name, ...args) => page.evaluate(([name, args]) => app[name](...args), [name, args]);
    const login = (user) => page.evaluate(([user, secret]) => app.db.login(user, secret), [user, secret]);
    const shows = (want) => until(async () => await page.locator("#root").innerText() === want, `the page shows "${want}"`);
    const commits = async () => [...new Set(await page.evaluate(() => app.commits.splice(0)))];
    const running = (count) => until(async () => (await server.rows("SELECT id FROM system.live_queries")).length === count, `${count} live queries`);
    assert.equal(await page.evaluate(() => app.version.split(".")[0]), major);
    await login("ana");
    await call("keep", 600_000);

    await call("show", { view: "suspended", id: 1 }, { view: "live", id: 1 }, { view: "list" });
    await shows("ana:ana1;ana:ana1;ana:ana2,ana3;");
    await running(2);
    assert.deepEqual(await commits(), ["fallback", "ana:ana1;", "ana:ana2,ana3;"]);

    await call("show");
    await shows("");
    await call("show", { view: "live", id: 1 }, { view: "suspended", id: 1 });
    await shows("ana:ana1;ana:ana1;");
    assert.deepEqual(await commits(), ["ana:ana1;"], "a remount has its rows at once");

    await call("showLater", { view: "live", id: 1 }, { view: "suspended", id: 2 }, { view: "writer" });
    await shows("ana:ana1;ana:ana2;");
    assert.ok(!(await commits()).includes("fallback"), "a transition keeps the old rows");

    await login("ben");
    await shows("ben:ben1;ben:ben2;");
    assert.deepEqual((await commits()).filter((text) => /^ben:.*ana/.test(text)), []);
    await call("mutate", "x", "y");
    await shows("ben:x;ben:y;");

    await call("keep", 0);
    for (const retry of [true, false]) {
      const table = `later_${retry}`;
      await call("show", { view: "suspended", id: 1, table });
      await shows("TABLE_NOT_FOUND");
      await server.sql(`CREATE TABLE app.${table} (id INT PRIMARY KEY, text TEXT)`);
      await call("reset", retry);
      // Without retryQueries, the error is repeated for a second.
      if (!retry) await until(async () => await page.locator("#root").innerText() !== "TABLE_NOT_FOUND" || call("reset", false), "a new attempt");
      await shows("ben:;");
    }

    await call("show");
    await running(0);
    await call("show", { view: "stuck" });
    await running(1);
    await call("show");
    await running(0);
    assert.deepEqual(problems, []);
  });
}
