// Starts Python with the package and its tests' modules. `make python-chat` sets KALAM_TEST_PYTHON.
import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { end } from "../../../sdk/typescript/test/server.mjs";

const repository = join(import.meta.dirname, "../../..");
const python = process.env.KALAM_TEST_PYTHON ?? join(repository, ".cache/python/bin/python");

/** The dependencies of the TypeScript client, in the versions that it is tested with. */
export const modules = join(repository, "sdk/typescript/node_modules");
export const require = createRequire(join(modules, "../"));
/** The version whose chunks the Python package supports. */
export const ai = await import(pathToFileURL(join(modules, "ai-6/dist/index.mjs")));

/** Runs Python until the test ends. */
export function startPython(t, args, { cwd, env } = {}) {
  const PYTHONPATH = ["src", "tests"].map((folder) => join(repository, "sdk/python", folder)).join(delimiter);
  const child = spawn(python, args, { cwd, stdio: ["pipe", "pipe", "inherit"], env: { PATH: process.env.PATH, PYTHONPATH, ...env } });
  t.after(() => end(child, "SIGKILL"));
  return child;
}

/** Starts commands.py, and returns a function that runs one of its commands. Call it once at a time. */
export function startCommands(t) {
  const child = startPython(t, [join(import.meta.dirname, "commands.py")]);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return async (name, ...args) => {
    child.stdin.write(`${JSON.stringify([name, ...args])}\n`);
    const { done, value } = await lines.next();
    if (done) throw new Error(`commands.py has ended in ${name}`);
    return JSON.parse(value);
  };
}
