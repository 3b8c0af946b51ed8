// Uses the inbox and the widget in Chromium. KALAM_SCREENSHOTS names a folder for pictures of them.
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../../sdk/typescript/test/server.mjs";
import { browser, noBrowser } from "../../chat/test/browser.mjs";
import { startApp } from "./app.mjs";

/** Submits a form as soon as it is unlocked. */
async function enter(page, label, text) {
  await until(() => page.run(() => !document.querySelector("[inert]")), "an unlocked form");
  await page.type(label, text);
  await page.key("Enter");
}

async function say(page, text, { file, internal } = {}) {
  await until(() => page.run(() => !document.querySelector("[inert]")), "an unlocked form");
  await page.run((file, internal) => {
    const { elements } = document.querySelector("#send"), chosen = new DataTransfer();
    if (file) chosen.items.add(new File([`content of ${file}`], file, { type: "text/plain" }));
    elements.file.files = chosen.files;
    if (internal) elements.internal.click();
  }, file, internal);
  await enter(page, "Message", text);
  await page.sees(text);
}

/** Checks that the page fits the width, and takes its picture. */
async function checkLayout(page, name, width) {
  await page.send("Emulation.setDeviceMetricsOverride", { width, height: 680, deviceScaleFactor: 1, mobile: false });
  assert.equal(await page.run(() => document.documentElement.scrollWidth), width);
  if (!process.env.KALAM_SCREENSHOTS) return;
  const { data } = await page.send("Page.captureScreenshot");
  writeFileSync(join(process.env.KALAM_SCREENSHOTS, `${name}-${width}.png`), data, "base64");
}

test("two companies answer their customers", { skip: noBrowser }, async (t) => {
  const server = await startApp(t);
  const open = await browser(t);
  async function signUp(name, url = server.url) {
    const page = await open(url);
    await page.type("Name", name);
    await page.type("Password", `password of ${name}`);
    await page.press("Sign up");
    await page.sees("Log out");
    return page;
  }
  async function found(name, company) {
    const page = await signUp(name);
    await enter(page, "Company", company);
    await page.sees("Invite an agent");
    return page;
  }
  async function visit(agent, name, text) {
    const page = await open(await agent.run(() => document.querySelector("#widget").href));
    await enter(page, "Your name", name);
    await page.sees("Send");
    await say(page, text);
    return page;
  }
  /** Downloads the last attachment on the page. */
  async function download(page, name) {
    await page.send("Browser.setDownloadBehavior", { behavior: "allow", downloadPath: server.dir, ...page.profile });
    await page.press("Download attachment");
    const path = join(server.dir, name);
    await until(() => existsSync(path) && readFileSync(path, "utf8") === `content of ${name}`, `the download of ${name}`);
  }

  const ana = await found("ana", "Acme Bikes");
  await ana.press("Invite an agent");
  const ben = await signUp("ben", await until(() => ana.run(() => document.querySelector("#invitation").textContent), "a link"));
  const zoe = await found("zoe", "Zenith");
  const gil = await visit(ana, "Gil", "My bell arrived broken.");
  const eve = await visit(ana, "<i>Eve</i>", "Do you ship <b>abroad</b>?");
  await visit(zoe, "Max", "Hello, Zenith");
  await ben.sees("<i>Eve</i>");
  await ben.sees("Do you ship <b>abroad</b>?");

  for (const agent of [ana, ben]) await agent.press("Gil");
  await ana.run(() => Object.assign(document.querySelector("#assignee"), { value: "ben" }).dispatchEvent(new Event("change")));
  await ben.sees("Gil\nben");
  await say(ana, "The third one this week.", { internal: true });
  await ben.sees("Note by ana");
  await say(ben, "Sorry! Here is a return label.", { file: "label.txt" });
  await gil.sees("Here is a return label.");
  await download(gil, "label.txt");
  await gil.reload();
  await gil.sees("Here is a return label.");
  await say(gil, "Thanks. This is my receipt.", { file: "receipt.txt" });
  await ana.sees("This is my receipt.\n\nDownload attachment");

  await zoe.sees("Hello, Zenith");
  assert.doesNotMatch(await zoe.text(), /Gil|Eve|Acme/);
  assert.doesNotMatch(await gil.text(), /third one|abroad/);
  assert.doesNotMatch(await eve.text(), /bell|label/);
  for (const page of [ana, ben, gil, eve]) assert.equal(await page.run(() => document.querySelector("#problem").textContent), "");
  for (const width of [360, 1100]) await checkLayout(ana, "inbox", width);
  await checkLayout(gil, "widget", 360);

  await gil.run(() => void (globalThis.confirm = () => true));
  await gil.press("Forget me");
  await gil.sees("Your guest account is deleted.");
  await until(async () => (await server.rows("SELECT status FROM system.erasures"))[0]?.status === "completed", "the erasure");
  await download(ana, "receipt.txt");

  await ana.press("Remove ben");
  await ben.sees("You are no longer an agent");
  assert.doesNotMatch(await ben.text(), /Gil|Eve/);
  await ana.sees("Gil\nunassigned");
});
