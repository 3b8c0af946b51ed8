// A scripted language model, a chat route and devices, for the tests of the AI SDK's transport.
import { Chat } from "@ai-sdk/react";
import { convertToModelMessages, jsonSchema, streamText } from "ai";
import { MockLanguageModelV3 } from "ai/test";
import { KalamChatTransport, streamAnswer } from "../dist/ai/index.js";
import { createClient } from "../dist/index.js";
import { block } from "./consumer.mjs";
import { Server, tokenOf, until } from "./server.mjs";

export const example = (name) => block(name, "../../docs/clients/ai-sdk.md");

export async function chatServer(t, env) {
  const server = await Server.start(t, env);
  await server.sql(example("schema.sql"));
  return server;
}

/** Returns the text of each message. */
export function texts(messages) {
  return messages.map((m) => m.parts.map((part) => part.type === "text" ? part.text : "").join(""));
}

export const plain = (value) => JSON.parse(JSON.stringify(value));
export const question = (id) => ({ id, role: "user", parts: [{ type: "text", text: id }] });
export const request = (...messages) => ({ id: "c", trigger: "submit-message", messages });
export const toolParts = (messages) => messages.flatMap((m) => m.parts).filter((part) => part.toolCallId);

/** Returns a file part with a data: URL, whose content depends on the name. */
export function photo(filename, bytes = 10_000) {
  return { type: "file", mediaType: "image/png", filename, url: `data:image/png;base64,${Buffer.alloc(bytes, filename).toString("base64")}` };
}

/** Returns a stream that has these chunks, and stays open unless they end with "finish". */
export function streamOf(...chunks) {
  return new ReadableStream({ start(controller) {
    for (const chunk of chunks) controller.enqueue(chunk);
    if (chunks.at(-1)?.type === "finish") controller.close();
  } });
}

/** Returns a `generate` that gives one answer at once, and the histories that it has received. */
export function recorder(delta = "a") {
  const histories = [];
  const generate = ({ messages }) => {
    histories.push(messages);
    return streamOf({ type: "text-start", id: "t" }, { type: "text-delta", id: "t", delta }, { type: "text-end", id: "t" }, { type: "finish" });
  };
  return { histories, generate };
}

/** Stores messages in the chat "c" by SQL, from a position on. */
export function insertMessages(db, messages, position = 1) {
  return db.query(`INSERT INTO ai.messages (chat_id, id, position, message) VALUES ${messages.map(() => "('c', ?, ?, ?)")}`,
    messages.flatMap((message, i) => [message.id, position + i, JSON.stringify(message)]));
}

/** Approves or denies the last tool call that a device shows. */
export function decide({ chat }, approved) {
  return chat.addToolApprovalResponse({ id: toolParts(chat.messages).at(-1).approval.id, approved });
}

/** Returns settings with the tool "pay", which needs approval, and its runs. Each lasts until its `finish` is called. */
export function payments() {
  const runs = [];
  const execute = (_, { toolCallId }) => new Promise((resolve) => runs.push({ toolCallId, finish: () => resolve("paid") }));
  return { runs, settings: { tools: { pay: { inputSchema: jsonSchema({ type: "object" }), needsApproval: true, execute } } } };
}

