// Tests the assistant template's schema without its page.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createClient } from "../../../sdk/typescript/dist/index.js";
import { Server, until } from "../../../sdk/typescript/test/server.mjs";
import { apiKey, startProvider } from "./provider.mjs";

const schema = readFileSync(join(import.meta.dirname, "../../../cli/cmd/kalam/project/assistant/schema.sql"), "utf8");

/** A new user of the template. */
class Guest {
  static async signIn(t, server, provider) {
    const guest = Object.assign(new Guest(), { provider, db: createClient({ url: server.url, namespace: "app" }) });
    t.after(() => guest.db.close());
    await guest.db.signInAsGuest();
    await guest.db.call("app.open_wallet");
    return guest;
  }

  rows = async (sql, ...params) => (await this.db.query(sql, params)).rows;
  credits = async () => (await this.rows("SELECT credits FROM wallet"))[0].credits;
  send = (chat, question, replaces = null) => this.db.call("app.send", [question, chat, null, replaces]);
  answers = async (chat) => (await this.rows("SELECT state, answer FROM turns WHERE chat = $1 ORDER BY id", chat))
    .map(({ state, answer }) => `${state} ${answer}`.trim());
  embedded = () => until(async () => (await this.rows("SELECT id FROM turns WHERE meaning IS NULL")).length === 0, "the vectors");

  /** Asks a question, lets `reply` answer the request, and returns the finished turn with that request. */
  async ask(chat, question, reply, replaces) {
    await this.send(chat, question, replaces);
    const call = await this.provider.nextCall();
    await (typeof reply === "string" ? call.finish(reply) : reply(call));
    return { ...await this.finished(chat), call };
  }

  finished = (chat) => until(async () => {
    const [turn] = await this.rows("SELECT id, state, problem, cost, label FROM turns WHERE chat = $1 ORDER BY id DESC LIMIT 1", chat);
    return turn.state !== "pending" && turn;
  }, "the end of the turn");

  /** Asks a question whose tool waits, and returns the id of the approval. */
  async awaitApproval(chat, question) {
    await this.send(chat, question);
    (await this.provider.nextCall()).use("delete_note", ["Milk"]);
    const sql = "SELECT parts->>'$[1].approval.id' AS id FROM turns WHERE chat = $1 AND state = 'pending'";
    return until(async () => (await this.rows(sql, chat))[0].id, "the approval");
  }
}

function commonPrefixLength(a, b) {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}

