// Type-checks the example in docs/clients/ai-sdk.md, and runs it with useChat in Chromium.
import assert from "node:assert/strict";
import { existsSync, symlinkSync } from "node:fs";
import { createServer } from "node:http";
import { delimiter, join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { transform } from "esbuild";
import { chromium } from "playwright-core";
import { chatServer, example, payments, scriptedModel } from "./ai.mjs";
import { noBrowser } from "./browser.mjs";
import { Consumer } from "./consumer.mjs";
import { patience, tokenOf, until } from "./server.mjs";

test("the example of the AI SDK", async (t) => {
  let script, route;
  const site = createServer(async (req, res) => {
    if (req.method === "POST") {
      const response = await route.POST(new Request(origin + req.url, { method: "POST", headers: req.headers, body: await text(req) }));
      return res.writeHead(response.status).end(await response.text());
    }
    const isScript = req.url === "/app.js";
    return res.writeHead(200, { "Content-Type": isScript ? "text/javascript" : "text/html" })
      .end(isScript ? script : '<div id="root"></div><script type="module" src="/app.js"></script>');
  });
  await new Promise((done) => site.listen(0, "127.0.0.1", done));
  t.after(() => site.close().closeAllConnections());
  const origin = `http://127.0.0.1:${site.address().port}`;
  const server = await chatServer(t, { KALAMDB_AUTH_ALLOWED_ORIGINS: origin });

  const consumer = Consumer.linked(t);
  for (const name of ["ai", "@ai-sdk", "react", "react-dom", "@types"]) {
    symlinkSync(join(import.meta.dirname, "../node_modules", name), join(consumer.dir, "node_modules", name));
  }
  for (const name of ["route.ts", "chat.tsx"]) consumer.write(name, example(name).replace("http://localhost:8080", server.url));
  consumer.write("config.d.ts", 'export const KALAM_KEY: string, model: import("ai").LanguageModel;');
  consumer.write("db.ts", `import { createClient } from "@kalamdb/client";
    export const db = createClient({ url: "${server.url}", auth: { token: "${tokenOf("alice")}" } });`);

  await t.test("type-checks", () => consumer.check("bundler", "--skipLibCheck", "route.ts", "chat.tsx"));

  const { model, nextCall } = scriptedModel();
  const [account] = await server.rows("CREATE USER 'chat' WITH API KEY ROLE service");
  const load = (name) => import(pathToFileURL(join(consumer.dir, name)));
  consumer.write("config.js", "export let KALAM_KEY, model, tools; export const configure = (...args) => ([KALAM_KEY, model, tools] = args);");
  const { runs, settings } = payments();
  (await load("config.js")).configure(account.api_key, model, settings.tools);
  const withTools = consumer.read("route.ts").replace("KALAM_KEY, model", "$&, tools").replace("streamText({", "$& tools,");
  consumer.write("route.js", (await transform(withTools, { loader: "ts" })).code);
  route = await load("route.js");

  await t.test("refuses a request without a login", async () => {
    for (const headers of [{}, { Authorization: "Bearer wrong" }]) {
      assert.equal((await fetch(`${origin}/api/chat`, { method: "POST", headers, body: "{}" })).status, 401);
    }
  });

  await t.test("survives a closed tab, stops, asks for approvals and shows errors", { skip: noBrowser }, async (t) => {
    consumer.write("app.tsx", `import { StrictMode } from "react";
      import { createRoot } from "react-dom/client";
      import { Chat } from "./chat.js";
      createRoot(document.getElementById("root")).render(<StrictMode><Chat id="holiday" /></StrictMode>);`);
    script = await consumer.bundle("app.tsx");
    const executablePath = process.env.PATH.split(delimiter)
      .flatMap((folder) => ["chromium", "chromium-browser", "google-chrome"].map((name) => join(folder, name))).find(existsSync);
    const browser = await chromium.launch({ executablePath });
    t.after(() => browser.close());
    const context = await browser.newContext();
    context.setDefaultTimeout(patience);
    const errors = [];
    context.on("weberror", (e) => errors.push(e.error().stack));
    const tabs = [await context.newPage(), await context.newPage()];
    for (const tab of tabs) await tab.goto(origin);
    const [first, second] = tabs;
    const shows = (tab, want) => until(async () => String(await tab.locator("p").allTextContents()) === want, want);

    await first.fill("input", "Where to?");
    await first.click("text=Send");
    const call = await nextCall();
    call.say("To ");
    for (const tab of tabs) await shows(tab, "Where to?,To ");
    await first.close();
    call.say("Oslo");
    await shows(second, "Where to?,To Oslo");
    await second.reload();
    await shows(second, "Where to?,To Oslo");
    assert.equal(call.abortSignal.aborted, false);
    await second.click("text=Stop");
    await until(() => call.abortSignal.aborted, "an aborted model call");
    await second.waitForSelector("text=Stop", { state: "detached" });
    assert.deepEqual(errors, []);

    const [list, remove] = example("chats.sql").trim().split("\n");
    assert.deepEqual((await server.rows(list, "alice")).map((row) => row.chat_id), ["holiday"]);
    await server.sql(remove, "alice");
    await shows(second, "");

    for (const [decision, result] of [["Deny", "execution-denied"], ["Approve", "text"]]) {
      await second.fill("input", "Pay");
      await second.click("text=Send");
      (await nextCall()).callTool("pay", decision);
      await second.getByText('Run pay with {"city":"Oslo"}?').getByRole("button", { name: decision }).click();
      if (decision === "Approve") (await until(() => runs[0], "a running tool")).finish();
      const next = await nextCall();
      assert.equal(next.prompt.at(-1).content[0].output.type, result);
      next.finish(`After ${decision}`);
      await second.getByText(`After ${decision}`).waitFor();
      await second.waitForSelector("text=Stop", { state: "detached" });
    }
    assert.deepEqual(runs.map((run) => run.toolCallId), ["Approve"]);

    await server.sql("DROP TABLE ai.messages");
    assert.match(await second.getByRole("alert").textContent(), /table was dropped/);
    assert.deepEqual(errors, []);
  });
});
