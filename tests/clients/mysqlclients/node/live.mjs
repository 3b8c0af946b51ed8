// Checks that rows which Drizzle writes for a user appear in that user's live query in a browser.
import { once } from "node:events";
import { createServer } from "node:http";
import { buildSync } from "esbuild";
import { chromium } from "playwright-core";
import { asUser } from "./as-user.mjs";
import { db, notes } from "./notes.mjs";

const { CHROMIUM, SDK, KALAM_URL, PAGE_URL } = process.env;
const app = `
  import { createClient } from ${JSON.stringify(SDK)};
  createClient({ url: "${KALAM_URL}", auth: { user: "ana", password: "password-of-ana" } })
    .live("SELECT id, body FROM app.notes", (rows) => {
      document.body.textContent = "Notes: " + rows.map((row) => row.id + " " + row.body) + ".";
    });`;
const [script] = buildSync({ stdin: { contents: app, resolveDir: "." }, bundle: true, write: false }).outputFiles;
const site = createServer((request, response) => {
  const isScript = request.url === "/app.js";
  response.setHeader("Content-Type", isScript ? "text/javascript" : "text/html");
  response.end(isScript ? script.text : '<body><script src="/app.js"></script>');
}).listen(new URL(PAGE_URL).port, "127.0.0.1");
await once(site, "listening");

const browser = await chromium.launch({ executablePath: CHROMIUM });
try {
  const page = await browser.newPage();
  page.setDefaultTimeout(120_000);
  const shows = (text) => page.getByText(text, { exact: true }).waitFor();
  await page.goto(PAGE_URL);
  await shows("Notes: .");
  await asUser(db, "ben", (tx) => tx.insert(notes).values({ body: "of ben" }));
  await asUser(db, "ana", (tx) => tx.insert(notes).values({ body: "of ana" }));
  await shows("Notes: 1 of ana.");
  await asUser(db, "ana", (tx) => tx.delete(notes));
  await shows("Notes: .");
} finally {
  await browser.close();
  await db.$client.end();
  site.close();
}
