// The page must stay responsive. Tasks are measured in the main thread's processor time, which
// other work on the machine does not inflate.
import assert from "node:assert/strict";
import { test } from "node:test";
import { cell, click, confirm, dialog, go, openConsole, see, Server, typeInEditor, until } from "./browser.mjs";

const rows = Number(process.env.KALAM_CONSOLE_ROWS ?? 100_000);

test("large data", async (t) => {
  const server = await Server.start(t);
  await server.sql(`CREATE NAMESPACE app; CREATE TABLE app.big (id INT PRIMARY KEY, text TEXT);
    CREATE TABLE app.docs (id INT PRIMARY KEY, doc JSON); CREATE TABLE app.feed (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT)`);
  const series = "WITH RECURSIVE s(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM s WHERE n < 99)";
  for (let at = 0; at < rows; at += 50_000) {
    await server.sql(`INSERT INTO app.big ${series} SELECT ${at} + a.n * 10000 + b.n * 100 + c.n, CONCAT('text ', c.n)
      FROM s a, s b, s c WHERE a.n < 5`, "alice");
  }
  await server.sql(`INSERT INTO app.docs VALUES (1, CONCAT('[', REPEAT('{"role":"user","text":"${"x".repeat(75)}"},', 100000), '"end"]'))`, "alice");
  const page = await openConsole(t, server.url, { hash: "#/tables/app.docs?user=bob" });
  await see(page, "No rows yet");

  const responsive = (name, work) => t.test(name, async () => {
    const browser = page.context().browser();
    await browser.startTracing(page, { categories: ["toplevel", "__metadata"] });
    await work();
    const events = JSON.parse(await browser.stopTracing()).traceEvents;
    const threads = new Set(events.filter((e) => e.args?.name === "CrRendererMain").map((e) => `${e.pid} ${e.tid}`));
    const longest = events.reduce((max, e) => (threads.has(`${e.pid} ${e.tid}`) ? Math.max(max, e.tdur ?? 0) : max), 0) / 1000;
    t.diagnostic(`${name}: the longest task took ${Math.round(longest)} ms`);
    assert.ok(longest > 0 && longest <= 100, `the longest task took ${longest} ms`);
  });
  const status = (text) => page.waitForFunction((s) => document.querySelector(".statusbar")?.textContent.includes(s), text);
  const total = rows.toLocaleString("en");

  await responsive(`scrolling in ${total} rows`, async () => {
    await go(page, "#/tables/app.big?user=alice");
    await status(`${total} rows of`);
    await until(() => page.evaluate(() => (document.querySelector(".grid").scrollTop += 3000) > 32 * 2000), "row 2,000");
  });

  await responsive("selecting all of them in the editor", async () => {
    await go(page, "#/sql?user=alice");
    await typeInEditor(page, "SELECT * FROM app.big");
    await click(page, "Run");
    await status(`of ${total} rows`);
  });

  await responsive("editing a JSON cell of 10 MB", async () => {
    await go(page, "#/tables/app.docs?user=alice");
    await page.locator(".grid-row .cell").nth(1).dblclick();
    await dialog(page).locator(".cm-content").click();
    for (const key of ["Control+End", "ArrowUp", "End", "ArrowLeft", "s"]) await page.keyboard.press(key);
    // Waiting for the browser to register a Blob takes no processor time, but blocks the page on a busy machine.
    await page.evaluate(() => (globalThis.Blob = new Proxy(Blob, { construct: () => { throw new Error("the page made a Blob"); } })));
    await confirm(page, "Save");
    assert.deepEqual(await server.rows("SELECT doc->>'$[100000]' AS last FROM app.docs", "alice"), [{ last: "ends" }]);
  });

  await responsive("1,000 changes a second", async () => {
    await go(page, "#/tables/app.feed?user=alice");
    await see(page, "No rows yet");
    const batch = Array.from({ length: 50 }, () => "INSERT INTO app.feed (text) VALUES ('message')").join(";");
    const started = Date.now();
    const writes = [];
    await until(() => { // 50 commits every 50 ms
      while (writes.length < Math.min(60, (Date.now() - started) / 50)) writes.push(server.sql(batch, "alice"));
      return writes.length === 60;
    }, "three seconds of writes");
    await Promise.all(writes);
    await status("3,000 rows of");
    await cell(page, "message").waitFor();
  });

  await t.test("a reload shows rows within a second", async () => {
    await go(page, "#/tables/app.big?user=alice");
    await page.addInitScript(() => new MutationObserver(() => {
      if (document.querySelector(".grid-row .cell")?.textContent) globalThis.usableAt ??= performance.now();
    }).observe(document, { childList: true, subtree: true, characterData: true }));
    const devtools = await page.context().newCDPSession(page);
    await devtools.send("Network.clearBrowserCache");
    await devtools.send("Performance.enable", { timeDomain: "threadTicks" });
    const busySeconds = async () => (await devtools.send("Performance.getMetrics")).metrics.find((m) => m.name === "TaskDuration").value;
    await page.reload();
    const elapsed = await (await page.waitForFunction(() => globalThis.usableAt)).jsonValue();
    const busy = 1000 * await busySeconds();
    t.diagnostic(`rows were shown after ${Math.round(elapsed)} ms, and the page was busy for ${Math.round(busy)} ms`);
    assert.ok(busy > 0 && busy < 1000, `the page was busy for ${busy} ms`);
  });

  await t.test("deleting more rows than a transaction holds", async () => {
    await go(page, `#/tables/app.big?user=alice&filter=${encodeURIComponent('[["id","<","12000"]]')}`);
    await click(page, "Delete matching");
    await confirm(page, "Delete 12,000 rows");
    assert.deepEqual(await server.rows("SELECT MIN(id) AS id FROM app.big", "alice"), [{ id: 12000 }]);
  });
});
