// Runs the app with its own start script, and opens it in Chromium.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { createClient } from "@kalamdb/client";
import { chromium } from "playwright-core";
import { binaries, end, freePort, patience, serverTimeouts, until } from "../../../sdk/typescript/test/server.mjs";
import { desktop } from "./page.mjs";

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
    this.output = "";
    this.process = spawn(process.execPath, ["scripts/start.ts"], {
      cwd: folder,
      stdio: ["ignore", "pipe", "inherit"],
      env: {
        PATH: process.env.PATH,
        KALAM_BIN: binaries,
        DATA_DIR: this.dir,
        PORT: this.port,
        KALAM_PORT: this.databasePort,
        ...serverTimeouts,
        ...env,
      },
    });
    this.process.stdout.on("data", (text) => (this.output += text));
    await until(() => {
      assert.equal(this.process.exitCode, null, `the start script ended:\n${this.output}`);
      return this.output.includes(`Open ${this.url}`);
    }, "the app");
  }

  stop() {
    return end(this.process);
  }

  /** Returns a function that runs a subtest. Each continues from the previous one, so the first failure ends the test. */
  steps(t) {
    return async (name, body) => {
      let passed = false;
      await t.test(name, async () => {
        await body().finally(() => assert.deepEqual(this.problems, []));
        passed = true;
      });
      assert.ok(passed, `stopped at: ${name}`);
    };
  }

  clientOf(user, password = "team-chat") {
    return createClient({ url: this.databaseUrl, namespace: "chat", auth: { user, password } });
  }

  /** Waits for a mail that the start script's SMTP server has printed, and returns its link. */
  nextLink(to, action) {
    const link = new RegExp(`http\\S+#token=${action}_\\S+(?=\\s)`);
    const mails = () => this.output.split("--- Mail to ").filter((mail) => mail.startsWith(to));
    return until(() => mails().join().match(link)?.[0], `a ${action} link for ${to}`);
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
  async open(address = this.url, options = {}) {
    const page = await this.browser.newPage({ viewport: desktop, locale: "en-US", ...options });
    page.setDefaultTimeout(Number(process.env.KALAM_WAIT_MS ?? patience));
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
    await page.exposeFunction("reportText", (text) => this.problems.push(`the page showed "${text}"`));
    await page.addInitScript(watchTexts);
    await page.goto(address);
    return page;
  }
}

/** Runs in the page, and reports texts that would be wrong in every test, however briefly they show. */
function watchTexts() {
  new MutationObserver(() => {
    const text = document.body?.textContent.match(/pending:\S*|Not on this device yet/)?.[0];
    if (text) globalThis.reportText(text);
  }).observe(document, { subtree: true, childList: true, characterData: true });
}
