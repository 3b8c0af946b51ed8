// What a regenerate does to the old messages of an AI SDK chat, if it succeeds and if it fails.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { lastAssistantMessageIsCompleteWithApprovalResponses } from "ai";
import { app, chatServer, decide, example, insertMessages, payments, photo, question, request, streamOf, texts, toolParts } from "./ai.mjs";
import { end, tokenOf, until } from "./server.mjs";

const say = (delta) => [{ type: "text-start", id: "t" }, { type: "text-delta", id: "t", delta }];
const finish = { type: "finish" };
const failure = { type: "error", errorText: "overloaded" };
const mail = { type: "tool-input-available", toolCallId: "m", toolName: "mail", input: {} };
const oldAnswer = [{ type: "start", messageId: "old" }, ...say("old"), finish];
const answer = (id) => ({ ...question(id), role: "assistant" });
const regenerate = (messageId = "old") => ({ ...request(question("q")), trigger: "regenerate-message", messageId });

/** Returns an app whose `turn` posts a request, and answers it with chunks or with a function. It returns the status. */
function chunksApp(t, server, more) {
  let reply;
  const a = app(t, server, { ...more, generate({ messages }) {
    a.history = messages;
    return Array.isArray(reply) ? streamOf(...reply) : reply();
  } });
  const { table = "ai.messages", group = "" } = more?.options ?? {};
  a.rows = async () => (await a.db.query(`SELECT * FROM ${table} ORDER BY position`, [], { group })).rows;
  a.messages = async () => (await a.rows()).map((row) => JSON.parse(row.message));
  a.turn = async (body, chunks, waits = true) => {
    reply = chunks;
    const { status } = await a.post(body);
    if (waits) await a.finished();
    return status;
  };
  return a;
}

