// One React page shows the agents of docs/clients/python-agents.md, which run in its FastAPI route.
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { readFileSync, symlinkSync } from "node:fs";
import { createServer, request } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { chatServer } from "../../../sdk/typescript/test/ai.mjs";
import { noBrowser } from "../../../sdk/typescript/test/browser.mjs";
import { block, Consumer } from "../../../sdk/typescript/test/consumer.mjs";
import { end, freePort, patience, tokenOf, until } from "../../../sdk/typescript/test/server.mjs";
import { modules, require, startCommands, startPython } from "./python.mjs";

const example = (name) => block(name, "../../docs/clients/python-agents.md");
const interrupted = "The tool call was interrupted. It may or may not have taken effect.";
const says = (text, hangs = false) => ["says", { text, hangs }];
const mails = (to) => ["uses", { name: "send_mail", call_id: `mail_${to}`, to }];

// A mail to Bob blocks the event loop for good.
const config = (key) => `import time
KALAM_KEY, MODEL = "${key}", "gpt-6-luna"

def get_weather(city: str) -> str:
    """Return the weather in a city."""
    return "sunny"

async def send_mail(to: str) -> str:
    """Send a mail."""
    with open("mails", "a") as sent:
        sent.write(to + " ")
    while to == "Bob":
        time.sleep(1)
    return "sent"
`;

test("a page with a Python agent", { skip: noBrowser }, async (t) => {
  const routePort = await freePort();
  let script = "";
  const site = createServer((req, res) => {
    if (req.method === "POST") {
      const forwarded = request(`http://127.0.0.1:${routePort}${req.url}`, { method: "POST", headers: req.headers, agent: false },
        (response) => response.pipe(res.writeHead(response.statusCode, response.headers)));
      return req.pipe(forwarded.on("error", (error) => res.destroy(error)));
    }
    const isScript = req.url === "/app.js";
    return res.writeHead(200, { "Content-Type": isScript ? "text/javascript" : "text/html" })
      .end(isScript ? script : '<div id="root"></div><script type="module" src="/app.js"></script>');
  });
  await new Promise((done) => site.listen(0, "127.0.0.1", done));
  t.after(() => site.close().closeAllConnections());
  const origin = `http://127.0.0.1:${site.address().port}`;
  const server = await chatServer(t, { KALAMDB_AUTH_ALLOWED_ORIGINS: origin });
  const [account] = await server.rows("CREATE USER 'chat' WITH API KEY ROLE service");

  const app = Consumer.linked(t);
  for (const name of ["ai", "@ai-sdk", "react", "react-dom", "@types"]) symlinkSync(join(modules, name), join(app.dir, "node_modules", name));
  app.write("page.tsx", readFileSync(join(import.meta.dirname, "page.tsx")));
  app.write("db.ts", `import { createClient } from "@kalamdb/client";
    export const db = createClient({ url: "${server.url}", auth: { token: "${tokenOf("alice")}" } });`);
  await app.check("bundler", "--skipLibCheck", "page.tsx");
  script = await app.bundle("page.tsx");
  app.write("config.py", config(account.api_key));
  // The wait for a killed agent is the subject here, so it is shorter than the default.
  app.write("main.py", example("main.py").replace("http://localhost:8080", server.url).replace(", generate)", ", generate, timeout=5)"));

  const python = startCommands(t);
  const env = { OPENAI_BASE_URL: await python("modelUrl"), OPENAI_API_KEY: "a key", OPENAI_AGENTS_DISABLE_TRACING: "1" };
  async function startAgent(t) {
    const agent = startPython(t, ["-m", "uvicorn", "main:app", "--port", `${routePort}`, "--log-level", "warning"], { cwd: app.dir, env });
    await until(() => {
      assert.equal(agent.exitCode, null, "the agent has ended");
      return fetch(`${origin}/api/chat`, { method: "POST" }).then((response) => response.status === 401, () => false);
    }, "a route that refuses a request without a login");
    return agent;
  }
  const browser = await require("playwright-core").chromium.launch({ executablePath: execSync("command -v chromium", { encoding: "utf8" }).trim() });
  t.after(() => browser.close());

  for (const recipe of ["with_langgraph.py", "with_openai_agents.py", "with_pydantic_ai.py"]) {
    await t.test(`${recipe} goes on after a reload, a stop and kill -9`, async (t) => {
      app.write("agent.py", example(recipe));
      app.write("mails", "");
      const agent = await startAgent(t);
      const page = await browser.newPage();
      t.after(() => page.close());
      page.setDefaultTimeout(patience);
      const errors = [];
      page.on("pageerror", (error) => errors.push(error.stack));
      await page.goto(`${origin}/${recipe}`);
      const screen = [];
      async function shows(...more) {
        let got;
        const want = [...screen, ...more];
        await until(async () => isDeepStrictEqual(got = await page.locator("p").allTextContents(), want), "the page")
          .catch(() => assert.deepEqual(got, want));
      }
      async function send(text) {
        await page.fill("input", text);
        await page.getByRole("button", { name: "Send" }).click();
        screen.push(text);
      }

      await python("reply", ["thinks", { text: "Look first." }], ["uses", { name: "get_weather", call_id: "look", city: "Oslo" }]);
      await python("reply", says("It is sunny."), mails("Ann"));
      await send("Tell Ann");
      screen.push("Look first.", "get_weather: sunny", "It is sunny.");
      await shows("send_mail: ...");
      await page.reload();
      await python("reply", says("Ann knows, and", true));
      await page.click("text=Approve");
      screen.push("send_mail: sent", "Ann knows, and");
      await shows();
      await page.reload();
      await shows();
      await page.click("text=Stop");
      await page.waitForSelector("text=Stop", { state: "detached" });

      await python("reply", mails("Bob"));
      await send("Tell Bob");
      await page.click("text=Approve");
      assert.deepEqual((await python("modelHistory")).slice(-3), ["mail_Ann = sent", "assistant: Ann knows, and", "user: Tell Bob"]);
      await until(() => app.read("mails") === "Ann Bob ", "a running tool");
      // Seven heartbeats take longer than the timeout.
      const isAlive = `SELECT status FROM ai.messages WHERE chat_id = '/${recipe}' AND chunks LIKE CONCAT('%', REPEAT(CHAR(10), 8))`;
      await until(async () => (await server.rows(isAlive, "alice"))[0]?.status === "streaming", "heartbeats during a blocking tool");
      assert.equal(await page.getByRole("alert").count(), 0);
      await end(agent, "SIGKILL");
      await page.getByRole("alert").waitFor();
      screen.push(`send_mail: ${interrupted}`);
      await shows();

      await startAgent(t);
      await page.reload();
      await shows();
      await python("reply", says("Ask Bob."));
      await send("Did it work?");
      await shows("Ask Bob.");
      assert.match((await python("modelHistory")).at(-2), new RegExp(`^mail_Bob = .*${interrupted}`));
      assert.equal(app.read("mails"), "Ann Bob ");
      assert.deepEqual(errors, []);
    });
  }
});
