import assert from "node:assert/strict";
import { test } from "node:test";
import { cell, checkPage, click, confirm, dialog, download, go, openConsole, see, Server, typeInEditor } from "./browser.mjs";

test("editing, importing and deleting", async (t) => {
  const server = await Server.start(t);
  await server.sql(`CREATE NAMESPACE app; CREATE GROUP 'twin'; CREATE TABLE app.many (id INT PRIMARY KEY);
    CREATE TABLE app.t (id INT PRIMARY KEY, text TEXT, raw BYTES, doc JSON, price DECIMAL(30, 2))`);
  const values = async (list, user) => (await server.sql(`SELECT ${list} FROM app.t ORDER BY id`, user)).rows;
  const page = await openConsole(t, server.url);
  const open = async (user, table = "app.t") => {
    await go(page, `#/tables/${table}?user=${user}`);
    await see(page, `of user ${user}`);
  };
  const choose = (name, text) => page.getByLabel("File").setInputFiles({ name, mimeType: "text/plain", buffer: Buffer.from(text) });

  await t.test("a user and a group with the same id stay apart under Everyone", async () => {
    await server.sql("EXECUTE IN GROUP 'twin' (INSERT INTO app.t (id, text) VALUES (1, 'of the group'))");
    await server.sql("INSERT INTO app.t (id, text) VALUES (1, 'of the user')", "twin");
    await go(page, "#/tables/app.t?everyone");
    for (const kind of ["user", "group"]) {
      await cell(page, `of the ${kind}`).dblclick();
      await see(dialog(page), `Open ${kind} twin`);
      await see(dialog(page), `of the ${kind}`);
      await page.keyboard.press("Escape");
    }
    await page.getByRole("row", { name: /of the user/ }).getByRole("checkbox").check();
    await click(page, "Delete 1 row");
    await confirm(page, "Delete 1 row");
    assert.deepEqual(await server.rows("SELECT text FROM app.*.t"), [{ text: "of the group" }]);
    await go(page, "#/owners/users/twin");
    await see(page, "No rows in any table");
    await click(page, "Export");
    await click(dialog(page), "Export");
    await see(page, "A group has the same id");
  });

  await t.test("bytes are hexadecimal in the grid, the editors and the filter", async () => {
    await open("bytes");
    await click(page, "Insert");
    await page.getByLabel("id", { exact: true }).fill("1");
    await page.getByLabel("raw").fill("AP8Q");
    await click(dialog(page), "Insert");
    await see(page, "pairs of hexadecimal digits");
    await page.getByLabel("raw").fill("0x00ff10");
    await confirm(page, "Insert");
    await server.sql("INSERT INTO app.t (id, raw) VALUES (2, X'0FF1')", "bytes");
    for (const [operator, value] of [["=", "0x00FF10"], ["contains", "ff"]]) {
      await see(page, "2 rows of");
      await click(page, "Filter");
      await page.getByLabel("Column", { exact: true }).selectOption("raw");
      await page.getByLabel("Condition").selectOption(operator);
      await page.getByLabel("Value").fill(value);
      await confirm(page, "Add filter");
      await see(page, "1 matching row");
      await cell(page, "0x00FF10").waitFor();
      await click(page, "Remove the filter on raw");
    }
    for (const [from, to] of [["00FF10", "00FF11"], ["00FF11", "AB".repeat(1500)]]) {
      await cell(page, `0x${from}`).dblclick();
      assert.equal(await dialog(page).locator(".cm-content").textContent(), `0x${from}`);
      await typeInEditor(dialog(page), `0x${to}`);
      await confirm(page, "Save");
      assert.deepEqual(await values("HEX(raw)", "bytes"), [[to], ["0FF1"]]);
    }
  });

  await t.test("Escape asks before it discards an edit", async () => {
    await cell(page, "0x0FF1").dblclick();
    await typeInEditor(dialog(page), "0x01");
    await see(dialog(page), "X'01'");
    for (let i = 0; i < 3; i++) await page.keyboard.press("Escape");
    await click(page, "Keep editing");
    assert.equal(await dialog(page).locator(".cm-content").textContent(), "0x01");
    await click(page, "Close");
    await confirm(page, "Discard");
    await cell(page, "0x0FF1").waitFor();
  });

  await t.test("an import reads mixed line ends and exponents, and explains null", async () => {
    await open("mixed");
    await click(page, "Import");
    await choose("empty.csv", "id,text\n");
    await see(page, /^The file empty\.csv has no rows/);
    assert.equal(await page.getByText("Try again").count(), 0);
    await choose("a.csv", 'id,text\n1,x\r\n2,"a\r\nb"\r3,5" nail\r\n4,"y"\n');
    await confirm(page, "Import 4 rows");
    await click(page, "Import");
    await choose("b.jsonl", '{"id":5,"price":2.5e-1,"doc":null}\n{"id":6,"price":-1.2345678901234567891E+20}\n{"id":7,"price":5e-2}');
    await see(page, "In the column doc, null is imported as NULL");
    await confirm(page, "Import 3 rows");
    assert.deepEqual(await values("COALESCE(text, CAST(price AS CHAR))", "mixed"),
      [["x"], ["a\r\nb"], ['5" nail'], ["y"], ["0.25"], ["-123456789012345678910.00"], ["0.05"]]);
  });

  await t.test("a CSV export imports as the same rows", async () => {
    await server.sql(`INSERT INTO app.t VALUES (1, '- item\\n- next', X'FBFF', 'null', -1.5), (2, '@bob', X'', NULL, NULL),
      (3, '', NULL, '-1', 0), (4, NULL, NULL, '"a;=b"', 1)`, "source");
    await open("source");
    await click(page, "Export");
    const csv = await download(page, () => confirm(page, "Export"));
    await open("copy");
    await click(page, "Import");
    await choose("t.csv", csv);
    await page.getByRole("switch", { name: "Remove these apostrophes" }).check();
    await checkPage(page, "import");
    await confirm(page, "Import 4 rows");
    const all = "id, text, HEX(raw), CAST(doc AS CHAR), price";
    assert.deepEqual(await values(all, "copy"), await values(all, "source"));
  });

  await t.test("Stop ends a deletion after the current statement", async () => {
    await server.sql(`INSERT INTO app.many WITH RECURSIVE s(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM s WHERE n < 299)
      SELECT a.n * 300 + b.n FROM s a, s b`, "bulk");
    await open("bulk", "app.many");
    await click(page, "Delete all");
    await page.route("**/v1/api/sql", async (route) => {
      if (route.request().postData().includes("DELETE FROM")) await click(dialog(page), "Stop");
      await route.continue();
    });
    await confirm(page, "Delete 90,000 rows");
    await see(page, "Stopped after deleting 5,000 of 90,000 rows");
    assert.deepEqual(await server.rows("SELECT COUNT(*) AS n FROM app.many", "bulk"), [{ n: "85000" }]);
  });

  await t.test("Stop kills the job that deletes for everyone", async () => {
    await go(page, "#/tables/app.many?everyone");
    await see(page, "85,000 rows of all");
    await click(page, "Delete all");
    await page.getByLabel("Type app.many to confirm").fill("app.many");
    await confirm(page, "Delete 85,000 rows");
    await see(page, "Stopped. The rows");
    assert.notDeepEqual(await server.rows("SELECT COUNT(*) AS n FROM app.many", "bulk"), [{ n: "0" }]);
  });

  await t.test("an application's sample.messages is not taken for the sample", async () => {
    await server.sql("CREATE NAMESPACE sample; CREATE TABLE sample.messages (k INT PRIMARY KEY)");
    await go(page, "#/start");
    await see(page, "already has other tables");
    assert.equal(await page.getByRole("button", { name: /the sample/ }).count(), 0);
  });

  await t.test("a step without a name is labelled", async () => {
    await server.sql("CREATE FLOW app.f ON INSERT OF app.t DO (SELECT 1; WAIT '1h')");
    await server.sql("INSERT INTO app.t (id) VALUES (1)", "runner");
    await go(page, "#/flows/runs");
    await see(page, "Step 2 (unnamed)");
    await page.getByRole("link", { name: /^…/ }).click();
    await see(page.locator(".timeline"), "Step 2 (unnamed)");
  });
});
