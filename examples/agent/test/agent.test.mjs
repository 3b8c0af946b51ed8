// @ts-check
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { end, freePort, password, Server, until } from "../../../sdk/typescript/test/server.mjs";
import { browser, noBrowser } from "../../chat/test/browser.mjs";

/** A call to the mock of an OpenAI-compatible service. The test writes its answer. */
class Call {
  /**
   * @param {import("node:http").IncomingMessage} request
   * @param {any} body
   * @param {import("node:http").ServerResponse} response
   */
  constructor(request, body, response) {
    this.request = request;
    this.body = body;
    this.response = response.writeHead(200, { "Content-Type": "text/event-stream" });
  }

  /** @param {string} content */
  send(content) {
    this.response.write(`data: ${JSON.stringify({ choices: [{ delta: { content } }] })}\n\n`);
  }

  /** @param {string} content */
  finish(content) {
    this.send(content);
    this.response.end("data: [DONE]\n\n");
  }
}

/**
 * Starts a mock model, a server and the example.
 * @param {import("node:test").TestContext} t
 */
async function start(t) {
  /** @type {Call[]} */
  const calls = [];
  const [port, modelPort] = [await freePort(), await freePort()];
  const model = createServer(async (request, response) => calls.push(new Call(request, await json(request), response)));
  await once(model.listen(modelPort, "127.0.0.1"), "listening");
  t.after(() => model.close().closeAllConnections());
  const url = `http://localhost:${port}`;
  const server = await Server.start(t, { KALAMDB_FLOWS_HOSTS: `127.0.0.1:${modelPort}`, KALAMDB_AUTH_ALLOWED_ORIGINS: url });
  const service = spawn(process.execPath, ["--experimental-websocket", "--no-warnings", "service.mjs"], {
    cwd: new URL("..", import.meta.url), stdio: "inherit",
    env: { PATH: process.env.PATH, PORT: String(port), KALAM_URL: server.url, KALAM_PASSWORD: password,
      OPENAI_BASE_URL: `http://127.0.0.1:${modelPort}/v1`, OPENAI_MODEL: "mock", OPENAI_API_KEY: "the-key" },
  });
  t.after(() => end(service));
  await until(() => fetch(url).then((answer) => answer.ok, () => false), "the page");
  /** @type {() => Promise<Call>} */
  const nextCall = () => until(() => calls.shift(), "a call to the model");
  return { url, server, service, nextCall };
}

test("an answer is complete after the server, the model and the tab have died", { skip: noBrowser }, async (t) => {
  const { url, server, nextCall } = await start(t);
  const open = await browser(t);
  const page = await open(url);
  await page.type("Name", "ana");
  await page.type("Password", "a password");
  await page.press("Sign up");
  const ask = async (/** @type {string} */ text) => {
    await page.type("Question", text);
    await page.key("Enter");
    return nextCall();
  };

  const unwanted = await ask("Never mind");
  unwanted.send("A long story");
  await page.sees("A long story");
  await page.press("Delete");
  await until(() => unwanted.response.closed, "the end of the call");

  (await ask("What is <b>milk</b>?")).send("The first try");
  await page.sees("The first try");
  await server.crash();
  const second = await nextCall();
  second.send("The second try");
  await page.sees("The second try");
  second.response.destroy();
  const third = await nextCall();
  third.send("Milk is ");
  await page.sees("Milk is");
  await page.send("Page.close");
  third.finish("<b>white</b>.");
  await (await open(url, page)).sees("Milk is <b>white</b>.");
  assert.deepEqual(await server.rows("SELECT role, text FROM agent.messages ORDER BY id", "ana"), [
    { role: "user", text: "What is <b>milk</b>?" },
    { role: "assistant", text: "Milk is <b>white</b>." },
  ]);
});

test("the model gets the user's own conversation in order, without the service", async (t) => {
  const { server, service, nextCall } = await start(t);
  await end(service);
  await server.sql("INSERT INTO agent.messages (text) VALUES ('private')", "ben");
  (await nextCall()).finish("for ben");
  await server.sql("INSERT INTO agent.messages (text) VALUES ('one'), ('two')", "ana");
  (await nextCall()).finish("first answer");
  const { request, body } = await nextCall();
  assert.deepEqual([request.url, request.headers.authorization], ["/v1/chat/completions", "Bearer the-key"]);
  assert.deepEqual(body, { model: "mock", stream: true, max_tokens: 1000, messages: [
    { role: "user", content: "one" }, { role: "assistant", content: "first answer" }, { role: "user", content: "two" }] });
});
