// A mock of OpenAI's Responses API. The test writes each answer.
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { freePort, until } from "../../../sdk/typescript/test/server.mjs";

export const apiKey = "sk-key-of-the-test";

/** A request for an answer. */
class Call {
  /** @type {object[]} */
  #output = [];
  #text = "";
  #summary = "";

  /**
   * @param {{ model: string, instructions: string, input: { content?: unknown, output?: string }[], tools: object[] }} body
   * @param {import("node:http").ServerResponse} response
   */
  constructor(body, response) {
    this.body = body;
    this.response = response;
  }

  /** The contents of the messages, and the results of tools. */
  get texts() {
    return this.body.input.flatMap(({ type, content, output }) => (type === "reasoning" ? [] : [content ?? output ?? ""]))
      .map((content) => (Array.isArray(content) ? content.map(({ text }) => text).join("") : content));
  }

  /** @type {(type: string, members: object) => void} */
  #write(type, members) {
    if (!this.response.headersSent) this.response.writeHead(200, { "Content-Type": "text/event-stream" });
    this.response.write(`data: ${JSON.stringify({ type: `response.${type}`, output_index: this.#output.length, ...members })}\n\n`);
  }

  /** @param {object} item */
  #addItem(item) {
    this.#write("output_item.done", { item });
    this.#output.push(item);
  }

  #endReasoning() {
    const summary = [{ type: "summary_text", text: this.#summary }];
    if (this.#summary) this.#addItem({ type: "reasoning", id: "rs_1", summary, encrypted_content: "sealed" });
    this.#summary = "";
  }

  /** @type {(calls: object[], tokens: number, reason?: string, cached?: number) => void} */
  #end(calls, tokens, reason, cached = 0) {
    this.#endReasoning();
    const content = [{ type: "output_text", text: this.#text }];
    if (this.#text) this.#addItem({ type: "message", id: "msg_1", role: "assistant", content });
    calls.forEach((call, i) => this.#addItem({ type: "function_call", call_id: `call_${i}`, ...call }));
    const usage = { input_tokens: tokens * 0.75, input_tokens_details: { cached_tokens: cached }, output_tokens: tokens * 0.25 };
    this.#write(reason ? "incomplete" : "completed", { response: { output: this.#output, usage, incomplete_details: reason && { reason } } });
    this.response.end();
  }

  /** @param {string} delta */
  think(delta) {
    this.#summary += delta;
    this.#write("reasoning_summary_text.delta", { item_id: "rs_1", summary_index: 0, delta });
  }

  /** @param {string} delta */
  send(delta) {
    this.#endReasoning();
    this.#text += delta;
    this.#write("output_text.delta", { item_id: "msg_1", content_index: 0, delta });
  }

  /**
   * Ends the answer. Three quarters of its tokens are input. With a reason, it is incomplete.
   * @type {(content: string, tokens?: number, reason?: string, cached?: number) => void}
   */
  finish(content, tokens = 100, reason, cached) {
    this.send(content);
    this.#end([], tokens, reason, cached);
  }

  /** @type {(name: string, notes: (string | undefined)[], tokens?: number, cached?: number) => void} */
  use(name, notes, tokens = 100, cached) {
    this.#end(notes.map((note) => ({ name, arguments: JSON.stringify({ note }) })), tokens, undefined, cached);
  }

  /** @type {(name: string, text: string) => void} */
  useWithText(name, text) {
    this.#end([{ name, arguments: text }], 100);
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
    } else if (body.tools?.[0]?.name === "ping") { // from scripts/check-provider.js
      const call = new Call(body, response);
      if (body.input.length === 1) call.useWithText("ping", "{}");
      else call.finish("OK");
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
