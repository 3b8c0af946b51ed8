// Runs each test file in a process group of its own, and kills the group when
// it takes too long: a process can hang where none of its own timers run.
// Usage: node test/run.mjs [file...]
// With KALAM_TEST_JOBS=n, n files run at once, and each one's output is printed when it ends.
import { execFileSync, spawn } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

const within = Number(process.env.KALAM_TEST_FILE_MS ?? 600_000);
const named = process.argv.slice(2);
const files = named.length > 0 ? named : readdirSync(import.meta.dirname).sort()
  .filter((f) => f.endsWith(".test.mjs")).map((f) => join(import.meta.dirname, f));
const flags = ["--test", `--test-timeout=${within}`];
// .ci/find-failures reads TAP, which Node does not print by default.
if (!process.stdout.isTTY) flags.push("--test-reporter=tap");
const jobs = Math.max(1, Number(process.env.KALAM_TEST_JOBS) || 1);
const groups = new Set();

/** Tells which processes of a group are there. */
function members(id) {
  try {
    return execFileSync("ps", ["-eo", "pgid=,pid=,stat=,args="], { encoding: "utf8" }).split("\n")
      .filter((line) => parseInt(line) === id && !/^\s*\d+\s+\d+\s+Z/.test(line))
      .map((line) => line.slice(0, 200));
  } catch {
    return ["(no ps to tell which)"];
  }
}

/** Kills a group and returns whether it was there. */
function kill(id) {
  try {
    process.kill(-id, "SIGKILL");
    return true;
  } catch {
    return false;
  }
}

async function run(file) {
  // A file rather than a pipe, which a process that outlives the test could hold open.
  const log = jobs > 1 ? join(mkdtempSync(join(tmpdir(), "kalamdb-test-")), "output") : undefined;
  const output = log ? openSync(log, "w") : "inherit";
  if (!log) console.log(`# ${file}`);
  const child = spawn(process.execPath, [...flags, file], { detached: true, stdio: ["ignore", output, output] });
  const ended = new Promise((done) => {
    child.once("exit", (code, signal) => done(code ?? signal));
    child.once("error", done);
  });
  if (child.pid !== undefined) groups.add(child.pid);
  let late;
  const limit = setTimeout(() => {
    late = members(child.pid);
    kill(child.pid);
  }, within + 10_000);
  const result = await ended;
  clearTimeout(limit);
  if (groups.delete(child.pid)) kill(child.pid);
  if (log) {
    closeSync(output);
    console.log(`# ${file}\n${readFileSync(log, "utf8").trimEnd()}`);
    rmSync(dirname(log), { recursive: true });
  }
  if (late) console.error(`${file} did not end within ${within + 10_000} ms; killed:\n${late.join("\n")}`);
  return !late && result === 0;
}

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
  process.once(signal, () => {
    groups.forEach(kill);
    process.exit(1);
  });
}

const failed = [];
const waiting = files.values(); // shared by the loops
await Promise.all(Array.from({ length: jobs }, async () => {
  for (const file of waiting) if (!await run(file)) failed.push(file);
}));
if (failed.length > 0) {
  console.error(`failed:\n${failed.join("\n")}`);
  process.exitCode = 1;
}
