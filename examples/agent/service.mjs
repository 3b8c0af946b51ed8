// @ts-check
// Hands out the page, makes accounts, and does steps of the flow. All else the page does with the database itself,
// as the user who has logged in.
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { extname } from "node:path";
import { createClient } from "@kalamdb/client";
import { signed, work } from "./worker.mjs";

/** @typedef {import("node:http").IncomingMessage} Request */

/** @param {string} path */
const read = (path) => readFileSync(new URL(path, import.meta.url), "utf8");
const { PORT = "3000", KALAM_URL = "http://localhost:8080" } = process.env;
const password = process.env.KALAM_PASSWORD ?? read("../../bin/data/root_password").trim();
const secret = process.env.KALAMDB_FLOWS_SECRET ?? read("secret").trim();
const root = createClient({ url: KALAM_URL, auth: { user: "root", password } });

await root.exec(read("schema.sql").replaceAll("http://localhost:3000", `http://localhost:${PORT}`));

const client = import.meta.resolve("@kalamdb/client/kalamdb.min.js");
/** @type {Record<string, string>} */
const types = { ".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".mjs": "text/javascript" };

/** @param {string} name */
function file(name) {
  if (name === "kalamdb.min.js") return read(client);
  if (name === "database") return KALAM_URL;
  return readdirSync(new URL("page", import.meta.url)).includes(name) ? read(`page/${name}`) : undefined;
}

/**
 * @param {Request} request
 * @param {number} most characters
 */
async function bodyOf(request, most) {
  let text = "";
  for await (const part of request.setEncoding("utf8")) {
    text += part;
    if (text.length > most) throw new Error("that is too long");
  }
  return text;
}

/**
 * Creates an account.
 * @param {Request} request
 */
async function signUp(request) {
  const [user, password] = JSON.parse(await bodyOf(request, 1000));
  await root.query("CREATE USER $1 WITH PASSWORD $2 ROLE user", [user, password]);
}

/**
 * Does a step for the server, and for nobody else.
 * @param {string} name
 * @param {Request} request
 */
async function step(name, request) {
  const text = await bodyOf(request, 10_000_000);
  if (!signed(secret, request.headers, text)) throw new Error("this is not signed with the secret of the flows");
  return work(root, name, String(request.headers["webhook-id"]), JSON.parse(text));
}

createServer(async (request, response) => {
  const name = request.url?.slice(1) || "index.html";
  if (request.method === "POST") {
    const reply = name.startsWith("steps/") ? step(name.slice(6), request) : signUp(request);
    await reply.then((text) => response.end(text), (error) => response.writeHead(400).end(error.message));
    return;
  }
  const text = file(name);
  response.writeHead(text === undefined ? 404 : 200, { "Content-Type": types[extname(name)] ?? "text/plain" });
  response.end(text);
}).listen(Number(PORT), "localhost", () => console.log(`open http://localhost:${PORT}`));
