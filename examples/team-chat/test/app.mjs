// Runs the app with its own start script, and opens it in Chromium.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { chromium } from "playwright-core";
import { binaries, end, freePort, until } from "../../../sdk/typescript/test/server.mjs";

export const folder = join(import.meta.dirname, "..");

const executablePath = process.env.PATH.split(delimiter)
  .flatMap((path) => ["chromium", "chromium-browser", "google-chrome"].map((name) => join(path, name)))
  .find(existsSync);

export class App {
  dir = mkdtempSync(join(tmpdir(), "kalamdb-team-chat-"));
  problems = [];

  static async start(t) {
    const app = new App();
    [app.port, app.databasePort] = [await freePort(), await freePort()];
    app.url = `http://localhost:${app.port}`;
    app.databaseUrl = `http://127.0.0.1:${app.databasePort}`;
    app.browser = await chromium.launch({ executablePath });
    t.after(async () => {
      await app.browser.close();
      await app.stop();
      rmSync(app.dir, { recursive: true, force: true });
    });
    await app.run();
    return app;
  }

  async run(env = {}) {
    let output = "";
    this.process = spawn(process.execPath, ["--import", "tsx", "scripts/start.ts"], {
      cwd: folder,
      stdio: ["ignore", "pipe", "inherit"],
      env: {
        PATH: process.env.PATH,
        KALAM_BIN: binaries,
        DATA_DIR: this.dir,
        PORT: this.port,
        KALAM_PORT: this.databasePort,
        ...env,
      },
    });
    this.process.stdout.on("data", (text) => (output += text));
    await until(() => {
      assert.equal(this.process.exitCode, null, `the start script ended:\n${output}`);
      return output.includes(`Open ${this.url}`);
    }, "the app");
  }

  stop() {
    return end(this.process);
  }

  get rootPassword() {
    return readFileSync(join(this.dir, "db", "root_password"), "utf8").trim();
  }

  kalam(...args) {
    execFileSync(join(binaries, "kalam"), [...args, "--url", this.databaseUrl], {
      env: { KALAM_PASSWORD: this.rootPassword },
    });
  }

  /** Opens a page with a browser profile of its own. */
  async open(address = this.url) {
    const page = await this.browser.newPage({ viewport: { width: 1280, height: 800 }, locale: "en-US" });
    page.setDefaultTimeout(Number(process.env.KALAM_WAIT_MS ?? 60_000));
    page.on("pageerror", (error) => this.problems.push(error.stack));
    page.on("dialog", (dialog) =>
      dialog.type() === "confirm" ? dialog.accept() : this.problems.push("a script opened a dialog"),
    );
    page.on(
      "request",
      (request) =>
        [this.url, this.databaseUrl].includes(new URL(request.url()).origin) ||
        this.problems.push(`request to ${request.url()}`),
    );
    await page.goto(address);
    return page;
  }
}

const axeSource = readFileSync(join(folder, "node_modules/axe-core/axe.min.js"), "utf8");

/** Checks a page with axe-core in both themes. KALAM_SCREENSHOTS names a folder for pictures of it. */
export async function checkPage(page, name) {
  await page.evaluate(`void (globalThis.axe || (0, function () { ${axeSource} }).call(globalThis))`);
  for (const colorScheme of ["dark", "light"]) {
    await page.emulateMedia({ colorScheme });
    const pictures = process.env.KALAM_SCREENSHOTS;
    if (pictures) await page.screenshot({ path: join(pictures, `${name}-${colorScheme}.png`) });
    const options = {
      preload: false,
      resultTypes: ["violations"],
      runOnly: colorScheme === "dark" ? ["color-contrast"] : ["wcag2a", "wcag2aa"],
    };
    const { violations } = await page.evaluate((o) => globalThis.axe.run(o), options);
    assert.deepEqual(
      violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}`)),
      [],
      `${name}, ${colorScheme}`,
    );
  }
  assert.ok(
    await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth),
    `${name} is wider than the window`,
  );
}
