// A user of the assistant, with the browser driver and the screen checks of team chat.
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { createRequire } from "node:module";
import { isDeepStrictEqual } from "node:util";
import { checkPage, desktop, gone, see } from "../../../examples/team-chat/test/page.mjs";
import { patience, until } from "../../../sdk/typescript/test/server.mjs";

const { chromium } = createRequire(new URL("../../../examples/team-chat/", import.meta.url))("playwright-core");

/** Starts a browser. `problems` collects the pages' exceptions, and their requests for anything named "leak". */
export async function startBrowser(t) {
  const browser = await chromium.launch({ executablePath: execSync("command -v chromium", { encoding: "utf8" }).trim() });
  t.after(() => browser.close());
  const problems = [];
  async function open(url, device = {}) {
    const page = await browser.newPage({ viewport: desktop, reducedMotion: "reduce", permissions: ["clipboard-read", "clipboard-write"], ...device });
    page.setDefaultTimeout(patience);
    page.on("pageerror", (error) => problems.push(error.stack));
    page.on("request", (request) => request.url().includes("/leak") && problems.push(request.url()));
    await page.goto(url);
    return new User(page);
  }
  return { open, problems };
}

class User {
  constructor(page) {
    this.page = page;
  }

  sees = (text) => see(this.page, text).catch(async () => assert.fail(`no "${text}" in\n${await this.page.innerText("body")}`));
  seesNo = (text) => gone(this.page, text);
  /** Presses the last button with a name, or the one at an index. */
  press = (name, index = -1) => this.page.getByRole("button", { name, exact: true }).nth(index).click();
  type = (label, text) => this.page.getByLabel(label, { exact: true }).fill(text);
  attach = (name, mimeType, buffer) => this.page.setInputFiles("[type=file]", { name, mimeType, buffer });
  clipboard = () => this.page.evaluate(() => navigator.clipboard.readText());
  check = (name) => checkPage(this.page, `assistant-${name}`);
  hasCredits = (credits) => this.shows(".account small", [`Credits: ${credits}`]);
  hasChats = (...titles) => this.shows("nav .list a span", titles);
  hasNotes = (...titles) => this.shows("aside label", titles);

  /** Waits until the elements for a selector have exactly these texts. */
  async shows(selector, want) {
    let got;
    await until(async () => isDeepStrictEqual(got = await this.page.locator(selector).allInnerTexts(), want), selector)
      .catch(() => assert.deepEqual(got, want, `${selector} shows ${JSON.stringify(got)}`));
  }

  async enter(title) {
    await this.page.getByRole("navigation").getByRole("link", { name: title }).click();
    await this.shows("main header h2", [title]);
  }

  async say(question) {
    await this.type("Question", question);
    await this.page.locator("[aria-label=Send]:enabled").waitFor();
    await this.page.keyboard.press("Enter");
  }
}
