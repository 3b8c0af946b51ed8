// The results of tool calls that are open when a turn of an AI SDK chat ends.
import assert from "node:assert/strict";
import { test } from "node:test";
import { convertToModelMessages, validateUIMessages } from "ai";
import { app, chatServer, streamOf, texts, toolParts } from "./ai.mjs";
import { until } from "./server.mjs";

const call = (toolCallId, more) => ({ type: "tool-input-available", toolCallId, toolName: "mail", input: { to: "ida" }, ...more });
const outcomes = (messages) => toolParts(messages).map((part) => part.errorText?.match(/interrupted|not run/)[0] ?? part.state);
const contents = (messages) => toolParts(messages).map(({ state, input, output, errorText }) => ({ state, input, output, errorText }));
const finish = { type: "finish" };

/** Returns an app whose first answer has these chunks. `history` sends a request, and returns what the model got. */
function scripted(t, server, ...chunks) {
  const histories = [];
  const a = app(t, server, { generate: ({ messages }) =>
    histories.push(messages) === 1 ? streamOf({ type: "start-step" }, ...chunks) : streamOf(finish) });
  const history = async (tab, message) => {
    await tab.chat.sendMessage(message);
    assert.equal(tab.chat.error, undefined);
    await validateUIMessages({ messages: histories.at(-1) });
    return histories.at(-1);
  };
  return { ...a, history };
}

test("the open tool calls of an AI SDK chat", async (t) => {
  const server = await chatServer(t);
  const open = [call("running"), { type: "tool-input-start", toolCallId: "unfinished", toolName: "mail" },
    call("preliminary"), { type: "tool-output-available", toolCallId: "preliminary", output: "half", preliminary: true }];
  const endings = {
    "a stop": (a) => a.device().transport.stop("c"),
    "an error": () => undefined,
    async "a dead writer"(a) {
      await a.killRoute();
      await a.db.query("UPDATE ai.messages SET timeout_ms = 20");
    },
    "a new message": (a) => a.device().chat.sendMessage({ text: "other" }),
  };
  for (const [name, end] of Object.entries(endings)) {
    await t.test(`get a result after ${name}`, async (t) => {
      for (const watch of [false, true]) {
        const a = scripted(t, server, ...open, ...name === "an error" ? [{ type: "error", errorText: "overloaded" }] : []);
        const tab = a.device({ watch });
        const sent = tab.chat.sendMessage({ text: "q" });
        await until(() => toolParts(tab.chat.messages)[2]?.state.startsWith("output"), "the calls");
        await end(a);
        await sent;
        await until(() => String(outcomes(tab.chat.messages)) === "interrupted,interrupted,interrupted", "results on the screen");
        const shown = contents(tab.chat.messages);
        const history = await a.history(tab, { text: "Did it go out?" });
        assert.deepEqual(contents(history), shown);
        const results = (await convertToModelMessages(history)).find((m) => m.role === "tool");
        assert.equal(results.content.length, 3);
      }
    });
  }

  await t.test("wait for a device until the chat goes on", async (t) => {
    for (const next of [{ text: "more" }, undefined]) {
      const a = scripted(t, server, call("device"), call("asks"), { type: "tool-approval-request", toolCallId: "asks", approvalId: "x" }, finish);
      const tab = a.device({ watch: true });
      await tab.chat.sendMessage({ text: "q" });
      assert.deepEqual(outcomes(await tab.transport.loadMessages("c")), ["input-available", "approval-requested"]);
      assert.deepEqual(outcomes(await a.history(tab, next)), ["interrupted", "not run"]);
      await until(() => String(outcomes(tab.chat.messages)) === "interrupted,not run", "results on the screen");
    }
  });

  await t.test("are closed when the answer continues with only one of the decisions", async (t) => {
    const asks = (id) => [call(id), { type: "tool-approval-request", toolCallId: id, approvalId: id }];
    const a = scripted(t, server, ...asks("one"), ...asks("two"), call("device"), finish);
    const tab = a.device();
    await tab.chat.sendMessage({ text: "q" });
    await tab.chat.addToolApprovalResponse({ id: "one", approved: true });
    assert.deepEqual(outcomes(await a.history(tab)), ["approval-responded", "not run", "interrupted"]);
    assert.equal(outcomes(tab.chat.messages)[1], "not run");
    assert.deepEqual(outcomes(await tab.transport.loadMessages("c")), ["interrupted", "not run", "interrupted"]);
  });

  await t.test("keep a result that the device had before the stop, and send it with the next message", async (t) => {
    const a = scripted(t, server, call("device"));
    const tab = a.device({ watch: true,
      onToolCall: ({ toolCall }) => void tab.chat.addToolOutput({ tool: "mail", toolCallId: toolCall.toolCallId, output: "sent" }) });
    void tab.chat.sendMessage({ text: "q" });
    await until(() => outcomes(tab.chat.messages)[0] === "output-available", "a result");
    await tab.transport.stop("c");
    await until(() => tab.status === "stopped", "a stop");
    assert.equal(toolParts(await a.history(tab, { text: "more" }))[0].output, "sent");
  });

  await t.test("are not run by a page that resumes a stopped answer", async (t) => {
    const a = scripted(t, server, call("device"));
    const tab = a.device();
    void tab.chat.sendMessage({ text: "q" });
    await until(() => toolParts(tab.chat.messages)[0], "a call");
    await tab.transport.stop("c");
    const page = a.device({ messages: tab.chat.messages.slice(0, 1), onToolCall: assert.fail });
    await page.chat.resumeStream();
    assert.deepEqual([outcomes(page.chat.messages), page.chat.error], [["interrupted"], undefined]);
  });

  await t.test("become a note for the model if the provider ran them", async (t) => {
    const a = scripted(t, server, call("search", { providerExecuted: true }), { type: "error", errorText: "overloaded" });
    const tab = a.device();
    await tab.chat.sendMessage({ text: "q" });
    assert.deepEqual(texts(await a.history(tab, { text: "more" })),
      ["q", "[The call of mail was interrupted. It may or may not have taken effect.]", "more"]);
  });
});
