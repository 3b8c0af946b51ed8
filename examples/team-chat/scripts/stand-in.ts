import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";

async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { messages } = (await json(request)) as { messages: unknown[] };
  const text =
    "I am a stand-in, **not a language model**. A flow in KalamDB sent me " +
    `${messages.length === 1 ? "one message" : `${messages.length} messages`} and streams this reply to the room. ` +
    "Set `OPENAI_BASE_URL` for real answers.";
  response.writeHead(200, { "Content-Type": "text/event-stream" });
  for (const content of text.split(/(?<= )/)) {
    response.write(`data: ${JSON.stringify({ choices: [{ delta: { content } }] })}\n\n`);
    await setTimeout(60);
  }
  response.end("data: [DONE]\n\n");
}

/** Starts a service that streams a fixed text in the format of OpenAI's API, and returns its URL. */
export async function startStandIn(): Promise<string> {
  const server = createServer((request, response) => {
    answer(request, response).catch((error) => response.writeHead(400).end(String(error)));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1`;
}
