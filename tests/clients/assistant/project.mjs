// A project made by kalam init, in which the test runs the commands of the guide.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { binaries, end, password } from "../../../sdk/typescript/test/server.mjs";

export class Project {
  dir = mkdtempSync(join(tmpdir(), "kalamdb-assistant-"));
  /** The environment has what npm needs, but not the developer's own key, provider or server. */
  env = {
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(OPENAI_|KALAM|NODE_TEST)|_MODEL$/.test(name))),
    PATH: binaries + delimiter + process.env.PATH,
    KALAM_PASSWORD: password,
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

  /** @type {(program: string, ...args: string[]) => { child: import("node:child_process").ChildProcess, output: string }} */
  start(program, ...args) {
    const started = { child: spawn(program, args, { cwd: this.dir, env: this.env }), output: "" };
    for (const stream of [started.child.stdout, started.child.stderr]) stream.on("data", (text) => (started.output += text));
    this.children.push(started.child);
    return started;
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