/** Returns a mock model, and a function that waits for its next call. The test supplies each call's output. */
export function scriptedModel() {
  const calls = [];
  const model = new MockLanguageModelV3({
    async doStream({ prompt, abortSignal }) {
      let controller;
      let inText = false;
      const stream = new ReadableStream({ start: (c) => void (controller = c) });
      abortSignal.addEventListener("abort", () => controller.error(abortSignal.reason));
      const emit = (...parts) => parts.forEach((part) => controller.enqueue(part));
      const say = (delta) => {
        if (!inText) emit({ type: "text-start", id: "t" });
        inText = true;
        emit({ type: "text-delta", id: "t", delta });
      };
      const finish = (text, unified = "stop") => {
        if (text) say(text);
        if (inText) emit({ type: "text-end", id: "t" });
        emit({ type: "finish", finishReason: { unified }, usage: { inputTokens: {}, outputTokens: {} } });
        controller.close();
      };
      const callTool = (toolName, toolCallId) => {
        emit({ type: "tool-call", toolName, toolCallId, input: '{"city":"Oslo"}' });
        finish("", "tool-calls");
      };
      calls.push({ prompt, abortSignal, emit, say, finish, callTool, seen: texts(prompt.map((m) => ({ parts: m.content }))) });
      return { stream };
    },
  });
  return { model, calls, nextCall: () => until(() => calls.shift(), "a call of the model") };
}

let users = 0;

/** Returns a new user's route and devices. `settings` go to streamText, and `options` to streamAnswer. */
export function app(t, server, { settings, generate, options, routeClient, streamOptions, user = `user${++users}` } = {}) {
  const { model, calls, nextCall } = scriptedModel();
  // A client gives up if maxBackoffMs is below the Retry-After of a starting server.
  const client = (more) => createClient({ url: server.url, auth: { token: tokenOf(user) }, maxBackoffMs: 1000, ...more });
  const db = client(routeClient);
  const errors = [];
  const answers = [];
  t.after(async () => { // ends the answer that a failed test has left running
    if (answers.length > 0 && server.process.exitCode === null) {
      if (options?.group) await server.sql(`DELETE FROM ai."${options.group}".group_messages`);
      else await db.query("DELETE FROM ai.messages");
      await Promise.all(answers);
    }
  });
  generate ??= async ({ messages, abortSignal }) => streamText({
    model, abortSignal, onError() {}, ...settings,
    messages: await convertToModelMessages(messages, { ignoreIncompleteToolCalls: true }),
  }).toUIMessageStream({ sendSources: true, onError: (e) => e.message, ...streamOptions?.(messages),
    messageMetadata: ({ part }) => part.type === "start" ? { model: "mock" } : undefined });
  let kills = 0;
  const post = async (body) => {
    const born = kills;
    const routeDb = client({ fetch: (...args) => born === kills ? fetch(...args) : new Response("", { status: 400 }), ...routeClient });
    const { response, done } = await streamAnswer(routeDb, body, generate, { onError: (e) => errors.push(e), ...options });
    answers.push(done);
    return response;
  };
  const device = ({ watch, url = server.url, transport: more, client: clientOptions, ...init } = {}) => {
    const db = client({ url, ...clientOptions });
    const shared = options?.group && { group: options.group, table: options.table };
    const transport = new KalamChatTransport(db, { fetch: (_, { body }) => post(JSON.parse(body)), ...shared, ...more });
    const chat = new Chat({ id: "c", transport, ...init });
    const d = {
      db, transport, chat,
      shows: (...want) => until(() => JSON.stringify(texts(chat.messages)) === JSON.stringify(want), `the texts ${want}`),
      stored: async () => texts(await transport.loadMessages("c")),
      /** Sends or regenerates, lets the model answer, and returns the texts that the model was given. */
      async turn(request, answer) {
        const sent = typeof request === "string" ? chat.sendMessage({ text: request }) : request;
        const call = await nextCall();
        call.finish(answer);
        await sent;
        return call.seen;
      },
    };
    const unwatch = watch && transport.watch("c", (update) => (chat.messages = update(chat.messages)),
      { onStatus: (status, errorText) => Object.assign(d, { status, errorText }) });
    d.close = () => {
      if (unwatch) unwatch();
      db.close();
    };
    t.after(d.close);
    return d;
  };
  const finished = () => Promise.all(answers);
  /** Cuts the running answers off from the database, which then sees the same as if their process had died. */
  const killRoute = () => {
    kills++;
    return finished();
  };
  return { user, db, calls, nextCall, errors, post, device, finished, killRoute };
}
