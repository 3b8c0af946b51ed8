// Plays users in Chromium, by its DevTools protocol.
import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { end, until } from "../../../sdk/typescript/test/server.mjs";

/** For the option `skip` of tests. */
export const noBrowser = spawnSync("chromium", ["--version"]).error ? "no Chromium is installed" : false;

/** Returns what a function does, or undefined when it throws. */
function tried(f) {
  try {
    return f();
  } catch {
    return undefined;
  }
}

/**
 * Starts a browser until the test ends, and returns what opens pages in it, each with a profile of its own
 * or that of another page.
 */
export async function browser(t) {
  const home = mkdtempSync(join(tmpdir(), "kalamdb-chromium-"));
  const child = spawn("chromium", ["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
    `--user-data-dir=${home}`, "--remote-debugging-port=0"], { stdio: "ignore" });
  t.after(async () => {
    await end(child);
    // Its processes end later.
    await until(() => tried(() => rmSync(home, { recursive: true, force: true }) ?? true),
      "the profile's folder is gone");
  });
  const [port, path] = (await until(() => tried(() => readFileSync(join(home, "DevToolsActivePort"), "utf8")),
    "a browser")).split("\n");
  const socket = new WebSocket(`ws://127.0.0.1:${port}${path}`);
  await new Promise((done, fail) => Object.assign(socket, { onopen: done, onerror: fail }));

  const asked = [];
  socket.onmessage = ({ data }) => {
    const { id, result, error } = JSON.parse(data);
    if (error) asked[id].fail(new Error(error.message));
    else asked[id]?.done(result);
  };
  const send = (method, params, sessionId) => new Promise((done, fail) => {
    socket.send(JSON.stringify({ id: asked.push({ done, fail }) - 1, method, params, sessionId }));
  });
  return async (url, other) => {
    const { browserContextId } = other?.profile ?? await send("Target.createBrowserContext");
    const { targetId } = await send("Target.createTarget", { url, browserContextId, newWindow: true });
    const { sessionId } = await send("Target.attachToTarget", { targetId, flatten: true });
    return new Page((method, params) => send(method, params, sessionId), { browserContextId });
  };
}

/** What a user sees and does. */
class Page {
  constructor(send, profile) {
    this.send = send;
    this.profile = profile;
  }

  /** Runs a function in the page. */
  async run(f, ...args) {
    const { result, exceptionDetails } = await this.send("Runtime.evaluate", {
      expression: `(${f})(...${JSON.stringify(args)})`, returnByValue: true, userGesture: true,
    });
    if (exceptionDetails) throw new Error(exceptionDetails.exception.description);
    return result.value;
  }

  /** Reloads the page, and waits for the new document. */
  async reload() {
    const loadedAt = () => this.run(() => performance.timeOrigin);
    const before = await loadedAt();
    await this.send("Page.reload");
    await until(() => loadedAt().then((now) => now !== before, (error) => {
      // Chromium fails a call that the navigation interrupts.
      if (!/navigated|context/.test(error.message)) throw error;
    }), "the reloaded page");
  }

  text() {
    return this.run(() => document.body?.innerText ?? "");
  }

  /** Waits until the page shows a text. */
  async sees(text) {
    await until(async () => (await this.text()).includes(text), `"${text}"`)
      .catch(async (error) => { throw new Error(`${error.message} in\n${await this.text()}`); });
  }

  async seesNo(text) {
    await until(async () => !(await this.text()).includes(text), `no "${text}"`);
  }

  /** Presses what has a text, as soon as it is there: the last one if there are several. */
  async press(text) {
    await until(() => this.run((text) => {
      const it = [...document.querySelectorAll("a, button, summary")]
        .findLast((e) => e.innerText.startsWith(text) && e.checkVisibility());
      it?.click();
      return it !== undefined;
    }, text), `something to press called "${text}"`);
  }

  /** Types into the field with a label, as soon as it is there. */
  async type(label, text) {
    await until(() => this.run((label) => {
      const it = [...document.querySelectorAll("input, textarea")].find((e) => e.checkVisibility() &&
        [e.ariaLabel, e.labels[0]?.innerText.trim()].includes(label));
      it?.focus();
      return it !== undefined;
    }, label), `a field called "${label}"`);
    await this.send("Input.insertText", { text });
  }

  async key(key) {
    const text = key === "Enter" ? "\r" : undefined;
    await this.send("Input.dispatchKeyEvent", { type: "keyDown", key, text });
    await this.send("Input.dispatchKeyEvent", { type: "keyUp", key });
  }
}
