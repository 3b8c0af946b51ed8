// A mock of an OpenAI-compatible provider. The test writes each answer.
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { freePort, until } from "../../../sdk/typescript/test/server.mjs";

export const apiKey = "sk-key-of-the-test";

/** A request for an answer. */
class Call {
  /**
   * @param {{ model: string, messages: { role: string, content: string }[], tools: object[] }} body
   * @param {import("node:http").ServerResponse} response
   */
  constructor(body, response) {
    this.body = body;
    this.response = response;
  }

  /** The conversation after the system message. */
  get texts() {
    return this.body.messages.slice(1).map(({ content }) => content);
  }

  /** @param {object} event */
  #write(event) {
    if (!this.response.headersSent) this.response.writeHead(200, { "Content-Type": "text/event-stream" });
    this.response.write(`data: ${JSON.stringify(event)}\n\n`);
  }

  /** @type {(delta: object, reason: string, tokens: number) => void} */
  #end(delta, reason, tokens) {
    this.#write({ choices: [{ index: 0, delta, finish_reason: reason }] });
    this.#write({ choices: [], usage: { prompt_tokens: tokens * 0.75, completion_tokens: tokens * 0.25 } });
    this.response.end("data: [DONE]\n\n");
  }

  /** @param {string} content */
  send(content) {
    this.#write({ choices: [{ index: 0, delta: { content } }] });
  }

  /** @type {(content: string, tokens?: number, reason?: string) => void} */
  finish(content, tokens = 100, reason = "stop") {
    this.#end({ content }, reason, tokens);
  }

  /** @type {(name: string, notes: (string | undefined)[], tokens?: number) => void} */
  use(name, notes, tokens = 100) {
    const calls = notes.map((note, index) => (
      { index, id: `call_${index}`, type: "function", function: { name, arguments: JSON.stringify({ note }) } }));
    this.#end({ tool_calls: calls }, "tool_calls", tokens);
  }

  /** @type {(name: string, text: string) => void} */
  useWithText(name, text) {
    this.#end({ tool_calls: [{ index: 0, id: "call_0", type: "function", function: { name, arguments: text } }] }, "tool_calls", 100);
  }

  refuse(status = 404, code = "model_not_found", message = "there is no such model") {
    this.response.writeHead(status).end(JSON.stringify({ error: { code, message } }));
  }
}

/**
 * Returns a vector by which texts about plants are close to each other, and far from all others.
 * @param {string} text
 */
function embed(text) {
  return Array.from({ length: 384 }, (_, i) => Number(i === (/tulip|flower/.test(text) ? 0 : 1)));
}

/** @param {import("node:test").TestContext} t */
export async function startProvider(t) {
  /** @type {Call[]} */
  const calls = [];
  /** @type {{ state: "working" | "failing" | "hanging" }} */
  const embedder = { state: "working" };
  const server = createServer(async (request, response) => {
    const body = await json(request);
    if (request.headers.authorization !== `Bearer ${apiKey}`) {
      response.writeHead(401).end(JSON.stringify({ error: { message: "Incorrect API key provided" } }));
    } else if (request.url === "/v1/embeddings") {
      if (embedder.state === "failing") response.writeHead(500).end();
      if (embedder.state !== "working") return;
      response.end(JSON.stringify({ data: body.input.map((text, index) => ({ index, embedding: embed(text) })) }));
    } else if (request.url === "/search") {
      response.end(JSON.stringify({ results: ["Found it"] }));
    } else {
      calls.push(new Call(body, response));
    }
  });
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  /** @type {() => Promise<Call>} */
  const nextCall = () => until(() => calls.shift(), "a call to the model");
  return { host: `127.0.0.1:${port}`, calls, nextCall, embedder };
}
