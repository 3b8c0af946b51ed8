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

for (const limit of ["BODY_SIZE", "TRANSACTION_SIZE"]) {
  test(`an AI SDK chat goes on after an answer that is large for ${limit}`, async (t) => {
    const server = await chatServer(t, { [`KALAMDB_LIMITS_${limit}`]: limit === "BODY_SIZE" ? "1MiB" : "2MiB" });
    const large = [{ type: "start", messageId: "large" }, call("a"), result("a", 600_000), call("b"), result("b", 600_000), finish];
    const say = (delta) => [{ type: "text-start", id: "t" }, { type: "text-delta", id: "t", delta }, finish];
    const regenerate = { ...request(question("q")), trigger: "regenerate-message", messageId: "large" };
    for (const failures of [0, 2]) {
      const a = chunksApp(t, server);
      await a.turn(request(question("q")), ...large);
      assert.equal(await a.turn(request({ id: "large", role: "assistant", parts: [] })), 409);
      for (let i = 0; i < failures; i++) assert.equal(await a.turn(regenerate, { type: "error", errorText: "overloaded" }), 200);
      for (const text of ["more", "last"]) {
        assert.equal(await a.turn(request(question(text)), ...say("a")), 200);
        assert.deepEqual(outcomes(a.history), [600_000, 600_000]);
      }
      assert.equal((await a.db.query("SELECT id FROM ai.messages WHERE base IS NOT NULL")).rowCount, 2, "small answers are compacted");
      await a.turn(regenerate, finish);
      await a.turn(regenerate, ...say("new"));
      assert.deepEqual(await a.device().stored(), ["q", "new"]);
    }
  });
}