test("a regenerate in an AI SDK chat", async (t) => {
  const server = await chatServer(t);
  await server.sql(example("groups.sql"));

  /** Returns an app whose chat has the messages "q" and "old". */
  async function answered(t, more) {
    const a = chunksApp(t, server, more);
    await a.turn(request(question("q")), oldAnswer);
    return a;
  }

  /** Checks that a page and the model get the old answer, and that the next turn leaves no hidden row. */
  async function assertKept(a) {
    const tab = a.device({ watch: true });
    await tab.shows("q", "old");
    assert.deepEqual(await tab.stored(), ["q", "old"]);
    await a.turn(request(question("more")), [...say("next"), finish]);
    assert.deepEqual([texts(a.history), texts(await a.messages())], [["q", "old", "more"], ["q", "old", "more", "next"]]);
  }

  await t.test("hides the old answer, and deletes it on success", async (t) => {
    const a = app(t, server);
    const [tab, other] = [a.device({ watch: true }), a.device({ watch: true })];
    await tab.turn("q", "old");
    await other.shows("q", "old");
    const sent = tab.chat.regenerate();
    const call = await a.nextCall();
    call.say("new");
    for (const d of [tab, other]) await d.shows("q", "new");
    assert.deepEqual([call.seen, await other.stored()], [["q"], ["q"]]);
    call.finish();
    await Promise.all([sent, a.finished()]);
    const { rows } = await a.db.query("SELECT message FROM ai.messages ORDER BY position");
    assert.deepEqual(texts(rows.map((row) => JSON.parse(row.message))), ["q", "new"]);
  });

  await t.test("keeps the old answer after an error, and reports the error", async (t) => {
    const a = await answered(t);
    const tab = a.device({ watch: true });
    await tab.shows("q", "old");
    for (const chunks of [[failure], [...say("cut"), failure]]) await a.turn(regenerate(), chunks);
    await until(() => tab.errorText === "overloaded", "the error");
    const reloaded = a.device();
    reloaded.chat.messages = await reloaded.transport.loadMessages("c");
    await reloaded.chat.resumeStream();
    assert.deepEqual([texts(reloaded.chat.messages), reloaded.chat.error.message], [["q", "old"], "overloaded"]);
    await assertKept(a);
  });

  await t.test("keeps the old answer unless the provider says that the new one is finished", async (t) => {
    const a = app(t, server);
    const tab = a.device();
    for (const [send, text] of [[() => tab.chat.sendMessage({ text: "q" }), "old"], [() => tab.chat.regenerate(), "cut"]]) {
      const sent = send();
      (await a.nextCall()).finish(text, "other");
      await Promise.all([sent, a.finished()]);
      assert.deepEqual([await tab.stored(), tab.chat.status], [["q", "old"], text === "old" ? "ready" : "error"]);
    }
    assert.match(String(a.errors), /finish reason "other"/);
  });

  await t.test("is not needed to notice a stream that was cut in a text", async (t) => {
    for (const [finishReason, status] of [["other", "error"], ["error", "error"], ["interrupted", "error"],
      ["length", "done"], [undefined, "done"]]) {
      const a = chunksApp(t, server);
      await a.turn(request(question("q")), [...say("cut"), { ...finish, finishReason }]);
      assert.deepEqual([(await a.rows())[1].status, texts(await a.messages())], [status, ["q", "cut"]]);
    }
  });

  await t.test("keeps the old answer if the new one is filtered, cut by length or white space", async (t) => {
    const a = await answered(t);
    for (const [text, finishReason, error] of [["Th", "content-filter", /filter/], ["Th", "length", /limit/], ["\n\n", "stop", /null/]]) {
      await a.turn(regenerate(), [...say(text), { ...finish, finishReason }]);
      assert.match(String((await a.rows()).at(-1).error), error);
    }
    await assertKept(a);
  });

  await t.test("replaces an incomplete last answer with one that is cut by length", async (t) => {
    const cut = { ...finish, finishReason: "length" };
    for (const last of [cut, failure]) {
      const a = chunksApp(t, server);
      await a.turn(request(question("q")), [...oldAnswer.slice(0, -1), last]);
      await a.turn(regenerate(), [failure]);
      await a.turn(regenerate(), [{ type: "start", messageId: "new" }, ...say("new"), cut]);
      await a.turn(request(question("more")), [...say("next"), cut]);
      await a.turn(regenerate("new"), [...say("newer"), cut]);
      assert.deepEqual(await a.device().stored(), ["q", "new", "more", "next"]);
    }
  });

  const fragment = [{ type: "tool-input-start", id: "m", toolName: "pay" }, { type: "tool-input-delta", id: "m", delta: '{"city":"' }];

  await t.test("keeps the old answer after a stop in the input of a call", async (t) => {
    const a = app(t, server, payments());
    const tab = a.device({ watch: true });
    const stop = async (sent) => {
      (await a.nextCall()).emit(...fragment);
      await until(() => toolParts(tab.chat.messages)[0]?.input, "some input");
      await tab.transport.stop("c");
      await Promise.all([sent, a.finished()]);
    };
    await tab.turn("q", "old");
    await stop(tab.chat.regenerate());
    await tab.shows("q", "old");
    await stop(tab.chat.sendMessage({ text: "more" }));
    await until(() => /not run/.test(toolParts(tab.chat.messages)[0].errorText), "the result");
    assert.deepEqual(await tab.stored(), ["q", "old", "more", ""]);
  });

  await t.test("keeps the old answer if a message interrupts the input of a call", async (t) => {
    const a = app(t, server, payments());
    const tab = a.device({ watch: true });
    await tab.turn("q", "old");
    void tab.chat.regenerate();
    (await a.nextCall()).emit(...fragment);
    await until(() => toolParts(tab.chat.messages)[0]?.input, "some input");
    await a.post(request(question("more")));
    const call = await a.nextCall();
    call.finish("next");
    await a.finished();
    assert.deepEqual(call.seen, ["q", "old", "more"]);
  });

  await t.test("stays only if its unfinished call may have run", async (t) => {
    const start = { ...mail, type: "tool-input-start", input: undefined };
    const input = (inputTextDelta) => ({ type: "tool-input-delta", toolCallId: "m", inputTextDelta });
    const invalid = { ...mail, type: "tool-input-error", input: '{"a', errorText: "invalid" };
    const approval = { type: "tool-approval-request", toolCallId: "m", approvalId: "a" };
    // A dynamic tool's part keeps an invalid input as `input`, as all parts do in AI SDK 7.
    for (const chunks of [[start, input('{"a'), failure], [invalid, finish], [{ ...invalid, dynamic: true }, finish], [mail, approval, failure]]) {
      const a = await answered(t);
      await a.turn(regenerate(), chunks);
      await assertKept(a);
    }
    // The streams of the last two ignore the signal.
    for (const [chunks, isDead] of [[[start, input("{}"), failure]], [[start, input(""), failure]],
      [[{ ...start, providerExecuted: true }, input('{"a'), failure]], [[start, input('{"a')], false], [[start, input('{"a')], true]]) {
      const a = await answered(t);
      const ended = a.turn(regenerate(), chunks);
      await until(async () => (await a.rows()).at(-1).chunks.includes("inputTextDelta"), "the input");
      if (isDead) await a.killRoute();
      if (isDead !== undefined) await a.device().transport.stop("c");
      await ended;
      assert.match(toolParts(await a.device().transport.loadMessages("c"))[0].errorText, /may or may not/);
    }
  });

  await t.test("keeps the old answer after a throw", async (t) => {
    const a = await answered(t);
    await a.turn(regenerate(), () => assert.fail("no key"));
    assert.deepEqual(a.errors.map((e) => e.message), ["no key"]);
    await assertKept(a);
  });

  await t.test("keeps the old answer after a stop before any output, also if text follows", async (t) => {
    for (const late of [[], [...say("late"), finish]]) {
      const a = await answered(t);
      await a.turn(regenerate(), () => ReadableStream.from(async function* () {
        yield* [{ type: "start", messageId: "new" }, { type: "reasoning-start", id: "r" }, { type: "reasoning-delta", id: "r", delta: "hm" }];
        yield* say("");
        await until(async () => (await a.rows()).at(-1).chunks.includes("text-delta"), "the empty text");
        assert.equal(await a.device().transport.stop("c"), true);
        yield* late;
      }()));
      assert.doesNotMatch((await a.rows()).at(-1).chunks, /late/);
      await assertKept(a);
    }
  });

  await t.test("keeps the old answer after a stop, also if the writer is dead", async (t) => {
    for (const [isDead, messageId] of [[false, "new"], [true, "new"], [false, "old"]]) {
      const a = await answered(t);
      const tab = a.device({ watch: true });
      const ended = a.turn(regenerate(), [{ type: "start", messageId }, ...say("half")]);
      await tab.shows("q", "half");
      if (isDead) await a.killRoute();
      await tab.transport.stop("c");
      await Promise.all([ended, tab.shows("q", "old")]);
      await a.turn(request(...tab.chat.messages, question("more")), [finish]);
      assert.deepEqual(texts(a.history), ["q", "old", "more"]);
    }
  });

  await t.test("gives the model a stopped attempt if a page without watch goes on from it", async (t) => {
    for (const next of ["more", undefined]) {
      const a = app(t, server);
      const tab = a.device();
      await tab.turn("q", "old");
      const sent = tab.chat.regenerate();
      (await a.nextCall()).say("half");
      await tab.shows("q", "half");
      await tab.transport.stop("c");
      await sent;
      assert.deepEqual(await tab.turn(next ?? tab.chat.sendMessage(), "next"), next ? ["q", "half", next] : ["q", "half"]);
      assert.deepEqual(await tab.stored(), texts(tab.chat.messages));
    }
  });

  await t.test("keeps the old answer if the new one has only reasoning and data", async (t) => {
    for (const last of [finish, { type: "abort" }]) {
      const a = await answered(t);
      await a.turn(regenerate(), [{ type: "start", messageId: "new" }, { type: "reasoning-start", id: "r" },
        { type: "reasoning-delta", id: "r", delta: "hm" }, { type: "data-note", data: 1 }, last]);
      await a.turn(request(answer("new"), question("more")), [finish]);
      assert.deepEqual(texts(a.history), ["q", "old", "more"]);
    }
  });

  await t.test("replaces the old answer with one that is only data", async (t) => {
    const a = await answered(t);
    await a.turn(regenerate(), [{ type: "data-chart", data: 1 }, finish]);
    assert.deepEqual((await a.messages()).at(-1).parts, [{ type: "data-chart", data: 1 }]);
  });

  await t.test("keeps the old answer after kill -9 of the writer", async (t) => {
    for (const watch of [true, false]) {
      const a = await answered(t);
      const route = spawn(process.execPath, ["--input-type=module", "-e", `
        import { createClient } from "@kalamdb/client";
        import { streamAnswer } from "@kalamdb/client/ai";
        const db = createClient(${JSON.stringify({ url: server.url, auth: { token: tokenOf(a.user) } })});
        await streamAnswer(db, ${JSON.stringify(regenerate())},
          () => new ReadableStream({ start: (c) => ${JSON.stringify(say("cut"))}.forEach((chunk) => c.enqueue(chunk)) }), { timeoutMs: 1000 });`,
      ], { cwd: import.meta.dirname, stdio: "inherit" });
      t.after(() => end(route));
      await until(async () => (await a.rows()).at(-1).chunks.includes("cut"), "some output");
      await end(route, "SIGKILL");
      const tab = a.device({ watch });
      await until(async () => texts(watch ? tab.chat.messages : await tab.transport.loadMessages("c")).at(-1) === "old", "the old answer");
      await a.turn(request(question("more")), [finish]);
      assert.deepEqual(texts(a.history), ["q", "old", "more"]);
    }
  });

  await t.test("does not forget a failed attempt that has called a tool", async (t) => {
    for (const isStopped of [false, true]) {
      // The writer must not notice the stop before it has read the call.
      let hasRead = true;
      const a = await answered(t, { routeClient: { async fetch(url, init) {
        if (init.body?.includes("SELECT id, status FROM")) await until(() => hasRead, "a call that is read");
        return fetch(url, init);
      } } });
      hasRead = false;
      await a.turn(regenerate(), () => new ReadableStream({ async pull(controller) {
        if (isStopped && await a.device().transport.stop("c")) return controller.enqueue(mail);
        hasRead = true;
        for (const chunk of isStopped ? [failure] : [mail, failure]) controller.enqueue(chunk);
      } }, { highWaterMark: 0 }));
      assert.deepEqual(texts(await a.messages()), ["q", ""]);
      await a.turn(request(question("more")), [finish]);
      assert.match(toolParts(a.history)[0].errorText, /may or may not have taken effect/);
    }
  });

  await t.test("keeps the later messages and their files until it succeeds", async (t) => {
    const a = await answered(t);
    const fileCount = async () => (await a.db.query("SELECT name FROM ai.user_files")).rowCount;
    await a.turn({ ...request({ id: "p", role: "user", parts: [photo("beach")] }), fileReferences: true }, [...say("nïce 🏖"), finish]);
    const before = (await a.rows()).map((row) => row.message);
    await a.turn(regenerate(), [failure]);
    await a.turn(request(question("more")), [finish]);
    assert.deepEqual((await a.rows()).slice(0, 4).map((row) => row.message), before);
    assert.deepEqual([a.history[2].parts, await fileCount()], [[photo("beach")], 1]);
    await a.turn(regenerate(), [...say("new"), finish]);
    assert.deepEqual([texts(await a.messages()), await fileCount()], [["q", "new"], 0]);
  });

  await t.test("has an open page delete the files of the old messages", async (t) => {
    const a = await answered(t);
    await a.turn({ ...request({ id: "p", role: "user", parts: [photo("beach")] }), fileReferences: true }, [...say("nice"), finish]);
    const tab = a.device({ watch: true });
    await tab.shows("q", "old", "", "nice");
    void a.turn(regenerate(), say("new"));
    await tab.shows("q", "new");
    await a.killRoute();
    await a.db.query(`DELETE FROM ai.messages WHERE message LIKE '{"replacedBy"%'`);
    await until(async () => (await a.db.query("SELECT name FROM ai.user_files")).rowCount === 0, "no file");
  });

  await t.test("does not follow from a repeated request, unless the answer has failed without a call", async (t) => {
    const q = { ...question("q"), parts: [...question("q").parts, photo("beach")] };
    const first = { ...request(q), fileReferences: true };
    for (const [chunks, statuses] of [[oldAnswer, [409, 200]], [say("running"), [409, 409]], [[mail, finish], [409, 409]],
      [[mail, failure], [409, 409]], [[...say("cut"), failure], [200, 200]]]) {
      for (const [i, messageId] of [undefined, "q"].entries()) {
        const a = chunksApp(t, server);
        const ended = a.turn(first, chunks);
        await (chunks.at(-1).delta ? until(() => a.history, "a running answer") : ended);
        assert.equal(await a.turn({ ...first, messageId }, [finish], false), statuses[i], JSON.stringify([chunks, messageId]));
        assert.equal(await a.turn({ ...first, messageId: "q", messages: [question("q")] }, [finish]), 200);
      }
    }
  });

  await t.test("can be tried again on a page that still shows the failed attempt", async (t) => {
    const a = await answered(t);
    await a.turn(request(question("more")), [...say("next"), finish]);
    assert.equal(await a.turn(regenerate("unknown"), [finish]), 409);
    await a.turn(regenerate(), [{ type: "start", messageId: "cut" }, ...say("cut"), failure]);
    assert.equal(await a.turn(regenerate("cut"), [...say("new"), finish]), 200);
    assert.deepEqual(texts(await a.messages()), ["q", "new"]);
  });

  await t.test("leaves no hidden row in the count for maxMessages", async (t) => {
    const a = chunksApp(t, server, { options: { maxMessages: 4 } });
    await insertMessages(a.db, [question("q"), answer("old"), ...[1, 2, 3, 4].flatMap((i) => [question(`q${i}`), answer(`a${i}`)])]);
    void a.turn(regenerate(), [{ type: "start", messageId: "new" }, mail]);
    await until(async () => (await a.rows()).at(-1).chunks.includes("mail"), "the call");
    await a.killRoute();
    await a.turn(request(answer("new"), question("more")), [finish]);
    assert.deepEqual([a.history.map((m) => m.id), (await a.rows()).length], [["q", "new", "more"], 4]);
  });

  await t.test("does not let an approval of the old answer run its tool again", async (t) => {
    for (const approvedBefore of [true, false]) {
      const { runs, settings } = payments();
      const a = app(t, server, { settings });
      const tab = a.device({ watch: true, sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithApprovalResponses });
      const sent = tab.chat.sendMessage(question("q"));
      (await a.nextCall()).callTool("pay", "p");
      await sent;
      const approval = structuredClone(await tab.transport.loadMessages("c"));
      Object.assign(toolParts(approval)[0], { state: "approval-responded" }).approval.approved = true;
      if (approvedBefore) {
        await decide(tab, true);
        await until(() => runs.length === 1, "a run");
      }
      await a.post(regenerate(approval[1].id));
      (await a.nextCall()).emit({ type: "error", error: new Error("overloaded") });
      await a.finished();
      assert.equal((await a.post(request(...approval))).status, 409);
      assert.match(toolParts(await tab.transport.loadMessages("c"))[0].errorText, approvedBefore ? /interrupted/ : /not run/);
      assert.equal(runs.length, approvedBefore ? 1 : 0);
    }
  });

  await t.test("needs the right to delete the old answer in a group, and keeps its author", async (t) => {
    await server.sql("CREATE GROUP 'room'");
    const members = [];
    for (const [user, role] of Object.entries({ alice: "writer", bob: "writer", adam: "admin" })) {
      await server.sql(`ALTER GROUP 'room' ADD MEMBER '${user}' ROLE ${role}`);
      members.push(chunksApp(t, server, { user, options: { group: "room", table: "ai.group_messages" } }));
    }
    const [alice, bob, adam] = members;
    await alice.turn(request(question("q")), oldAnswer);
    assert.equal(await bob.turn(regenerate(), [failure]), 403);
    assert.equal(await adam.turn(regenerate(), [...say("cut"), failure]), 200);
    assert.equal(await bob.turn(regenerate(), [failure]), 403);
    await bob.turn(request(question("more")), [...say("next"), finish]);
    assert.deepEqual([texts(bob.history), bob.history[1].metadata.author], [["q", "old", "more"], "alice"]);
    assert.deepEqual(await alice.device().stored(), ["q", "old", "more", "next"]);
    await adam.turn(request(question("last")), [finish]);
    assert.deepEqual([texts(await adam.messages()), (await adam.rows())[1].author], [["q", "old", "more", "next", "last", ""], "alice"]);
  });

  await t.test("stores the old answer in the same columns, as an empty answer for release 0.5", async (t) => {
    const a = await answered(t);
    const [, before] = await a.rows();
    await a.turn(regenerate(), [failure]);
    const [, aside, attempt] = await a.rows();
    assert.deepEqual(Object.keys(aside), ["chat_id", "id", "position", "message", "status", "error", "base", "chunks", "timeout_ms"]);
    // That release parses each message, and skips those of the assistant that have no parts.
    assert.deepEqual(aside,
      { ...before, message: `{"replacedBy":${attempt.position},"id":"replaced","role":"assistant","parts":[],"message":${before.message}}` });
  });
});
