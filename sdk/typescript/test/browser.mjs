// Runs pages in Chromium, from a server of the test.
import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { end, until } from "./server.mjs";
import { patience } from "./patience.mjs";

function find() {
  for (const name of ["chromium", "chromium-browser", "google-chrome"]) {
    try {
      execFileSync(name, ["--version"], { stdio: "ignore", timeout: patience });
      return name;
    } catch {
      // not this one
    }
  }
  return undefined;
}

const chromium = find();

/** For the option `skip` of tests. */
export const noBrowser = chromium ? false : "no Chromium is installed";

function removed(dir) {
  try {
    rmSync(dir, { recursive: true, force: true });
    return true;
  } catch {
    return false;
  }
}

/** Opens a page until the test ends. */
export function browse(t, page) {
  const home = mkdtempSync(join(tmpdir(), "kalamdb-chromium-"));
  const child = spawn(chromium, ["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
    `--user-data-dir=${home}`, "--remote-debugging-port=0", page], { stdio: "ignore" });
  t.after(async () => {
    await end(child);
    await until(() => removed(home), "the profile's folder is gone"); // its processes end later
  });
}

/**
 * Serves pages on an origin of its own. `get(path)` gives the text of a page or script, or nothing;
 * `post(path, body)` takes what a page sends.
 */
export async function pages(t, get, post) {
  const server = createServer(async (req, res) => {
    const { pathname } = new URL(req.url, "http://x");
    if (req.method === "POST") {
      let body = "";
      for await (const part of req) body += part;
      post(pathname, body);
      return res.end();
    }
    const text = get(pathname);
    if (text === undefined) res.statusCode = 404;
    const script = /\.m?js$/.test(pathname);
    res.setHeader("Content-Type", `text/${script ? "javascript" : "html"}; charset=utf-8`);
    return res.end(text);
  });
  await new Promise((done) => server.listen(0, "127.0.0.1", done));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return `http://127.0.0.1:${server.address().port}`;
}
