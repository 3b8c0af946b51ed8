// Runs a copy of the example with kalam dev.
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DevServer } from "../../../sdk/typescript/test/dev.mjs";

const example = join(import.meta.dirname, "..");

/** @param {string} path A path relative to the example's folder. */
export const read = (path) => readFileSync(join(example, path), "utf8");

/**
 * @param {import("node:test").TestContext} t
 * @param {Record<string, string>} settings Environment variables for the server.
 */
export async function startApp(t, settings = {}) {
  const server = await DevServer.create(t);
  for (const name of ["public", "schema.sql", "kalamdb.toml"]) cpSync(join(example, name), join(server.dir, name), { recursive: true });
  server.write("public/kalamdb.min.js", read("../../sdk/typescript/dist/kalamdb.min.js"));
  Object.assign(server.env, settings);
  await server.run();
  return server;
}
