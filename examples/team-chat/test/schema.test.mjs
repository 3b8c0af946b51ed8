// Checks schema.sql against what is derived from it, and runs the app with `kalam dev`.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startTestServer } from "@kalamdb/client/testing";
import { createServer } from "vite";
import { DevServer } from "../../../sdk/typescript/test/dev.mjs";
import { binaries, freePort, patience } from "../../../sdk/typescript/test/server.mjs";
import { launchBrowser } from "../../../sdk/typescript/test/tabs.mjs";

const folder = join(import.meta.dirname, "..");
const read = (name, dir = folder) => readFileSync(join(dir, name), "utf8");
const migrations = (dir) => readdirSync(join(dir, "migrations")).sort();

async function copyProject(t) {
  const project = await DevServer.create(t);
  const names = ["index.html", "kalamdb.toml", "migrations", "package.json", "schema.sql", "scripts", "src", "vite.config.ts"];
  for (const name of names) cpSync(join(folder, name), join(project.dir, name), { recursive: true });
  symlinkSync(join(folder, "node_modules"), join(project.dir, "node_modules"));
  return project;
}

test("the released migrations are unchanged", () => {
  const texts = migrations(folder).slice(0, 6).map((name) => read(`migrations/${name}`));
  assert.equal(createHash("sha256").update(texts.join("")).digest("hex"), "c91f105ea37a00939726e8a102df7af1aca6e040b80465298f3f67b1e9bf86a7");
});

test("the migrations lead to schema.sql", async (t) => {
  const { dir, env } = await copyProject(t);
  execFileSync(join(binaries, "kalam"), ["migrate", "diff", "missing"], { cwd: dir, env });
  assert.deepEqual(migrations(dir), migrations(folder), "run kalam migrate diff NAME");
});

test("an admin can remove everything that a former member has written", async (t) => {
  process.env.KALAM_BIN = binaries;
  const server = await startTestServer({ project: folder });
  t.after(() => server.close());
  const group = await server.group({ ana: "admin", ben: "writer", zoe: "writer" });
  const run = (user, sql) => server.user(user).query(sql, [], { group });
  const authors = { messages: "sender", reactions: "who", receipts: "who", presence: "who", user_files: "created_by" };
  const tables = [...read("schema.sql").matchAll(/TABLE chat\.(\w+) [^;]*OWNERS = 'groups'/g)].map((match) => match[1]);
  assert.deepEqual([...tables, "user_files"], Object.keys(authors), "add the new table of a room to this test");

  await run("ben", "INSERT INTO chat.messages (text) VALUES ('hello')");
  await run("ben", "INSERT INTO chat.reactions (message, emoji) VALUES (1001, 'x'), (1002, 'x')");
  await run("ben", "INSERT INTO chat.receipts (message) VALUES (1001)");
  await run("ben", "INSERT INTO chat.presence (typing) VALUES (TRUE)");
  await server.user("ben").files("chat", { group }).put("large.txt", "not in any message");
  await run("ana", `ALTER GROUP '${group}' DROP MEMBER 'ben'`);

  const denied = { code: "PERMISSION_DENIED" };
  await assert.rejects(run("ana", "UPDATE chat.reactions SET emoji = 'y'"), denied);
  await assert.rejects(server.user("ana").files("chat", { group }).put("large.txt", "other"), denied);
  for (const [table, author] of Object.entries(authors)) {
    const sql = `DELETE FROM chat.${table} WHERE ${author} = 'ben'`;
    await assert.rejects(run("zoe", sql), denied, sql);
    await run("ana", sql);
    assert.deepEqual((await run("ana", `SELECT 1 FROM chat.${table}`)).rows, [], sql);
  }
});

test("kalam dev writes the committed types, and runs the app", async (t) => {
  const browser = await launchBrowser();
  t.after(() => browser.close());
  const project = await copyProject(t);
  project.env.PORT = String(await freePort());
  project.write("src/schema.ts", "");
  await project.run();
  const [url] = await project.prints(new RegExp(`http://localhost:${project.env.PORT}`));
  assert.equal(read("src/schema.ts", project.dir), read("src/schema.ts"), "run kalam dev, and commit src/schema.ts");
  assert.equal((await fetch(`${url}/.kalam/dev/data/root_password`)).status, 403);

  const page = await browser.newPage();
  page.setDefaultTimeout(patience);
  await page.goto(url);
  await page.getByRole("button", { name: "ana", exact: true }).click();
  await page.getByRole("link", { name: /^general/ }).click();
  await page.getByText("Some things to try").waitFor();
  const reloaded = page.waitForEvent("load");
  await project.save(read("schema.sql").replace("  image     FILE,", "  pinned BOOLEAN,\n$&"));
  await reloaded;
  await page.getByText("Some things to try").waitFor();
  assert.match(read("src/schema.ts", project.dir), /pinned/);
});

test("the typed queries have the benchmark's SQL, and the timeline has the plan of handwritten SQL", async (t) => {
  process.env.KALAM_BIN = binaries;
  const server = await startTestServer({ project: folder });
  t.after(() => server.close());
  process.env.VITE_KALAM_URL = server.url;
  const vite = await createServer({ root: folder, server: { middlewareMode: true, ws: false, watch: null } });
  t.after(() => vite.close());
  const app = { ...(await vite.ssrLoadModule("/src/messages/sql.ts")), ...(await vite.ssrLoadModule("/src/search/query.ts")) };
  const group = await server.group({ ana: "writer" });

  const benchmark = read("../../tests/bench/apps_statements.go").replace(/" \+\s+"/g, "");
  for (const query of [
    app.selectMessages(group),
    app.ownReactions(group, "ana"),
    app.receiptsOfOthers(group, "ana"),
    app.saveReceipt(group, "1"),
    app.sendMessage(group, "hello", null, false),
    app.findMessages("hello"),
  ]) {
    const { sql } = query.compile();
    assert.ok(benchmark.includes(`"${sql}`), `tests/bench/apps_statements.go lacks: ${sql}`);
  }

  const explain = async (sql) => (await server.user("ana").query(`EXPLAIN LIVE ${sql} AND m.id >= 1`, [], { group })).rows;
  const handwritten = `SELECT m.id, m.sender, m.sent_at, m.text, m.image, m.thread, m.edited, m.assistant, m.imported,
      (SELECT COUNT(*) FROM messages r WHERE r.thread = m.id) AS replies,
      (SELECT JSON_ARRAYAGG(JSON_OBJECT('emoji', x.emoji, 'who', x.who)) FROM reactions x WHERE x.message = m.id) AS reactions
    FROM messages m WHERE m.thread IS NULL`;
  assert.deepEqual(await explain(app.timeline(group, null).compile().sql), await explain(handwritten));
});