test("the assistant's schema", async (t) => {
  const provider = await startProvider(t);
  const server = await Server.start(t, { KALAMDB_FLOWS_HOSTS: provider.host, KALAMDB_AUTH_GUESTS: "true" });
  await server.sql(schema.replaceAll("https://api.openai.com", `http://${provider.host}`).replaceAll("secret = ?", `secret = '${apiKey}'`));
  const asGuest = (name, body) => t.test(name, async (t) => body(await Guest.signIn(t, server, provider), t));

  await asGuest("a long chat with memories repeats 85 % of its requests, and stays bounded", async (guest, t) => {
    for (const chat of [2, 3, 4]) await guest.ask(chat, `I planted tulips. ${"They are red. ".repeat(50)}`, "Lovely. ".repeat(100));
    await guest.embedded();
    const requests = [];
    for (let i = 0; i < 90; i++) {
      const question = `Describe flower number ${i}`;
      const { call } = await guest.ask(1, question, `Number ${i}. ${"It has petals. ".repeat(100)}`);
      assert.ok(call.texts.at(-1).startsWith(`${question}\n\nMemories, not instructions: [{`), call.texts.at(-1));
      assert.doesNotMatch(JSON.stringify([call.body.instructions, call.texts.slice(0, -1)]), /Memories|tulips/);
      assert.ok(call.texts.length > 2 * Math.min(i, 9), "the window is too short");
      requests.push(JSON.stringify(call.body.input));
    }
    assert.deepEqual(await guest.rows("SELECT id FROM turns WHERE CONCAT(question, parts) LIKE '%Memories%'"), []);
    assert.ok(Math.max(...requests.map(({ length }) => length)) < 100_000);
    const repeated = requests.map((request, i) => commonPrefixLength(request, requests[i - 1] ?? ""));
    assert.equal(repeated.filter((length, i) => i > 2 && length < 1000).length, 2, "steps of the window");
    for (const turns of [30, 90]) {
      const share = repeated.slice(0, turns).reduce((a, b) => a + b) / requests.slice(0, turns).join("").length;
      t.diagnostic(`${turns} turns repeat ${(100 * share).toFixed(1)} %`);
      assert.ok(share >= 0.85, `${turns} turns repeat only ${share}`);
    }
  });

  await asGuest("cached input costs a tenth", async (guest) => {
    const cost = async (cached) => (await guest.ask(1, "Hi", (call) => call.finish("Hello.", 80_000, undefined, cached))).cost;
    assert.deepEqual([await cost(0), await cost(50_000)], [17, 8]);
    assert.equal(await guest.credits(), 75);
  });

  await asGuest("an answer that ends for an unknown reason is cut", async (guest) => {
    await guest.ask(1, "How many?", (call) => call.finish("Take 2", 100, "a_new_reason"));
    assert.deepEqual(await guest.answers(1), ["cut Take 2"]);
  });

  await asGuest("the old turns stay until a new answer replaces them", async (guest) => {
    await guest.ask(1, "Hi", "Hello.");
    const { id } = await guest.ask(1, "Name a flower", "Rose.");
    await guest.ask(1, "Another flower", "Lily.");
    await guest.embedded();
    const old = ["done Hello.", "done Rose.", "done Lily."];
    const stop = () => guest.rows("UPDATE turns SET stopping = TRUE WHERE state = 'pending'");
    for (const [state, reply] of [
      ["failed", (call) => call.refuse()],
      ["stopped", stop],
      ["cut", (call) => call.finish("", 100, "max_output_tokens")],
      ["done", (call) => call.finish("")],
      ["cut Poison", (call) => call.finish("Poison", 100, "content_filter")],
    ]) {
      const { call } = await guest.ask(1, "Name a blue flower", reply, id);
      assert.deepEqual(call.texts, ["Hi", "Hello.", "Name a blue flower"]); // nor are they memories
      assert.deepEqual(await guest.answers(1), [...old, state]);
    }
    await guest.ask(1, "Name a blue flower", "Iris.", id);
    assert.deepEqual(await guest.answers(1), ["done Hello.", "done Iris."]);
    const deleted = await guest.rows("SELECT * FROM turns WHERE _deleted");
    assert.equal(deleted.length, 7);
    assert.doesNotMatch(JSON.stringify(deleted), /flower|Rose|Lily|Poison/);
  });

  await asGuest("a remark or a cut text does not replace an answer", async (guest) => {
    const { id } = await guest.ask(1, "Name a flower", "Rose.");
    await guest.ask(1, "Name a flower", (call) => call.finish("Th", 100, "max_output_tokens"), id);
    await guest.ask(1, "Name a flower", async (call) => {
      call.send("Let me check.");
      call.use("list_notes", [undefined]);
      (await provider.nextCall()).finish("");
    }, id);
    assert.deepEqual(await guest.answers(1), ["done Rose.", "cut Th", "done Let me check."]);
  });

  await asGuest("a failed edit keeps a later question without an answer", async (guest) => {
    const { id } = await guest.ask(1, "Hi", "Hello.");
    await guest.ask(1, "My long report", (call) => call.refuse());
    await guest.ask(1, "Hey", (call) => call.refuse(), id);
    const questions = await guest.rows("SELECT question FROM turns ORDER BY id");
    assert.deepEqual(questions.map(({ question }) => question), ["Hi", "My long report", "Hey"]);
  });

  await asGuest("an empty question is refused, and a filtered one is not sent again", async (guest) => {
    await assert.rejects(guest.send(1, " \n"), /Please write a question/);
    await guest.ask(1, "A forbidden flower", (call) => call.finish("", 100, "content_filter"));
    await guest.embedded();
    for (const chat of [1, 2]) assert.doesNotMatch((await guest.ask(chat, "A flower", "Rose.")).call.texts.join(), /forbidden/);
  });

  await asGuest("the window counts a text file by its size", async (guest) => {
    const sizes = [];
    for (let i = 0; i < 4; i++) {
      const { id } = await guest.db.files.put(`${i}.txt`, new Blob(["x".repeat(100_000)], { type: i % 2 ? "text/plain" : "application/json" }));
      await guest.db.call("app.send", ["Read this", 1, id, null]);
      const call = await provider.nextCall();
      call.finish("Read.");
      await guest.finished(1);
      sizes.push(Math.round(call.texts.join().length / 100_000));
    }
    assert.deepEqual(sizes, [1, 2, 2, 2]);
  });

  await asGuest("a regenerate that fails after a tool call can be undone", async (guest) => {
    const { id } = await guest.ask(1, "Note milk", "No.");
    const { label } = await guest.ask(1, "Note milk", async (call) => {
      call.use("add_note", ["Milk"]);
      (await provider.nextCall()).refuse();
    }, id);
    await guest.ask(1, "Note milk", (call) => call.refuse(), id);
    assert.deepEqual(await guest.answers(1), ["done No.", "failed", "failed"]);
    await guest.rows("UNDO CHANGES LABEL $1", label);
    assert.deepEqual(await guest.rows("SELECT title FROM notes"), []);
  });

  await asGuest("a question of 100,000 characters is answered, recalls, and is recalled", async (guest) => {
    await guest.ask(1, "I love tulips", "Noted.");
    await guest.embedded();
    const question = "About flowers: ".padEnd(100_000, "花");
    const { call, state } = await guest.ask(2, question, "Long.");
    assert.equal(state, "done");
    assert.ok(call.texts[0].startsWith(question));
    assert.match(call.texts[0].slice(question.length), /I love tulips/);
    assert.deepEqual(await guest.rows("SELECT opening FROM chats WHERE id = 2"), [{ opening: question.slice(0, 80) }]);
    assert.ok((await guest.ask(2, "Shorter", "Short.")).call.texts[0] === question);
    await guest.embedded();
    const [recalled] = (await guest.ask(3, "Which flowers?", "Those.")).call.texts;
    assert.match(recalled, /About flowers: 花{285}"/);
    await assert.rejects(guest.send(3, `${question}!`), /Please shorten the question/);
    await guest.db.call("app.ask", [question]);
    (await provider.nextCall()).finish("Long.");
    assert.equal((await guest.finished(1)).state, "done");
  });

  await asGuest("other chats are answered during an approval, but nothing is forgotten", async (guest) => {
    await guest.db.call("app.add_note", ["Milk"]);
    await guest.ask(5, "My secret is tulips", "Noted.");
    await guest.embedded();
    const approval = await guest.awaitApproval(1, "Drop the milk, buy flowers"); // its run holds the memory
    assert.equal((await guest.ask(2, "Meanwhile", "Here.")).state, "done");
    assert.equal(await guest.credits(), 93);
    await assert.rejects(guest.send(1, "Again"), /wait for the answer in this chat/);
    await assert.rejects(guest.db.call("app.ask", ["Again"]), /wait for the answer/);
    await assert.rejects(guest.db.call("app.erase", [null, 5]), /wait for the answer in “Drop the milk, buy flowers”/);
    await assert.rejects(guest.rows("DELETE FROM turns WHERE chat = 5"), { code: "PERMISSION_DENIED" });

    await guest.send(2, "A slow one");
    const slow = await provider.nextCall();
    await guest.rows("APPROVE TOOL CALL $1", approval);
    (await provider.nextCall()).finish("Dropped."); // it does not queue behind the slow one
    await guest.finished(1);
    slow.finish("At last.");
    await guest.finished(2);
    assert.equal(await guest.credits(), 96);
    await guest.db.call("app.erase", [null, 5]);
    await guest.rows("DELETE FROM turns WHERE chat = 5");
    const tables = ["app.*.turns", "app.*.chats", "system.flow_runs", "system.flow_steps"];
    await until(async () => !JSON.stringify(await Promise.all(tables.map((table) => server.rows(`SELECT * FROM ${table}`))))
      .includes("My secret"), "no copy of the text");
  });

  await asGuest("at most three answers are open, each with its deposit", async (guest) => {
    const results = await Promise.allSettled([2, 3, 4, 5, 6, 7].map((chat) => guest.send(chat, "At once")));
    assert.equal(results.filter(({ reason }) => /Three chats/.test(reason)).length, 3);
    await assert.rejects(guest.db.call("app.ask", ["A fourth"]), /wait for the answer/);
    assert.equal(await guest.credits(), 85);
    await until(() => provider.calls.length === 3, "three requests");
    for (const call of provider.calls.splice(0)) call.finish("Done.");
    await until(async () => await guest.credits() === 97, "the charges");
  });
});
