// What the model gets of an answer that has not finished.
import assert from "node:assert/strict";
import { test } from "node:test";
import { app, chatServer, plain, question, request, streamOf } from "./ai.mjs";
import { until } from "./server.mjs";

const item = (itemId, more) => ({ providerMetadata: { openai: { itemId, ...more } } });
const part = (kind, id, delta, metadata = item(id)) => [{ type: `${kind}-start`, id, ...metadata }, { type: `${kind}-delta`, id, delta }];
const step = { type: "start-step" };
const call = (toolCallId, more) => [{ type: "tool-input-available", toolCallId, toolName: "search", input: {}, ...more },
  { type: "tool-output-available", toolCallId, output: "found" }];
const outline = (messages) => plain(messages).filter((m) => m.role === "assistant").flatMap((m) => m.parts)
  .map((p) => p.type === "step-start" ? p : [p.text ?? p.type, p.providerMetadata ?? p.callProviderMetadata]);
const start = { type: "step-start" };

test("the model's history", async (t) => {
  const server = await chatServer(t);

  /** Returns an app whose first answer has these chunks and then ends, and a function that returns the next history. */
  async function after(t, chunks, ending) {
    const histories = [];
    const last = { stop: [], death: [], error: [{ type: "error", errorText: "failed" }], finish: [{ type: "finish" }] }[ending];
    const a = app(t, server, { generate: ({ messages }) => histories.push(messages) === 1
      ? streamOf(...chunks, { type: "message-metadata", messageMetadata: { written: true } }, ...last)
      : streamOf(step, ...part("text", "msg_9", "more"), { type: "finish" }) });
    await a.post(request(question("q")));
    await until(async () => (await a.db.query("SELECT 1 FROM ai.messages WHERE chunks LIKE '%written%'")).rowCount, "the chunks");
    const { transport } = a.device();
    if (ending === "stop") await transport.stop("c");
    await (ending === "death" ? a.killRoute() : a.finished());
    return { transport, async next(message) {
      assert.equal((await a.post(request(message))).status, 200);
      await a.finished();
      return histories.at(-1);
    } };
  }

  const finished = [step, ...part("reasoning", "rs_1", "look"), ...call("1", item("fc_1"))];
  const cut = [step, ...part("reasoning", "rs_2", "tell"), ...call("2", { providerExecuted: true }), ...call("3", item("fc_3")),
    ...part("text", "msg_2", "Once", item("msg_2", { phase: "final_answer" }))];
  const want = [start, ["look", { openai: { itemId: "rs_1" } }], ["tool-search", { openai: { itemId: "fc_1" } }],
    start, ["[The result of the call of search is no longer available.]", undefined], ["tool-search", { openai: {} }],
    ["Once", { openai: { phase: "final_answer" } }]];
  const more = [start, ["more", { openai: { itemId: "msg_9" } }]];

  for (const ending of ["stop", "error", "death"]) {
    await t.test(`has the text of an unfinished step without its item ids, after a ${ending}`, async (t) => {
      const { next } = await after(t, [...finished, ...cut], ending);
      assert.deepEqual(outline(await next(question("r"))), want);
      assert.deepEqual(outline(await next(question("s"))), [...want, ...more]);
    });
  }

  await t.test("stays so when the answer continues, and the page keeps the reasoning", async (t) => {
    const { next, transport } = await after(t, [...finished, ...cut], "stop");
    assert.deepEqual(outline(await next((await transport.loadMessages("c")).at(-1))), want);
    assert.deepEqual(outline(await next(question("r"))), [...want, ...more]);
    assert.ok((await transport.loadMessages("c"))[1].parts.some((p) => p.text === "tell"));
  });

  for (const ending of ["stop", "finish"]) {
    await t.test(`has no reasoning that led to nothing, after a ${ending}`, async (t) => {
      const { next } = await after(t, [step, ...part("reasoning", "rs_1", "hm")], ending);
      assert.deepEqual((await next(question("r"))).map((m) => m.id), ["q", "r"]);
    });
  }

  await t.test("keeps the signed reasoning before a stopped text", async (t) => {
    const signed = { providerMetadata: { anthropic: { signature: "s" } } };
    const { next } = await after(t,
      [step, ...part("reasoning", "1", "first", signed), ...part("text", "2", "Once", {}), ...part("reasoning", "3", "last", signed)], "stop");
    assert.deepEqual(outline(await next(question("r"))), [start, ["first", signed.providerMetadata], ["Once", undefined]]);
  });
});
