// Makes an app of the examples in AGENTS.md, each of which names its file, and runs it.
import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { browser, noBrowser } from "../../../examples/chat/test/browser.mjs";
import { Project } from "./project.mjs";

const main = `
import { KalamProvider } from "@kalamdb/client/react";
import { createRoot } from "react-dom/client";
import { Board } from "./Board";
import { db, q } from "./db";

await db.signup("ana", "a long password");
const group = await db.groups.create({ name: "Team" });
await db.transaction([q.replaceInto("profiles").values({ name: "Ana" })]);
await q.group(group).insertInto("cards").values({ title: "Budget" }).execute();
await q.selectFrom("app/groups.cards").select("_owner").executeTakeFirstOrThrow();
await q.selectFrom("app/all.profiles").select("_owner").executeTakeFirstOrThrow();
createRoot(document.getElementById("root")!).render(<KalamProvider client={db}><Board group={group} words="bud" /></KalamProvider>);
`;

test("the examples of AGENTS.md", async (t) => {
  const project = new Project(t);
  await project.run(0, "kalam", "init", "--template", "react");
  const files = { "src/main.tsx": main };
  for (const [, path, text] of project.read("AGENTS.md").matchAll(/^```\w* ?(.*)\n([^]*?)^```$/gm)) {
    assert.ok(path, `this example names no file:\n${text}`);
    files[path] = (files[path] ?? "") + text;
  }
  for (const dir of ["src", "test"]) rmSync(join(project.dir, dir), { recursive: true });
  for (const [path, text] of Object.entries(files)) project.write(path, text);
  const dev = await project.dev();
  const url = await dev.appUrl();

  await t.test("load without a warning", () => assert.doesNotMatch(dev.output, /warning/i));
  await t.test("have the right types", () => project.run(0, "node_modules/.bin/tsc"));
  await t.test("pass their tests", async () => assert.match(await project.run(0, "npm", "test"), /pass 1/));
  await t.test("do what the text says", async () => {
    cpSync(join(import.meta.dirname, "guide-claims.mjs"), join(project.dir, "claims.mjs"));
    await project.run(0, process.execPath, "--test", "claims.mjs");
  });
  await t.test("work in a browser", { skip: noBrowser }, async (t) => {
    const page = await (await browser(t))(url);
    await page.sees("1 found");
    await page.press("Add");
    await page.sees("Plan by Ana");
    await page.press("Buy");
    await page.press("Buy");
    await page.sees("Not enough coins.");
  });
});
