// Packs the package and installs it outside of the checkout, as its users do.
import { execFile } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { build } from "esbuild";
import { binaries, password } from "./server.mjs";
import { patience } from "./patience.mjs";

const root = resolve(import.meta.dirname, "..");
const read = (name) => readFileSync(join(root, name), "utf8");

/** Returns a block of a page, by the name that follows its language. */
export function block(name, page = "README.md") {
  const found = new RegExp(`\`\`\`\\w+ ${name}\\n([^]*?)\`\`\``).exec(read(page));
  if (!found) throw new Error(`${page} has no block ${name}`);
  return found[1];
}

/** A folder of somebody who uses the package. */
export class Consumer {
  dir = mkdtempSync(join(tmpdir(), "kalamdb-consumer-"));

  /** Installs what `npm pack` gives, with the README's command. The package must have been built. */
  static async make(t) {
    const c = new Consumer();
    t.after(() => rmSync(c.dir, { recursive: true, force: true }));
    // Of the script prepack, only the licence is needed. A build would replace files that other tests read.
    if (!existsSync(join(root, "LICENSE"))) copyFileSync(join(root, "../../LICENSE"), join(root, "LICENSE"));
    await run("npm", ["pack", "--ignore-scripts", "--pack-destination", c.dir], { cwd: root });
    c.write("package.json", '{"private": true, "type": "module"}');
    await c.run("sh", "-ec", block("install"));
    return c;
  }

  /** Uses the package as it stands in the checkout, built before. */
  static linked(t) {
    const c = new Consumer();
    t.after(() => rmSync(c.dir, { recursive: true, force: true }));
    c.write("package.json", '{"private": true, "type": "module"}');
    mkdirSync(join(c.dir, "node_modules/@kalamdb"), { recursive: true });
    symlinkSync(root, join(c.dir, "node_modules/@kalamdb/client"));
    return c;
  }

  /** Installs packages in the versions that this one is developed with. */
  async install(...names) {
    const versions = JSON.parse(read("package.json")).devDependencies;
    await this.run("npm", "install", "--prefer-offline", "--no-fund", "--no-audit",
      ...names.map((name) => `${name}@${versions[name]}`));
  }

  write(name, text) {
    writeFileSync(join(this.dir, name), text);
  }

  read(name) {
    return readFileSync(join(this.dir, name), "utf8");
  }

  /** Returns what a program prints; when it fails, that is the error. */
  run(name, ...args) {
    return run(name, args, { cwd: this.dir });
  }

  /** Runs commands of a shell in which kalam speaks to a server as root. */
  async kalam(server, commands) {
    mkdirSync(join(this.dir, ".kalam"), { recursive: true });
    this.write(".kalam/config.json", JSON.stringify({ url: server.url }));
    await run("sh", ["-ec", commands], { cwd: this.dir, env: {
      PATH: `${binaries}:${process.env.PATH}`, HOME: this.dir, KALAM_PASSWORD: password,
    } });
  }

  /** Checks files as TypeScript under a way to find modules. */
  check(resolution, ...files) {
    const module = resolution === "bundler" ? "es2022" : resolution;
    return this.run(process.execPath, join(root, "node_modules/typescript/bin/tsc"), "--strict", "--noEmit",
      "--target", "es2022", "--module", module, "--moduleResolution", resolution, "--jsx", "react-jsx", ...files);
  }

  /** Returns one script made of a file and all that it imports. */
  async bundle(file) {
    const { outputFiles } = await build({ absWorkingDir: this.dir, entryPoints: [file], bundle: true,
      format: "esm", jsx: "automatic", write: false });
    return outputFiles[0].text;
  }
}

async function run(name, args, options) {
  try {
    const { stdout } = await promisify(execFile)(name, args, { timeout: patience, maxBuffer: 1 << 26, ...options });
    return stdout;
  } catch (e) {
    throw new Error(`${name} ${args.join(" ")}: ${e.message}\n${e.stdout}\n${e.stderr}`);
  }
}
