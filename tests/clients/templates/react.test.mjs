// Tests kalam init --template react and kalam dev, from a release's layout to a browser.
// With KALAM_SCREENSHOTS=folder, it saves pictures of the app.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { browser, noBrowser } from "../../../examples/chat/test/browser.mjs";
import { until } from "../../../sdk/typescript/test/server.mjs";
import { Project } from "./project.mjs";

async function submit(page, label, text) {
  await page.type(label, text);
  await page.key("Enter");
}

async function enterCredentials(page, name) {
  await page.type("Username", name);
  await submit(page, "Password", "a long password");
}

async function checkLayout(page, name) {
  for (const width of [360, 1200]) {
    await page.send("Emulation.setDeviceMetricsOverride", { width, height: 760, deviceScaleFactor: 1, mobile: false });
    assert.ok(await page.run(() => document.documentElement.scrollWidth) <= width, `${name} is wider than ${width} pixels`);
    const folder = process.env.KALAM_SCREENSHOTS;
    if (folder) writeFileSync(join(folder, `${name}-${width}.png`), (await page.send("Page.captureScreenshot")).data, "base64");
  }
}

test("two commands give an app in which two users share a list", { skip: noBrowser }, async (t) => {
  const project = new Project(t);
  await project.run(0, "kalam", "init", "--template", "react", "app");
  const dev = await project.dev("app");
  const url = await dev.appUrl();
  project.write("app/.kalam/dev/private", "secret");
  assert.equal((await fetch(`${url}/.kalam/dev/private`)).status, 403);

  const open = await browser(t);
  const ana = await open(url);
  await ana.sees("Create your account");
  await checkLayout(ana, "sign-up");
  await enterCredentials(ana, "ana");
  await submit(ana, "New list", "Trip to Lisbon");
  await submit(ana, "New task", "Book the flights");
  await ana.press("Invite");
  const link = await until(() => ana.run(() => document.querySelector("input[readonly]")?.value), "an invitation");

  const ben = await open(link);
  await enterCredentials(ben, "ben");
  await ben.press("Join");
  await ben.sees("Book the flights");
  await ana.sees("ben writer");
  await ben.run(() => document.querySelector("[type=checkbox]").click());
  await until(() => ana.run(() => document.querySelector("[type=checkbox]").checked), "a finished task");
  await submit(ben, "New task", "Find a hotel near the river, with breakfast");
  await ana.sees("Find a hotel");
  await checkLayout(ana, "list");

  await ana.type("Search", "hotels riv");
  await ana.seesNo("Book the flights");
  await ana.sees("Find a hotel");

  // The screen is saved before the schema, so its query fails at first.
  const edit = (path, from, to) => project.write(path, project.read(path).replace(from, to));
  edit("app/src/Tasks.tsx", /\.selectAll\(\)([^]*)<span>\{task.title\}/, '.selectAll().where("size", "<>", "")$1<span>{task.title} ({task.size})');
  await ana.sees("size");
  edit("app/schema.sql", "  CONSTRAINT", "  size TEXT NOT NULL DEFAULT 'small',\n  CHECK (title <> 'Nothing'),\n  CONSTRAINT");
  for (const page of [ana, ben]) await page.sees("Book the flights (small)");
  assert.match(project.read("app/src/schema.ts"), /size/);
  assert.doesNotMatch(await ana.text(), /new version/);

  // A migration that the page's types lack, as in production.
  await ana.type("New task", "Rent a car");
  const run = (sql) => project.run(0, "sh", "-c", `cd app && kalam -c "${sql}"`);
  await run("ALTER TABLE app.tasks ADD COLUMN due DATE");
  for (const page of [ana, ben]) await page.sees("A new version is available.");
  await checkLayout(ana, "banner");
  await ben.press("Later");
  await ben.seesNo("new version");
  await ana.run(() => (window.isOldPage = true));
  await ana.press("Reload");
  const draft = () => ana.run(() => !window.isOldPage && document.querySelector("[aria-label='New task']")?.value).catch(() => undefined);
  assert.equal(await until(draft, "the draft after the reload"), "Rent a car");
  await ana.sees("A new version is available."); // the page is still the old one
  await run("ALTER TABLE app.tasks DROP COLUMN due");
  await ana.seesNo("new version");

  await submit(ben, "New task", "Pack");
  await ana.sees("Pack (small)");
  await submit(ben, "New task", "Nothing");
  await until(() => ben.run(() => document.querySelector("[aria-label='Not saved']")?.value === "Nothing"), "the refused text");
  await checkLayout(ben, "refused");
  await ben.press("Dismiss");
  await ben.seesNo("Nothing");
  await ana.run(() => document.querySelector("[aria-label='Delete Pack']").click());
  await ben.seesNo("Pack");

  // Another user of the same browser sees nothing, and the link is used up.
  await ben.press("Sign out");
  await enterCredentials(ben, "eve");
  await ben.sees("Create a list");
  await ben.run((to) => location.assign(to), link);
  await ben.press("Join");
  await ben.sees("invitation");
  assert.doesNotMatch(await ben.text(), /Lisbon|flights/);
  await ben.run(() => (location.hash = ""));
  await ben.press("Sign out");
  await ben.press("I already have an account");
  await enterCredentials(ben, "ben");
  await ben.sees("Book the flights");
});
