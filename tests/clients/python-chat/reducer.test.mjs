// Python must build the same message from random chunks as the AI SDK. KALAM_SEED selects others.
import assert from "node:assert/strict";
import { test } from "node:test";
import { random } from "../../../sdk/typescript/test/server.mjs";
import { ai, startCommands } from "./python.mjs";

const seed = Number(process.env.KALAM_SEED ?? 1);
const below = random(seed);
const oneOf = (...values) => values[below(values.length)];
const maybe = (members) => below(3) === 0 ? members : {};
const several = (max, make) => Array.from({ length: below(max + 1) }, make);
const plain = (value) => JSON.parse(JSON.stringify(value));
const text = () => several(3, () => oneOf("a", " ", "é", "😀", "\ud83d", "\n", '"', "\\", "\u0001", "]", "}", ",", "-")).join("");
const object = (depth) => Object.fromEntries(several(3, () => [oneOf("a", "b", "c d", "constructor"), value(depth - 1)]));
const value = (depth = 2) => depth > 0 && below(2) === 0
  ? oneOf(object, () => several(3, () => value(depth - 1)))(depth) : oneOf(null, true, false, 0, -12.5, 1e-7, 300, text(), text());
const metadata = () => maybe({ providerMetadata: { p: object(1) } });

async function read(message, chunks) {
  let failed = false;
  // Not every chunk causes a snapshot, but a start with an id does.
  const stream = ReadableStream.from(structuredClone(chunks).flatMap((chunk) => [chunk, { type: "start", messageId: message.id }]));
  for await (const snapshot of ai.readUIMessageStream({ message: structuredClone(message), stream, onError: () => (failed = true) })) {
    message = snapshot;
  }
  return { message: plain(message), failed };
}

/** Returns chunks that are mostly valid. Their ids repeat, and they end anywhere. */
function randomChunks() {
  const texts = new Set();
  const inputs = new Map(); // by call, the text that has not been sent
  const calls = [];
  const call = () => {
    const toolCallId = oneOf("1", "2", "3");
    calls.push(toolCallId);
    return { toolCallId, toolName: oneOf("pay", "look-up"), ...metadata(), ...maybe({ dynamic: oneOf(true, false) }),
      ...maybe({ title: text() }), ...maybe({ toolMetadata: object(1) }), ...maybe({ providerExecuted: oneOf(true, false) }) };
  };
  const result = (members) => (calls.length > 0 || below(30) === 0) &&
    { toolCallId: oneOf(...calls) ?? "none", ...metadata(), ...maybe({ toolMetadata: object(1) }), ...maybe({ providerExecuted: true }), ...members };
  const textChunk = () => {
    const [kind, id] = [oneOf("text", "reasoning"), oneOf("1", "2")];
    const event = texts.has(kind + id) || below(60) === 0 ? oneOf("delta", "delta", "end", "start") : "start";
    texts[event === "end" ? "delete" : "add"](kind + id);
    return { type: `${kind}-${event}`, id, ...(event === "delta" && { delta: text() }), ...metadata() };
  };
  const inputDelta = () => {
    const toolCallId = oneOf(...inputs.keys());
    return toolCallId && { type: "tool-input-delta", toolCallId, inputTextDelta: inputs.get(toolCallId).splice(0, below(12)).join("") };
  };
  return several(40, () => oneOf(
    textChunk, textChunk, textChunk, textChunk, inputDelta, inputDelta, inputDelta,
    () => {
      const chunk = { type: "tool-input-start", ...call(), ...maybe({ inputEncoding: oneOf("json", "text") }) };
      inputs.set(chunk.toolCallId, [...JSON.stringify(object(3))]);
      return chunk;
    },
    () => ({ type: "tool-input-available", ...call(), input: oneOf(value(), undefined) }),
    () => ({ type: "tool-input-error", ...call(), input: value(), errorText: text() }),
    () => result({ type: "tool-approval-request", approvalId: text(), ...maybe({ signature: "s", approvalDescriptor: value(), inputSchemaInput: value() }) }),
    () => result({ type: "tool-output-available", output: oneOf(value(), value(), undefined), ...maybe({ preliminary: oneOf(true, false) }) }),
    () => result({ type: oneOf("tool-output-error", "tool-output-denied"), errorText: text() }),
    () => ({ type: oneOf("data-a", "data-b"), data: value(), ...maybe({ id: oneOf("1", "") }), ...maybe({ transient: oneOf(true, false) }) }),
    () => ({ type: oneOf("file", "source-url", "source-document"), sourceId: "s", url: "u", mediaType: "m", title: text(), ...maybe({ filename: "f" }), ...metadata() }),
    () => ({ type: oneOf("start", "finish", "message-metadata"), messageMetadata: oneOf(object(3), object(3), null, undefined) }),
    () => ({ type: "start-step" }),
    () => (texts.clear(), { type: "finish-step" }),
  )()).filter(Boolean);
}

test(`random chunks give the AI SDK's message, with seed ${seed}`, async (t) => {
  const python = startCommands(t);
  for (let round = 0; round < 1000; round++) {
    let base = { id: "m", role: "assistant", parts: [] };
    const chunks = plain(randomChunks());
    // Half of the answers continue a message.
    if (round % 2 === 1) base = (await read(base, chunks.splice(0, below(10)))).message;
    assert.deepEqual(await python("reduce", base, chunks), await read(base, chunks), JSON.stringify({ base, chunks }));
  }
});

test("an input that is cut anywhere has the AI SDK's value", async (t) => {
  const python = startCommands(t);
  const base = { id: "m", role: "assistant", parts: [] };
  for (let round = 0; round < 60; round++) {
    const json = JSON.stringify(below(5) === 0 ? value(3) : object(3), null, oneOf(0, 1));
    const chunks = Array.from(json, (_, i) => [{ type: "tool-input-start", toolCallId: `${i}`, toolName: "t" },
      { type: "tool-input-delta", toolCallId: `${i}`, inputTextDelta: json.slice(0, i + 1) }]);
    for (const pair of chunks) assert.deepEqual(await python("reduce", base, pair), await read(base, pair));
  }
});
