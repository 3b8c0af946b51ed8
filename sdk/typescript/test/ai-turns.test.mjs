// Approvals, ids, long chats and resuming in the AI SDK's transport.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createUIMessageStream, jsonSchema, lastAssistantMessageIsCompleteWithApprovalResponses, validateUIMessages } from "ai";
import { app, chatServer, decide, payments, plain, question, request, texts, toolParts } from "./ai.mjs";
import { until } from "./server.mjs";

const automatic = { sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithApprovalResponses };
const states = (messages) => toolParts(messages).map((part) => part.state);

/** Returns an app and a device whose last answer asks for an approval. */
async function awaitingApproval(t, server, { device = automatic, ...more } = {}) {
  const { runs, settings } = payments();
  const a = app(t, server, { settings, ...more });
  const tab = a.device(device);
  const sent = tab.chat.sendMessage({ text: "q" });
  (await a.nextCall()).callTool("pay", "p");
  await sent;
  return { a, tab, runs };
}

test("the turns of an AI SDK chat", async (t) => {
  const server = await chatServer(t);

  await t.test("refuses a second decision, during the tool and after it", async (t) => {
    const { a, tab, runs } = await awaitingApproval(t, server);
    const messages = await tab.transport.loadMessages("c");
    const refuse = async () => {
      for (const approved of [false, true]) {
        const stale = a.device({ ...automatic, messages: plain(messages) });
        await decide(stale, approved);
        assert.match((await until(() => stale.chat.error, "a refusal")).message, /changed on another device/);
      }
    };
    await decide(tab, true);
    await until(() => runs.length, "a run");
    await refuse();
    runs[0].finish();
    (await a.nextCall()).finish("done");
    await a.finished();
    await refuse();
    assert.deepEqual([runs.length, await tab.stored(), a.calls], [1, ["q", "done"], []]);
  });

  for (const approved of [true, false]) {
    await t.test(`does not ask again after a reload, if the call was ${approved ? "approved" : "denied"}`, async (t) => {
      const { a, tab } = await awaitingApproval(t, server);
      let output;
      const generate = () => new ReadableStream({ start: (controller) => void (output = controller) });
      const slow = app(t, server, { user: a.user, generate });
      await decide(slow.device({ ...automatic, messages: plain(tab.chat.messages) }), approved);
      (await until(() => output, "the next turn")).enqueue({ type: "data-progress", data: 1 });

      const watching = slow.device({ ...automatic, watch: true });
      const page = slow.device({ ...automatic, messages: await tab.transport.loadMessages("c"), onToolCall: assert.fail });
      const resumed = page.chat.resumeStream();
      await until(() => [page, watching].every(({ chat }) => chat.messages[1]?.parts.at(-1)?.data), "the replay");
      assert.deepEqual(states(watching.chat.messages), ["approval-responded"]);
      assert.deepEqual(states(page.chat.messages), [approved ? "input-streaming" : "output-denied"]);

      const result = approved ? "output-available" : "output-denied";
      output.enqueue({ type: `tool-${result}`, toolCallId: "p", output: "paid" });
      output.close();
      await resumed;
      const [shown] = toolParts(page.chat.messages);
      assert.deepEqual([shown.state, shown.input, page.chat.error], [result, { city: "Oslo" }, undefined]);
      assert.equal(toolParts(await page.transport.loadMessages("c"))[0].approval.approved, approved);
    });
  }

  await t.test("refuses an approval that was delayed for two turns", async (t) => {
    let delay, release;
    const routeClient = { async fetch(url, init) {
      if (delay && String(init.body).includes("INSERT")) await new Promise((done) => ([delay, release] = [false, done]));
      return fetch(url, init);
    } };
    const { a, tab, runs } = await awaitingApproval(t, server, { routeClient });
    const slow = a.device({ ...automatic, messages: await tab.transport.loadMessages("c") });
    delay = true;
    await decide(slow, true);
    await until(() => release, "a transaction");
    await decide(tab, true);
    (await until(() => runs[0], "a run")).finish();
    (await a.nextCall()).finish("one");
    await until(() => tab.chat.status === "ready", "an answer");
    await tab.turn(tab.chat.sendMessage(), "two"); // frees the position that the slow request wants
    release();
    await until(() => slow.chat.error || runs.length > 1, "a refusal");
    assert.deepEqual([runs.length, await tab.stored()], [1, ["q", "onetwo"]]);
  });

  await t.test("goes on after a stop during an approved tool, and tells the model", async (t) => {
    const { a, tab, runs } = await awaitingApproval(t, server);
    await decide(tab, true);
    await until(() => runs.length, "a run");
    await tab.transport.stop("c");
    await until(() => tab.chat.status === "ready", "a stop");
    const messages = await tab.transport.loadMessages("c");
    assert.deepEqual([states(messages), plain(tab.chat.messages)], [["output-error"], messages]);
    await validateUIMessages({ messages });
    const sent = tab.chat.sendMessage();
    const call = await a.nextCall();
    assert.match(call.prompt.at(-1).content[0].output.value, /may or may not/);
    call.finish("sorry");
    await sent;
    await tab.turn("more", "fine");
    assert.deepEqual([runs.length, await tab.stored()], [1, ["q", "sorry", "more", "fine"]]);
  });

  await t.test("tells the model of an approved tool that was stopped after a preliminary result", async (t) => {
    async function* execute() {
      yield "working";
      await new Promise(() => undefined);
    }
    const settings = { tools: { pay: { inputSchema: jsonSchema({ type: "object" }), needsApproval: true, execute } } };
    const { a, tab } = await awaitingApproval(t, server, { settings });
    await decide(tab, true);
    await until(() => toolParts(tab.chat.messages)[0].preliminary, "a preliminary result");
    await tab.transport.stop("c");
    await until(() => tab.chat.status === "ready", "a stop");
    const messages = await tab.transport.loadMessages("c");
    assert.deepEqual([states(messages), plain(tab.chat.messages)], [["output-error"], plain(messages)]);
    await validateUIMessages({ messages });
    const sent = tab.chat.sendMessage({ text: "more" });
    const call = await a.nextCall();
    assert.match(call.prompt.at(-2).content[0].output.value, /may or may not/);
    call.finish("sorry");
    await sent;
  });

  await t.test("refuses an approval from a tab that still shows a deleted chat", async (t) => {
    const { a, tab, runs } = await awaitingApproval(t, server);
    const messages = await tab.transport.loadMessages("c");
    await decide(tab, true);
    (await until(() => runs[0], "a run")).finish();
    (await a.nextCall()).finish("done");
    await a.finished();
    await a.db.query("DELETE FROM ai.messages");
    assert.equal((await a.post(request(...messages))).status, 409);
    const stale = a.device({ ...automatic, messages: plain(messages) });
    await decide(stale, true);
    await until(() => stale.chat.error || runs.length > 1, "a refusal");
    assert.deepEqual([runs.length, await tab.stored()], [1, []]);
  });

  await t.test("keeps calls apart that have the same id in different steps", async (t) => {
    const { a, tab, runs } = await awaitingApproval(t, server);
    const other = a.device({ ...automatic, watch: true });
    await decide(tab, true);
    (await until(() => runs[0], "a run")).finish();
    const call = await a.nextCall();
    await until(() => states(other.chat.messages)[0] === "output-available", "a result");
    call.callTool("pay", "p");
    await until(() => states(other.chat.messages).length === 2 && other.status === "done", "a second call");
    assert.deepEqual(states(other.chat.messages), ["output-available", "approval-requested"]);
    await decide(other, true);
    (await until(() => runs[1], "a second run")).finish();
    (await a.nextCall()).finish("done");
    await a.finished();
    assert.deepEqual(states(await tab.transport.loadMessages("c")), ["output-available", "output-available"]);
  });

  await t.test("does not run a tool whose approval comes with a new message", async (t) => {
    for (const approved of [true, false]) {
      const { tab, runs } = await awaitingApproval(t, server, { device: {} });
      await decide(tab, approved);
      await tab.turn("more", "fine");
      assert.deepEqual([runs, states(await tab.transport.loadMessages("c"))], [[], [approved ? "output-error" : "output-denied"]]);
    }
  });

  await t.test("goes on in a chat that release 0.3 left with an approval but no result", async (t) => {
    const { runs, settings } = payments();
    const a = app(t, server, { settings });
    const answer = { id: "a", role: "assistant", parts: [{ type: "step-start" },
      { type: "tool-pay", toolCallId: "p", state: "approval-responded", input: {}, approval: { id: "x", approved: true } }] };
    await a.db.query("INSERT INTO ai.messages (chat_id, id, position, status, message) VALUES " +
      "('c', '1', 1, 'done', ?), ('c', '2', 3, 'stopped', ?)", [JSON.stringify(question("q")), JSON.stringify(answer)]);
    assert.equal((await a.post(request(question("q"), answer))).status, 409);
    await a.device({ messages: [question("q"), answer] }).turn("more", "fine");
    assert.deepEqual([runs, await a.device().stored()], [[], ["q", "", "more", "fine"]]);
  });

  await t.test("stores a long chat, and edits its first message", async (t) => {
    const messages = Array.from({ length: 1200 }, (_, i) => ({ ...question(`m${i}`), role: i % 2 ? "assistant" : "user" }));
    const tab = app(t, server).device({ messages });
    assert.equal((await tab.turn("q", "a")).length, 1201);
    await tab.turn(tab.chat.sendMessage({ text: "edited", messageId: "m0" }), "fine");
    assert.deepEqual(await tab.stored(), ["edited", "fine"]);
  });

  await t.test("resumes an answer that ended after a server loaded the messages", async (t) => {
    const a = app(t, server, payments());
    const sent = a.device().chat.sendMessage({ text: "q" });
    const call = await a.nextCall();
    const { transport } = a.device();
    const during = await transport.loadMessages("c");
    call.say("one");
    call.callTool("pay", "p");
    await sent;
    const after = await transport.loadMessages("c");
    for (const messages of [during, after]) {
      const toolCalls = [];
      const page = a.device({ messages: plain(messages), onToolCall: (c) => void toolCalls.push(c) });
      await page.chat.resumeStream();
      assert.deepEqual([texts(page.chat.messages), toolCalls], [["q", "one"], []]);
      assert.deepEqual(toolParts(page.chat.messages).map((p) => [p.state, p.input, p.approval]),
        toolParts(after).map((p) => [p.state, p.input, p.approval]));
    }
    assert.equal(await transport.reconnectToStream({ chatId: "c" }), null);
  });

  await t.test("stores the id from generateMessageId, unless the chat already has it", async (t) => {
    const seen = [];
    const a = app(t, server, { streamOptions: (originalMessages) =>
      ({ originalMessages, generateMessageId: () => "answer-1", onFinish: (end) => void seen.push(end.responseMessage.id) }) });
    const tab = a.device();
    await tab.turn("q", "a");
    await tab.turn("more", "b");
    const ids = (await tab.transport.loadMessages("c")).map((m) => m.id);
    assert.deepEqual([ids[1], new Set(ids).size, tab.chat.messages.map((m) => m.id)], [seen[0], 4, ids]);
    assert.match(a.errors[0].message, /already has a message answer-1/);
  });

  await t.test("stores an id that comes after the route's response", async (t) => {
    let writer, end;
    const a = app(t, server, { generate: () => createUIMessageStream({ generateId: () => "late",
      execute: (stream) => new Promise((done) => ([writer, end] = [stream.writer, done])) }) });
    const tab = a.device();
    const sent = tab.chat.sendMessage({ text: "q" });
    await until(() => tab.db.status.connected, "a subscription");
    for (const chunk of [{ type: "start" }, { type: "text-start", id: "t" }, { type: "text-delta", id: "t", delta: "a" }]) {
      writer.write(chunk);
    }
    end();
    await sent;
    for (const messages of [tab.chat.messages, await tab.transport.loadMessages("c")]) {
      assert.deepEqual([texts(messages), messages[1].id], [["q", "a"], "late"]);
    }
  });
});
