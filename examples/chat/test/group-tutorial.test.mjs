// Plays the page that docs/start/group-chat.md shows, with its schema and its settings.
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { readFileSync, symlinkSync } from "node:fs";
import { test } from "node:test";
import { DevServer } from "../../../sdk/typescript/test/dev.mjs";
import { until } from "../../../sdk/typescript/test/server.mjs";
import { browser, noBrowser } from "./browser.mjs";

const read = (path) => readFileSync(new URL(path, import.meta.url), "utf8");
const manual = read("../../../docs/start/group-chat.md");
const block = (name) => new RegExp(`\`\`\`\\w+ ${name}\\n([^]*?)\`\`\``).exec(manual)[1];

async function enter(page, label, text) {
  await page.type(label, text);
  await page.key("Enter");
}

test("the manual's group chat", { skip: noBrowser }, async (t) => {
  const server = await DevServer.create(t), { url } = server;
  symlinkSync(new URL("../node_modules", import.meta.url), `${server.dir}/node_modules`);
  execSync(block("folder"), { cwd: server.dir });
  for (const name of ["kalamdb.toml", "schema.sql"]) server.write(name, block(name));
  await server.run();
  server.write("public/index.html", block("index.html"));

  const open = await browser(t);
  async function logIn(name, { address = url, isNew = true } = {}) {
    const page = await open(address);
    await until(() => page.run(() => !!document.getElementById("login")?.onsubmit), "the page's script");
    if (isNew) await page.run(() => document.querySelector("[name=isNew]").click());
    await page.type("Name", name);
    await enter(page, "Password", `password of ${name}`);
    await page.sees("New room");
    return page;
  }
  const ana = await logIn("ana");
  await logIn("ben");
  await enter(ana, "New room", "Holidays");
  await enter(ana, "Invite", "ben");
  await enter(ana, "Message", "<b>hello</b>");
  await ana.sees("ana: <b>hello</b>");
  await until(async () => (await server.rows("SHOW INVITES", "ben")).length === 1, "ben to be invited");
  const ben = await logIn("ben", { isNew: false });
  await ben.press("Join Holidays");
  await ana.sees("Members: ana, ben");
  await ben.sees("ana: <b>hello</b>");
  await enter(ben, "Message", "hi");
  await ana.sees("ana: <b>hello</b>\nben: hi");
  assert.doesNotMatch(await (await logIn("eve")).text(), /Holidays|hello/);

  await ana.press("Get a link");
  const link = await until(() => ana.run(() => document.getElementById("link").textContent), "a link");
  const eve = await logIn("eve", { address: link, isNew: false });
  await eve.sees("ben: hi");
  await enter(eve, "Write to", "ben");
  await eve.sees("Members: ben, eve");
  await enter(eve, "Message", "only for you");
  await ben.press("@eve");
  await ben.sees("eve: only for you");
  assert.doesNotMatch(await ana.text(), /only for you/);

  await enter(ben, "Call me", "Benjamin");
  await ana.sees("Benjamin: hi");
});
