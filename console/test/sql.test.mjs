import assert from "node:assert/strict";
import { test } from "node:test";
import { cell, checkPage, click, go, openConsole, see, Server, typeInEditor } from "./browser.mjs";

test("the SQL editor", async (t) => {
  const server = await Server.start(t);
  await server.sql("CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)");
  await server.sql("INSERT INTO app.t VALUES (1), (2)", "alice");
  const ids = async () => (await server.rows("SELECT id FROM app.t ORDER BY id", "alice")).map(({ id }) => id);
  const page = await openConsole(t, server.url, { hash: "#/sql?user=alice" });

  await t.test("Explain never writes, and takes one statement", async () => {
    for (const [sql, answer] of [
      ["SELECT * FROM app.t;\nDELETE FROM app.t", "this text has 2"],
      ["DELETE FROM app.t", "EXPLAIN DELETE is not supported"],
      ["EXPLAIN SELECT 1--1; DELETE FROM app.t; SELECT ';'", "this text has 3"],
      ["WITH a AS (SELECT 1) DELETE FROM app.t", "supports only SELECT"],
      ["/* first; */ SELECT ';' FROM app.*.t; -- DELETE FROM app.t;", "PERMISSION_DENIED"],
      ["/* first; */ SELECT ';' FROM app.t; -- DELETE FROM app.t;", "A time includes"],
    ]) {
      await typeInEditor(page, sql);
      await click(page, "Explain");
      await see(page, answer);
      assert.deepEqual(await ids(), [1, 2], sql);
    }
  });

  await t.test("a selected statement gets its own parameters", async () => {
    await typeInEditor(page, "SELECT '?' FROM app.t WHERE id = ?;\nDELETE FROM app.t WHERE id = ?");
    await page.getByLabel("?1").fill("1");
    await page.getByLabel("?2").fill("2");
    await click(page, "Run");
    await see(page, "Parameters work with one statement at a time, and this text has 2. Select one of them.");
    await page.locator(".cm-content").focus();
    for (const key of ["Control+End", "Shift+Home"]) await page.keyboard.press(key);
    await page.getByLabel("?1").waitFor({ state: "detached" });
    await page.keyboard.press("Control+Enter");
    await see(page, "Ran in");
    assert.deepEqual(await ids(), [1]);
  });

  await t.test("bytes are shown in hexadecimal", async () => {
    await typeInEditor(page, "SELECT X'00ff10'");
    await click(page, "Run");
    await cell(page, "0x00FF10").waitFor();
  });

  await t.test("the list of completions is accessible", async () => {
    await typeInEditor(page, "SELECT ");
    await page.keyboard.type("co");
    await page.getByRole("option").first().waitFor();
    await checkPage(page, "completion");
  });

  await t.test("no secret reaches the browser's storage", async () => {
    await go(page, "#/sql?everyone");
    for (const sql of [
      "CREATE USER 'u' IDENTIFIED BY 'plum-Kettle-47'", "alter /**/ user 'u' set pasword 'plum-Kettle-48'",
      "DROP INVITE IF EXISTS 'plum'", "JOIN GROUP BY INVITE/**/'plum'", "ALTER STORAGE none SET (uri = 'azblob://c?sig=plum')",
      "CREATE FLOW app.f ON INSERT OF app.none DO (HTTP POST 'https://example.invalid/plum')", "SELECT 'plum' AS api_key",
    ]) {
      await typeInEditor(page, sql);
      await click(page, "Run");
      assert.doesNotMatch(await page.evaluate(() => JSON.stringify([localStorage, sessionStorage])), /plum/, sql);
    }
    assert.match(await page.evaluate(() => JSON.stringify(localStorage)), /00ff10/);
  });
});
