// Hands out the page, makes accounts, and has the assistant answer. All else the page does with the
// database itself, as the user who has logged in.
import { randomUUID } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { extname } from "node:path";
import { createClient } from "@kalamdb/client";
import { assist } from "./assistant.mjs";

const { PORT = 3000, KALAM_URL = "http://localhost:8080" } = process.env;
const read = (path) => readFileSync(new URL(path, import.meta.url), "utf8");
const password = process.env.KALAM_PASSWORD ?? read("../../bin/data/root_password").trim();
const root = createClient({ url: KALAM_URL, auth: { user: "root", password } });

await root.exec(read("schema.sql"));
await root.query(`CREATE USER IF NOT EXISTS 'assistant' WITH PASSWORD '${randomUUID()}' ROLE user`);
assist(root);

const client = import.meta.resolve("@kalamdb/client/kalamdb.min.js");
const types = { ".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".mjs": "text/javascript" };

function file(name) {
  if (name === "kalamdb.min.js") return read(client);
  if (name === "server.mjs") return `export const url = ${JSON.stringify(KALAM_URL)};`;
  return readdirSync(new URL("page", import.meta.url)).includes(name) ? read(`page/${name}`) : undefined;
}

/** Creates an account. */
async function signUp(request) {
  let text = "";
  for await (const part of request) {
    text += part;
    if (text.length > 1000) throw new Error("that is too long");
  }
  const [user, password] = JSON.parse(text);
  await root.query("CREATE USER $1 WITH PASSWORD $2 ROLE user", [user, password]);
}

createServer(async (request, response) => {
  if (request.method === "POST") {
    await signUp(request).then(() => response.end(), (error) => response.writeHead(400).end(error.message));
    return;
  }
  const name = request.url.slice(1) || "index.html";
  const text = file(name);
  response.writeHead(text === undefined ? 404 : 200, { "Content-Type": types[extname(name)] ?? "text/plain" });
  response.end(text);
}).listen(PORT, "localhost", () => console.log(`open http://localhost:${PORT}`));
