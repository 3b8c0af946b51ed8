// Opens the console in Chromium. Every test also fails on a script error, a violation of the
// Content-Security-Policy, or a request to another origin.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { chromium } from "playwright-core";
import { password, patience } from "../../sdk/typescript/test/server.mjs";

export { freePort, password, Server, tokenOf, until } from "../../sdk/typescript/test/server.mjs";

const executablePath = process.env.PATH.split(delimiter)
  .flatMap((folder) => ["chromium", "chromium-browser", "google-chrome"].map((name) => join(folder, name))).find(existsSync);

export async function openConsole(t, url, { user = "root", secret = password, hash = "", ...options } = {}) {
  const browser = await chromium.launch({ executablePath });
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, ...options });
  const problems = [];
  t.after(async () => {
    await browser.close();
    assert.deepEqual(problems, []);
  });
  page.setDefaultTimeout(Number(process.env.KALAM_CONSOLE_WAIT_MS ?? patience));
  page.on("pageerror", (error) => problems.push(error.stack));
  page.on("dialog", (dialog) => problems.push(`a script opened ${dialog.type()}`));
  page.on("console", (message) => /Content Security|Trusted/.test(message.text()) && problems.push(message.text()));
  const inside = (address) => address.startsWith("blob:") || address.replace(/^ws/, "http").startsWith(`${url}/`);
  page.on("request", (request) => inside(request.url()) || problems.push(`request to ${request.url()}`));
  page.on("websocket", (socket) => inside(socket.url()) || problems.push(`socket to ${socket.url()}`));
  await page.goto(`${url}/${hash}`);
  if (user) {
    await page.getByLabel("User", { exact: true }).fill(user);
    await page.getByLabel("Password", { exact: true }).fill(secret);
    await page.keyboard.press("Enter");
    await page.getByRole("navigation", { name: "Sections" }).waitFor();
  }
  return page;
}

export const go = (page, hash) => page.evaluate((to) => void (location.hash = to), hash);
export const see = (scope, text) => scope.getByText(text).first().waitFor();
export const cell = (page, name) => page.getByRole("gridcell", { name, exact: true }).first();
export const click = (scope, name) => scope.getByRole("button", { name, exact: typeof name === "string" }).first().click();
export const dialog = (page) => page.getByRole("dialog");

/** Runs the action of the open dialog, and waits until it has closed. */
export async function confirm(page, verb) {
  await click(dialog(page), verb);
  await dialog(page).waitFor({ state: "detached" });
}

export async function download(page, start) {
  const [file] = await Promise.all([page.waitForEvent("download"), start()]);
  return readFileSync(await file.path());
}

export async function typeInEditor(scope, text) {
  const editor = scope.locator(".cm-content");
  await editor.click({ position: { x: 4, y: 4 } }); // a list of completions may cover the middle
  await editor.press("Control+A");
  await editor.page().keyboard.insertText(text);
}

const axeSource = readFileSync(join(import.meta.dirname, "../node_modules/axe-core/axe.min.js"), "utf8");

/** Checks the page with axe-core in both themes. KALAM_SCREENSHOTS names a folder for pictures of it. */
export async function checkPage(page, name) {
  await page.locator(".loading").first().waitFor({ state: "detached" });
  assert.deepEqual(await page.getByRole("alert").allTextContents(), [], name);
  await page.evaluate(`void (globalThis.axe || (0, function () { ${axeSource} }).call(globalThis))`);
  for (const colorScheme of ["dark", "light"]) {
    await page.emulateMedia({ colorScheme });
    const folder = process.env.KALAM_SCREENSHOTS;
    if (folder) await page.screenshot({ path: join(folder, `${name}-${colorScheme}.png`) });
    const rules = colorScheme === "dark" ? { runOnly: ["color-contrast"] } : {};
    const { violations } = await page.evaluate((o) => globalThis.axe.run({ preload: false, resultTypes: ["violations"], ...o }), rules);
    assert.deepEqual(violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}`)), [], `${name}, ${colorScheme}`);
  }
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} is wider than the window`);
}

/** Returns the controls that are too small for a finger, and all that reaches beyond the screen's sides. */
export function layoutProblems() {
  const root = document.querySelector("dialog") ?? document.body;
  const describe = (element) => element.outerHTML.slice(0, 100);
  const problems = [];
  for (const element of root.querySelectorAll("*")) {
    if (!element.checkVisibility() || element.closest(".hidden, .skip, .cm-editor, svg")) continue;
    const shortened = getComputedStyle(element.parentElement).textOverflow === "ellipsis" && element.matches("bdi");
    const { left, right } = (shortened ? element.parentElement : element).getBoundingClientRect();
    // Only the grid and the bar of a user's groups scroll sideways.
    if ((left < 0 || right > innerWidth + 0.5) && !element.closest(".grid, .user-groups")) problems.push(`outside: ${describe(element)}`);
    if (!element.matches("a, button, input, select, textarea, summary, [role=option]") || element.closest("p, dd")) continue;
    const { width, height } = (element.closest("label") ?? element).getBoundingClientRect();
    if (Math.min(width, height) < 43) problems.push(`${width} × ${height}: ${describe(element)}`);
  }
  if (root.getBoundingClientRect().bottom > innerHeight) problems.push("taller than the screen");
  return problems;
}
