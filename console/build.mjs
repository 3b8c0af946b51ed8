// @ts-check
// Builds the console into the Go package that embeds it. With --check it writes nothing, and fails
// if the committed files differ from a new build.
import { build } from "esbuild";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { gzipSync } from "node:zlib";

const here = import.meta.dirname;
const dist = join(here, "../server/internal/console/dist");
const maxCompressedBytes = 400_000;

/**
 * Returns the licences of the packages whose code is in the bundles.
 * @param {string[]} inputs
 * @returns {string}
 */
function notices(inputs) {
  const packages = new Set(inputs.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []));
  return [...packages].sort().map((path) => {
    const folder = join(here, path);
    const { name, version } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    const licence = readdirSync(folder).find((file) => /^licen[cs]e/i.test(file));
    if (!licence) throw new Error(`${name} has no licence file`);
    return `${name} ${version}\n\n${readFileSync(join(folder, licence), "utf8").trim()}\n`;
  }).join(`\n${"-".repeat(72)}\n`);
}

const { outputFiles, metafile } = await build({
  absWorkingDir: here,
  entryPoints: [
    { in: "src/main.tsx", out: "app" },
    { in: "src/styles/index.css", out: "app" },
    { in: "src/worker/main.ts", out: "worker" },
    { in: "src/index.html", out: "index" },
    { in: "src/icon.svg", out: "icon" },
  ],
  loader: { ".html": "copy", ".svg": "copy" },
  outdir: dist,
  bundle: true,
  minify: true,
  target: "es2022",
  lineLimit: 500,
  legalComments: "none",
  metafile: true,
  write: false,
});
const files = new Map(outputFiles.map((file) => [basename(file.path), Buffer.from(file.contents)]));
files.set("NOTICES.txt", Buffer.from(notices(Object.keys(metafile.inputs))));

const compressed = [...files.values()].reduce((sum, content) => sum + gzipSync(content).length, 0);
if (compressed > maxCompressedBytes) {
  throw new Error(`the console has ${compressed} bytes compressed, but its budget is ${maxCompressedBytes}`);
}

if (process.argv.includes("--check")) {
  const stale = [...new Set([...files.keys(), ...readdirSync(dist)])].filter((name) =>
    !existsSync(join(dist, name)) || !files.get(name)?.equals(readFileSync(join(dist, name))));
  if (stale.length > 0) {
    console.error(`the built console does not match its source (${stale.join(", ")}); run make fix-console`);
    process.exitCode = 1;
  }
} else {
  rmSync(dist, { recursive: true, force: true });
  mkdirSync(dist);
  for (const [name, content] of files) writeFileSync(join(dist, name), content);
  console.log(`built the console: ${Math.round(compressed / 1000)} KB compressed`);
}
