// A project made by kalam init, in which the test runs the commands of the guide.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { binaries, end, freePort, patience, until } from "../../../sdk/typescript/test/server.mjs";

/** A folder with the layout of a release's archive, made of the built programs and client. */
const release = mkdtempSync(join(tmpdir(), "kalamdb-release-"));
process.once("exit", () => rmSync(release, { recursive: true, force: true }));
for (const name of ["kalam", "kalamdb-server"]) cpSync(join(binaries, name), join(release, "bin", name), { dereference: true });
const packed = execFileSync("npm", ["pack", "--ignore-scripts", "--loglevel=error", "--pack-destination", release],
  { cwd: join(import.meta.dirname, "../../../sdk/typescript"), encoding: "utf8" });
mkdirSync(join(release, "share/kalamdb"), { recursive: true });
renameSync(join(release, packed.trim()), join(release, "share/kalamdb/kalamdb-client.tgz"));

/** A running program. */
class Command {
  output = "";
  #closed = false;

  /** @param {import("node:child_process").ChildProcess} child */
  constructor(child) {
    this.child = child.once("close", () => (this.#closed = true));
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (this.output += text));
  }

  /**
   * Waits for a pattern in the output, long enough for npm install, and returns the match.
   * @param {RegExp} pattern
   */
  prints(pattern) {
    return until(() => this.output.match(pattern) ?? assert.ok(!this.#closed, `it ended without ${pattern}`), pattern, 2 * patience)
      .catch((error) => assert.fail(`${error.message} in\n${this.output}`));
  }

  /** Waits for the address that Vite prints. */
  appUrl = async () => (await this.prints(/Local:\s+(http:\S+\d)\//))[1];

  stop = () => end(this.child);
}

export class Project {
  dir = mkdtempSync(join(tmpdir(), "kalamdb-project-"));
  /** The environment has what npm needs, but not the developer's own key, provider or server. */
  env = {
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(OPENAI_|KALAM|NODE_TEST)|_MODEL$/.test(name))),
    PATH: join(release, "bin") + delimiter + process.env.PATH,
    NO_COLOR: "1",
    npm_config_prefer_offline: "true",
    npm_config_audit: "false",
  };

  /** @param {import("node:test").TestContext} t */
  constructor(t) {
    /** @type {import("node:child_process").ChildProcess[]} */
    this.children = [];
    t.after(async () => {
      await Promise.all(this.children.map((child) => end(child)));
      rmSync(this.dir, { recursive: true, force: true });
    });
  }

  /** @type {(name: string) => string} */
  read = (name) => readFileSync(join(this.dir, name), "utf8");

  /** @type {(name: string, text: string) => void} */
  write(name, text) {
    mkdirSync(dirname(join(this.dir, name)), { recursive: true });
    writeFileSync(join(this.dir, name), text);
  }

  /** @type {(program: string, ...args: string[]) => Command} */
  start(program, ...args) {
    const command = new Command(spawn(program, args, { cwd: this.dir, env: this.env }));
    this.children.push(command.child);
    return command;
  }

  /**
   * Starts kalam dev on a free port, and waits for its database.
   * @param {string[]} args
   */
  async dev(...args) {
    const command = this.start("kalam", "dev", "--port", String(await freePort()), ...args);
    await command.prints(/database ready at/);
    return command;
  }

  /**
   * Runs a command to its end, checks its exit code, and returns its output.
   * @type {(wantCode: number, program: string, ...args: string[]) => Promise<string>}
   */
  async run(wantCode, program, ...args) {
    const started = this.start(program, ...args);
    const [code] = await once(started.child, "close");
    assert.equal(code, wantCode, `${program} ${args.join(" ")}:\n${started.output}`);
    return started.output;
  }
}
