// A Dart project outside the checkout, as the package's users have one.
import { execFile } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { promisify } from "node:util";
import { binaries, password, patience } from "../../../sdk/typescript/test/server.mjs";

export const root = resolve(import.meta.dirname, "../../..");
export const sdk = join(root, "sdk/dart");
export const dart = process.env.KALAM_TEST_DART ?? "dart";

export const pubspec = (name, rest = "") => `name: ${name}\npublish_to: none\nenvironment:\n  sdk: ^3.12.0\n${rest}`;

export class Project {
  dir = mkdtempSync(join(tmpdir(), "kalamdb-dart-"));

  /** The project has the package's own strict analysis options. */
  constructor(t) {
    t.after(() => rmSync(this.dir, { recursive: true, force: true }));
    mkdirSync(join(this.dir, "lib"));
    copyFileSync(join(sdk, "analysis_options.yaml"), join(this.dir, "analysis_options.yaml"));
  }

  /** Returns a project that depends on the package in this checkout. */
  static async linked(t) {
    const project = new Project(t);
    project.write("pubspec.yaml", pubspec("app", `dependencies:\n  kalamdb:\n    path: ${JSON.stringify(sdk)}\n`));
    await project.dart("pub", "get", "--offline");
    return project;
  }

  write(name, text) {
    mkdirSync(dirname(join(this.dir, name)), { recursive: true });
    writeFileSync(join(this.dir, name), text);
  }

  read(name) {
    return readFileSync(join(this.dir, name), "utf8");
  }

  /** Returns a program's output. Its home, with pub's cache, is in the project. */
  async run(program, args, env = {}) {
    try {
      const { stdout } = await promisify(execFile)(program, args, {
        cwd: this.dir,
        timeout: patience,
        env: { PATH: `${binaries}:${process.env.PATH}`, HOME: this.dir, DASH__SUPPRESS_ANALYTICS: "true", ...env },
      });
      return stdout;
    } catch (error) {
      throw new Error(`${error.message}\n${error.stdout}`, { cause: error });
    }
  }

  dart(...args) {
    return this.run(dart, args);
  }

  /** Runs shell commands in which kalam uses a server as root. */
  kalam(server, commands) {
    this.write(".kalam/config.json", JSON.stringify({ url: server.url }));
    return this.run("sh", ["-ec", commands], { KALAM_PASSWORD: password });
  }
}
