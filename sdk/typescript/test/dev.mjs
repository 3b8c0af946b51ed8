// Runs kalam dev in a project's folder.
import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { binaries, end, freePort, Server, serverTimeouts, until } from "./server.mjs";

export class DevServer extends Server {
  /** Makes a project that is not running yet. */
  dir = "";

  static async create(t) {
    const s = new DevServer();
    s.dir = mkdtempSync(join(tmpdir(), "kalamdb-dev-"));
    s.port = await freePort();
    s.url = `http://localhost:${s.port}`;
    s.env = { PATH: process.env.PATH, HOME: s.dir, KALAMDB_SERVER_PORT: String(s.port), ...serverTimeouts };
    t.after(async () => {
      if (s.process) await end(s.process);
      rmSync(s.dir, { recursive: true, force: true });
    });
    return s;
  }

  write(name, text) {
    mkdirSync(dirname(join(this.dir, name)), { recursive: true });
    writeFileSync(join(this.dir, name), text);
  }

  async run(...args) {
    this.output = "";
    this.process = spawn(join(binaries, "kalam"), ["dev", ...args], { cwd: this.dir, env: this.env });
    for (const stream of [this.process.stdout, this.process.stderr]) stream.on("data", (text) => (this.output += text));
    this.password = readFileSync((await this.prints(/root's password is in (.*)\n/))[1], "utf8").trim();
  }

  /** Saves the schema, and waits until the database has it. */
  async save(schema) {
    this.output = "";
    this.write("schema.sql", schema);
    await this.prints(/applied schema.sql|is up to date/);
  }

  prints(pattern) {
    return until(() => {
      if (this.process.exitCode !== null || this.output.includes("waiting for the next save")) throw new Error(this.output);
      return pattern.exec(this.output);
    }, `kalam dev prints ${pattern}`);
  }
}
