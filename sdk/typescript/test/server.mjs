// Starts real servers, and speaks to them past the client under test.
import { spawn } from "node:child_process";
import { createHmac } from "node:crypto";
import { openSync, closeSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { patience } from "./patience.mjs";

const secret = "a-secret-of-tests-of-at-least-32-bytes";
export const password = "root-password-of-tests";
const here = dirname(fileURLToPath(import.meta.url));
export const binaries = resolve(process.env.KALAM_TEST_BINARIES ?? join(here, "../../../bin"));

export { patience };

/** The generous timeouts of test servers, as environment variables. */
export const serverTimeouts = Object.fromEntries(
  readFileSync(join(here, "../../../internal/testkit/timelimit/server.env"), "utf8")
    .match(/^KALAMDB_\S+/gm).map((line) => line.split("=")));

const given = new Set();

export async function freePort() {
  for (;;) {
    // Below the ports that the system gives to connections, and those of the tests in Go.
    const port = 12000 + Math.floor(Math.random() * 8000);
    const free = !given.has(port) && await new Promise((done, fail) => {
      const s = createServer();
      s.once("error", (e) => e.code === "EADDRINUSE" ? done(false) : fail(e));
      s.listen(port, "127.0.0.1", () => s.close(() => done(true)));
    });
    given.add(port);
    if (free) return port;
  }
}

export function wait(ms) {
  return new Promise((done) => setTimeout(done, ms));
}

/** Waits until f gives something true, and returns it. */
export async function until(f, what, within = patience) {
  const end = Date.now() + within;
  for (;;) {
    const v = await f();
    if (v) return v;
    if (Date.now() > end) throw new Error(`after ${within} ms still not: ${what}`);
    await wait(5);
  }
}

/** Returns what gives numbers below n, the same ones for a seed. */
export function random(seed) {
  let a = seed >>> 0;
  return (n) => { // mulberry32
    a = (a + 0x6d2b79f5) >>> 0;
    let x = Math.imul(a ^ (a >>> 15), 1 | a);
    x = (x + Math.imul(x ^ (x >>> 7), 61 | x)) ^ x;
    return ((x ^ (x >>> 14)) >>> 0) % n;
  };
}

function segment(v) {
  return Buffer.from(JSON.stringify(v)).toString("base64url");
}

/** Returns an access token of role user that the test's servers accept. */
export function tokenOf(user, seconds = 3600) {
  const now = Math.floor(Date.now() / 1000);
  const text = `${segment({ alg: "HS256", typ: "JWT" })}.${segment({
    sub: user, role: "user", typ: "access", iat: now, exp: now + seconds, epoch: 0,
  })}`;
  return `${text}.${createHmac("sha256", secret).update(text).digest("base64url")}`;
}

/** Ends a process, by force when it takes too long: then it fails. */
export async function end(process, signal = "SIGTERM", within = patience) {
  if (process.pid === undefined || process.exitCode !== null || process.signalCode !== null) return;
  const ended = new Promise((done) => process.once("exit", done));
  process.kill(signal);
  let forced = false;
  const limit = setTimeout(() => {
    forced = true;
    process.kill("SIGKILL");
  }, within);
  await ended;
  clearTimeout(limit);
  if (forced) throw new Error(`${process.spawnfile} did not end ${within} ms after ${signal}`);
}

export class Server {
  url = "";
  binary = "kalamdb-server";
  password = password;

  static async start(t, env = {}, flags = [], port = undefined) {
    const s = new Server();
    s.dir = mkdtempSync(join(tmpdir(), "kalamdb-sdk-"));
    s.env = env;
    s.flags = flags;
    s.port = port ?? await freePort();
    s.url = `http://127.0.0.1:${s.port}`;
    t.after(async () => {
      await s.kill("SIGTERM").finally(() => rmSync(s.dir, { recursive: true, force: true }));
    });
    await s.run();
    return s;
  }

  async run() {
    const log = openSync(join(this.dir, "log"), "a");
    this.process = spawn(join(binaries, this.binary), this.flags, {
      stdio: ["ignore", log, log],
      env: {
        PATH: process.env.PATH,
        KALAMDB_SERVER_PORT: String(this.port),
        KALAMDB_STORAGE_DATA_DIR: join(this.dir, "data"),
        KALAMDB_AUTH_ROOT_PASSWORD: password,
        KALAMDB_AUTH_JWT_SECRET: secret,
        ...serverTimeouts,
        ...this.env,
      },
    });
    closeSync(log);
    let failed;
    this.process.once("error", (e) => (failed = e));
    await until(async () => {
      if (failed) throw failed;
      if (this.process.exitCode !== null) {
        throw new Error(`the server ended: ${readFileSync(join(this.dir, "log"))}`);
      }
      return fetch(`${this.url}/v1/api/healthcheck`).then((r) => r.ok, () => false);
    }, "a healthy server");
  }

  async kill(signal = "SIGKILL") {
    await end(this.process, signal);
  }

  async crash() {
    await this.kill();
    await this.run();
  }

  /** Runs a statement as root, acting for a user when one is named. */
  async sql(sql, as) {
    const headers = {
      "Content-Type": "application/json",
      Authorization: `Basic ${Buffer.from(`root:${this.password}`).toString("base64")}`,
    };
    if (as) headers["X-USER-ID"] = as;
    const r = await fetch(`${this.url}/v1/api/sql`, {
      method: "POST", headers, body: JSON.stringify({ sql }),
    });
    const answer = await r.json();
    if (answer.error) throw new Error(`${sql}: ${answer.error.code} ${answer.error.message}`);
    return answer.results.at(-1);
  }

  /** Returns the rows of a query as objects, for a user. */
  async rows(sql, as) {
    const r = await this.sql(sql, as);
    return r.rows.map((v) => Object.fromEntries(r.schema.map((c, i) => [c.name, v[i]])));
  }
}
