// Answers of an AI SDK chat that come close to the server's limits, or exceed them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { app, chatServer, question, request, streamOf, texts, toolParts } from "./ai.mjs";

const call = (toolCallId, input = { to: "ida" }) => ({ type: "tool-input-available", toolCallId, toolName: "mail", input });
const result = (toolCallId, bytes) => ({ type: "tool-output-available", toolCallId, output: "x".repeat(bytes) });
const outcomes = (messages) => toolParts(messages).map((part) => part.output?.length ?? part.errorText.match(/interrupted|not run/)[0]);
const finish = { type: "finish" };

/** Returns an app whose `turn` posts a request, answers it with chunks, and returns the status. */
function chunksApp(t, server) {
  let reply;
  const a = app(t, server, { generate({ messages }) {
    a.history = messages;
    return streamOf(...reply);
  } });
  a.turn = async (body, ...chunks) => {
    reply = chunks;
    const { status } = await a.post(body);
    await a.finished();
    return status;
  };
  return a;
}

test("a tool call stays in an AI SDK chat if a chunk is too large to store", async (t) => {
  const a = chunksApp(t, await chatServer(t, { KALAMDB_LIMITS_BODY_SIZE: "1MiB" }));
  await a.turn(request(question("q")), { type: "start-step" }, call("a"), result("a", 5), call("b"), result("b", 1_200_000),
    call("c"), call("d", { text: "x".repeat(1_200_000) }), finish);
  assert.deepEqual(a.errors.map((e) => e.code), ["PAYLOAD_TOO_LARGE"]);
  await a.turn(request(question("more")), finish);
  assert.deepEqual(outcomes(a.history), [5, "interrupted", "interrupted", "interrupted"]);
  assert.deepEqual([toolParts(a.history)[2].input, texts(a.history)], [{ to: "ida" }, ["q", "", "more"]]);
});
