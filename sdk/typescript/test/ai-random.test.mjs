// Random actions of two tabs in one chat, against a model. KALAM_AI_SEEDS and KALAM_AI_STEPS make it longer.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { lastAssistantMessageIsCompleteWithApprovalResponses } from "ai";
import { app, chatServer, decide, payments, photo } from "./ai.mjs";
import { random, until } from "./server.mjs";

const seeds = Number(process.env.KALAM_AI_SEEDS ?? 2);
const steps = Number(process.env.KALAM_AI_STEPS ?? 70);

/** Returns, for each message, its texts, the names of its files and the states of its tool calls. */
const outline = (messages) => messages.map((m) => m.parts.flatMap((part) => part.text ?? part.filename ?? part.state ?? []));

/** Removes the links from the URLs of files, because each tab has its own. */
const withoutLinks = (messages) => JSON.parse(JSON.stringify(messages).replace(/"http[^"#]*#/g, '"'));

async function run(t, server, seed) {
  const pick = random(seed);
  const { runs, settings } = payments();
  settings.tools.mail = { inputSchema: settings.tools.pay.inputSchema, execute: () => new Promise(() => undefined) };
  settings.tools.locate = { inputSchema: settings.tools.pay.inputSchema };
  let history;
  const a = app(t, server, { settings, streamOptions: (messages) => void (history = messages) });
  const approvals = [];
  const open = () => a.device({ watch: true, sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithApprovalResponses,
    transport: { fetch(_, { body }) {
      assert.ok(JSON.parse(body).messages.length <= 2, "a request has only what is new");
      if (JSON.parse(body).messages.at(-1).parts.some((part) => part.state === "approval-responded")) approvals.push(body);
      return a.post(JSON.parse(body));
    } } });
  const tabs = [open(), open()];
  const isBusy = (tab) => ["submitted", "streaming"].includes(tab.chat.status);

  // The model: the chat's outline, what its last answer is doing, and the calls that were approved.
  let want = [];
  let phase = "idle";
  const approved = [];
  let call, step;
  // The chat before a running regenerate, until that calls a tool.
  let before;
  const setCall = (state) => {
    want.at(-1).splice(-1, 1, state);
    before = undefined;
  };
  // The finished messages that the model has seen, as JSON.
  let seen = [];
  const answer = async () => {
    call = await a.nextCall();
    assert.deepEqual(outline(history.slice(0, want.length - 1)), want.slice(0, -1), String(log));
    assert.deepEqual(history.slice(0, seen.length).map((m) => JSON.stringify(m)), seen, "the history is append-only");
    seen = history.slice(0, want.length - 1).map((m) => JSON.stringify(m));
    for (const part of history.flatMap((m) => m.parts)) if (part.type === "file") assert.equal(part.url, photo(part.filename).url);
    call.say(`a${step}`);
    want.at(-1).push(`a${step}`);
    phase = "writing";
  };
  const interrupt = () => {
    if (["tool", "mailing", "waiting", "locating"].includes(phase)) setCall("output-error");
    phase = "idle";
  };
  const fail = () => {
    if (before && phase === "writing") want = before;
    interrupt();
  };
  const ask = (keep, added, send) => {
    interrupt();
    before = added.length === 0 ? want : undefined;
    seen = seen.slice(0, keep);
    want = [...want.slice(0, keep), ...added, []];
    void send();
    return answer();
  };
  const decideIn = async (deciding, decisions) => {
    await Promise.all(deciding.map((tab, i) => decide(tab, decisions[i])));
    await until(() => runs.length > approved.length || a.calls.length > 0, "the effect of a decision");
    if (deciding.length > 1) await until(() => deciding.some((tab) => tab.chat.error), "a refusal of the second decision");
    const ran = runs.length > approved.length;
    assert.ok(decisions.includes(ran));
    setCall(ran ? "approval-responded" : "output-denied");
    if (!ran) return answer();
    approved.push(call.toolCallId);
    phase = "tool";
  };
  const actions = {
    send: (tab) => ask(want.length, [[`q${step}`]], () => tab.chat.sendMessage({ text: `q${step}` })),
    sendPhoto: (tab) => ask(want.length, [[`f${step}`, `q${step}`]], () => tab.chat.sendMessage({ text: `q${step}`, files: [photo(`f${step}`)] })),
    async editBySql(_, at) {
      const text = want[at].pop();
      want[at].push(`s${step}`);
      seen = seen.slice(0, at);
      await a.db.query("UPDATE ai.messages SET message = REPLACE(message, ?, ?)", [`"text":"${text}"`, `"text":"s${step}"`]);
    },
    edit: (tab, at) => ask(at, [[`e${step}`]], () => tab.chat.sendMessage({ text: `e${step}`, messageId: tab.chat.messages[at].id })),
    regenerate: (tab, at) => ask(at + 1, [], () => tab.chat.regenerate({ messageId: tab.chat.messages[at + 1].id })),
    async regenerateInVain(tab, at) {
      interrupt();
      void tab.chat.regenerate({ messageId: tab.chat.messages[at + 1].id });
      call = await a.nextCall();
      if (pick(2) === 0) call.emit({ type: "error", error: new Error("refused") });
      else assert.equal(await tab.transport.stop("c"), true);
    },
    modelFails() {
      call.emit({ type: "error", error: new Error("overloaded") });
      fail();
    },
    finish() {
      call.finish();
      phase = "idle";
    },
    callTool() {
      call.callTool("pay", (call.toolCallId = `p${step}`));
      want.at(-1).push("approval-requested");
      phase = "waiting";
    },
    callServerTool() {
      call.callTool("mail", `m${step}`);
      want.at(-1).push("input-available");
      phase = "mailing";
    },
    callDeviceTool() {
      call.callTool("locate", (call.toolCallId = `l${step}`));
      want.at(-1).push("input-available");
      phase = "locating";
    },
    async sendResult(tab) {
      await tab.chat.addToolOutput({ tool: "locate", toolCallId: call.toolCallId, output: "north" });
      setCall("output-available");
      void tab.chat.sendMessage();
      await answer();
    },
    approve: (tab) => decideIn([tab], [true]),
    deny: (tab) => decideIn([tab], [false]),
    bothDecide: () => decideIn(tabs, [true, pick(2) === 0]),
    finishTool() {
      runs.at(-1).finish();
      setCall("output-available");
      return answer();
    },
    async repeatApproval() {
      if (approvals.length > 0) assert.equal((await a.post(JSON.parse(approvals.at(-1)))).status, 409);
    },
    async stop(tab) {
      assert.equal(await tab.transport.stop("c"), true);
      fail();
    },
    async routeDies() {
      await a.killRoute();
      await a.db.query("UPDATE ai.messages SET timeout_ms = 20 WHERE status = 'streaming'");
      fail();
    },
    async reload() {
      const i = pick(2);
      await tabs[i].chat.stop();
      tabs[i].close();
      tabs[i] = open();
    },
  };
  const always = ["send", "sendPhoto", "edit", "regenerate", "regenerate", "regenerateInVain", "reload", "repeatApproval"];
  const choices = {
    idle: [...always, "editBySql", "editBySql"],
    writing: [...always, "finish", "stop", ...Array(2).fill(["routeDies", "modelFails"]).flat(), ...Array(8).fill("callTool"),
      ...Array(3).fill(["callServerTool", "callDeviceTool"]).flat()],
    mailing: [...always, ...Array(3).fill(["stop", "routeDies"]).flat()],
    locating: [...always, ...Array(4).fill("sendResult")],
    waiting: [...always, "deny", "deny", ...Array(4).fill(["approve", "bothDecide"]).flat()],
    tool: [...always, "repeatApproval", ...Array(2).fill(["finishTool", "stop", "routeDies"]).flat()],
  };

  const log = [];
  const settle = async () => {
    const running = ["writing", "tool", "mailing"].includes(phase);
    const shown = () => tabs.map((tab) => outline(tab.chat.messages));
    const settled = (tab) => running || (!isBusy(tab) && tab.status !== "streaming");
    // A tab catches up with earlier messages only when its own answer has ended.
    const agrees = (tab) => isDeepStrictEqual(...[outline(tab.chat.messages), want].map((list) => list.slice(isBusy(tab) ? -1 : 0)));
    await until(async () => tabs.every(agrees) && tabs.every(settled) && !tabs.every(isBusy) &&
      (running || isDeepStrictEqual(outline(await tabs[0].transport.loadMessages("c")), want)), "the model's chat",
    ).catch((cause) => assert.fail(`${cause.message}: ${JSON.stringify({ log, want, shown: shown() })}`));
    assert.deepEqual(runs.map((r) => r.toolCallId), approved, String(log));
    for (const tab of tabs) tab.chat.clearError();
  };
  for (step = 0; step < steps; step++) {
    const name = step === 0 ? "send" : choices[phase][pick(choices[phase].length)];
    const preferred = pick(2);
    log.push(name);
    await actions[name](tabs[isBusy(tabs[preferred]) ? 1 - preferred : preferred], 2 * pick(want.length / 2 || 1));
    await settle();
  }
  await actions.send(tabs.find((tab) => !isBusy(tab)));
  actions.finish();
  await settle();
  await a.finished();
  const stored = await tabs[0].transport.loadMessages("c");
  await until(() => tabs.every((tab) => isDeepStrictEqual(withoutLinks(tab.chat.messages), withoutLinks(stored))), "tabs equal to the stored chat");
  const files = new Set(JSON.stringify(stored).match(/(?<=kalamdb-file:)\w+/g));
  assert.deepEqual(new Set((await a.db.query("SELECT name FROM ai.user_files")).rows.map((file) => file.name)), files);
  assert.equal((await a.db.query("SELECT id FROM ai.messages")).rowCount, want.length, "no row is left hidden");
  assert.deepEqual([a.calls, runs.length], [[], approved.length]);
}

test("two tabs of an AI SDK chat agree with a model", async (t) => {
  const server = await chatServer(t);
  for (let seed = 1; seed <= seeds; seed++) await t.test(`seed ${seed}`, (t) => run(t, server, seed));
});
