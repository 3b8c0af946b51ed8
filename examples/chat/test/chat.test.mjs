// @ts-check
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { DevServer } from "../../../sdk/typescript/test/dev.mjs";
import { binaries, freePort, until } from "../../../sdk/typescript/test/server.mjs";
import { browser, noBrowser } from "./browser.mjs";

const example = fileURLToPath(new URL("..", import.meta.url));
const tutorial = readFileSync(new URL("../../../docs/start/first-app.md", import.meta.url), "utf8");

/** Makes a checkout that has the example only, with the ports of this test in place of those of the tutorial. */
async function checkout(t) {
  const server = await DevServer.create(t), root = server.dir;
  const url = `http://localhost:${await freePort()}`;
  const here = (text) => text
    .replaceAll("http://localhost:8080", server.url)
    .replace('"prestart"', '"unused"') // the client is built already
    .replaceAll("listen(3000", `listen(${new URL(url).port}`);

  const chat = join(root, "examples/chat");
  mkdirSync(chat, { recursive: true });
  for (const name of readdirSync(example).filter((name) => /\.(sql|toml|html|m?js|json)$/.test(name))) {
    writeFileSync(join(chat, name), here(readFileSync(join(example, name), "utf8")));
  }
  symlinkSync(join(example, "node_modules"), join(chat, "node_modules"));
  mkdirSync(join(root, "bin"));
  cpSync(join(binaries, "kalam"), join(root, "bin/kalam"));

  /** Types a block of the tutorial, and returns what it prints. */
  const type = (name) => {
    const block = tutorial.match(new RegExp(`\`\`\`sh ${name}\n(.*?)\`\`\``, "s"))?.[1] ?? assert.fail(`no ${name}`);
    const script = block.replaceAll("bin/kalam ", `bin/kalam --url ${server.url} `);
    const { status, stdout, stderr } = spawnSync("sh", ["-ec", script], { cwd: root, encoding: "utf8",
      env: { PATH: process.env.PATH, HOME: root } });
    assert.equal(status, 0, `${block}\n${stderr}`);
    return stdout;
  };
  return { server, type, url };
}

test("the app does what its tutorial says", { skip: noBrowser }, async (t) => {
  const { server, type, url } = await checkout(t);
  await server.run(tutorial.match(/^bin\/kalam dev (.*)/m)?.[1]);
  await until(() => fetch(url).then((answer) => answer.ok, () => false), "the page");
  const open = await browser(t);
  const signUp = async (name) => {
    const page = await open(url);
    await page.type("Name", name);
    await page.type("Password", `it's \\ ${name}'s`);
    await page.press("Sign up");
    return page;
  };
  const ida = await signUp("ida");
  await ida.sees("Log out");
  assert.equal(type("shell").match(/Is anybody there/g)?.length, 1);
  await ida.sees("Is anybody there?");
  type("live");
  await ida.sees("Do you see me?");

  // What ida asks is long enough for a reload in the middle of the answer.
  const question = `<b>Why</b>${Array.from({ length: 150 }, (_, i) => ` and ${i}`).join("")}?`;
  const whole = `I have no language model yet. You asked: ${question}`;
  await ida.type("Question", question);
  await ida.key("Enter");
  const answer = () => ida.run(() => document.querySelector("dd")?.textContent ?? "");
  const seen = new Set();
  const reaches = (text) => until(async () => {
    const now = await answer();
    assert.ok(whole.startsWith(now), now);
    seen.add(now);
    return now.includes(text);
  }, `"${text}"`);
  await reaches(" and 10 ");
  assert.ok(seen.size > 5, `${seen.size} pieces are seen`);
  await ida.reload();
  await ida.sees(" and 12 ");
  const [{ answer: now }] = await server.rows("SELECT answer FROM chat.questions ORDER BY id DESC LIMIT 1", "ida");
  assert.ok(now.length < whole.length, "the answer was whole before the page was there again");

  const tom = await signUp("tom");
  await tom.type("Question", "Who else is here?");
  await tom.key("Enter");
  await tom.sees("You asked: Who else is here?");
  await reaches(" and 149?");
  assert.equal(await answer(), whole);
  assert.equal(await tom.run(() => document.querySelectorAll("dt").length), 1);
  await ida.seesNo("Who else is here?");

  await tom.send("Emulation.setDeviceMetricsOverride", { width: 360, height: 640, deviceScaleFactor: 1, mobile: true });
  await tom.type("Question", "wide".repeat(50));
  await tom.key("Enter");
  await tom.sees("wide");
  assert.equal(await tom.run(() => document.documentElement.scrollWidth), 360);

  await ida.press("Log out");
  await ida.type("Name", "tom");
  await ida.type("Password", "a guess");
  await ida.press("Log in");
  await ida.sees("wrong");
});
