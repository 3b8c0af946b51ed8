// Chats of the AI SDK that the members of a group share.
import assert from "node:assert/strict";
import { test } from "node:test";
import { lastAssistantMessageIsCompleteWithApprovalResponses } from "ai";
import { app, chatServer, decide, example, payments, question, request, toolParts } from "./ai.mjs";
import { until } from "./server.mjs";

const authors = (messages) => messages.map((m) => m.metadata.author);
const aborted = (call) => until(() => call.abortSignal.aborted, "an aborted model call");

test("an AI SDK chat in a group", async (t) => {
  const server = await chatServer(t);
  await server.sql(example("groups.sql"));
  const [account] = await server.rows("CREATE USER 'chat' WITH API KEY ROLE service");
  let groups = 0;

  /** Returns a new group's members, each with a route that acts for them and a watching tab. */
  async function room(t, more = {}) {
    const group = `room${++groups}`;
    await server.sql(`CREATE GROUP '${group}'`);
    const join = (user) => app(t, server, { user, settings: more.settings, routeClient: { auth: { token: account.api_key } },
      options: { group, table: "ai.group_messages", as: user, ...more.options } });
    const members = { group, stranger: join("stranger") };
    for (const [user, role] of Object.entries({ alice: "writer", bob: "writer", rita: "reader", adam: "admin" })) {
      await server.sql(`ALTER GROUP '${group}' ADD MEMBER '${user}' ROLE ${role}`);
      const a = join(user);
      const tab = a.device({ watch: true, sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithApprovalResponses });
      members[user] = Object.assign(tab, { a });
    }
    return members;
  }

  await t.test("shows every member the messages with their authors", async (t) => {
    const { alice, bob, rita, stranger } = await room(t);
    await alice.turn(alice.chat.sendMessage({ text: "q", metadata: { author: "bob", mood: "good" } }), "a");
    await bob.shows("q", "a");
    assert.deepEqual(await bob.turn("more", "b"), ["q", "a", "more"]);
    await alice.shows("q", "a", "more", "b");
    await alice.turn("again", "c");
    await rita.shows("q", "a", "more", "b", "again", "c");
    for (const messages of [rita.chat.messages, await bob.transport.loadMessages("c")]) {
      assert.deepEqual([authors(messages), messages[0].metadata.mood], [["alice", "alice", "bob", "bob", "alice", "alice"], "good"]);
    }
    for (const a of [rita.a, stranger]) assert.equal((await a.post(request(question("x")))).status, 403);
    await assert.rejects(stranger.device().stored(), { code: "GROUP_NOT_FOUND" });
    assert.equal((await bob.a.post(request({ ...question("x"), metadata: "text" }))).status, 400);
    assert.equal((await rita.stored()).length, 6);
  });

  await t.test("lets only an admin remove another member's messages", async (t) => {
    const { alice, bob, adam } = await room(t);
    await alice.turn("q", "a");
    await bob.turn("more", "b");
    for (const d of [alice, adam]) await d.shows("q", "a", "more", "b");
    await alice.chat.sendMessage({ text: "edited", messageId: alice.chat.messages[0].id });
    assert.ok(alice.chat.error);
    await alice.shows("q", "a", "more", "b");
    await bob.shows("q", "a", "more", "b");
    await bob.turn(bob.chat.regenerate(), "c");
    await adam.shows("q", "a", "more", "c");
    await adam.turn(adam.chat.regenerate({ messageId: adam.chat.messages[1].id }), "d");
    await bob.shows("q", "d");
    assert.deepEqual(authors(bob.chat.messages), ["alice", "adam"]);
  });

  await t.test("lets only the member who asked and admins stop an answer", async (t) => {
    const { alice, bob, rita, adam } = await room(t);
    for (const stopping of [alice, adam]) {
      const sent = alice.chat.sendMessage({ text: "q" });
      const call = await alice.a.nextCall();
      for (const d of [bob, rita]) await assert.rejects(d.transport.stop("c"), { code: "PERMISSION_DENIED" });
      for (const d of [bob, adam]) assert.equal((await d.a.post(request(question("x")))).status, 409);
      assert.equal(await stopping.transport.stop("c"), true);
      await Promise.all([sent, aborted(call)]);
    }
  });

  await t.test("lets only the member who asked approve a tool", async (t) => {
    const { runs, settings } = payments();
    const { alice, bob, rita, adam } = await room(t, { settings });
    const sent = alice.chat.sendMessage({ text: "q" });
    (await alice.a.nextCall()).callTool("pay", "p");
    await sent;
    for (const d of [bob, rita, adam]) {
      const requested = () => until(() => toolParts(d.chat.messages)[0]?.state === "approval-requested", "a request for approval");
      await requested();
      await decide(d, true);
      assert.match((await until(() => d.chat.error, "a refusal")).message, /only the member who asked/);
      await requested();
    }
    assert.equal(runs.length, 0);
    await decide(alice, true);
    (await until(() => runs[0], "a run")).finish();
    (await alice.a.nextCall()).finish("paid");
    await bob.shows("q", "paid");
    assert.equal(runs.length, 1);
  });

  await t.test("goes on after the route of a member who has left died", async (t) => {
    const { group, alice, bob, rita, adam } = await room(t);
    void alice.chat.sendMessage({ text: "q" });
    (await alice.a.nextCall()).say("one");
    for (const d of [alice, bob]) await d.shows("q", "one");
    await alice.chat.stop();
    for (const d of [alice, adam]) d.close();
    await alice.a.killRoute();
    await server.sql(`UPDATE ai."${group}".group_messages SET timeout_ms = 20 WHERE status = 'streaming'`);
    await until(() => bob.status === "error" && rita.status === "error", "a failed answer");
    assert.equal((await bob.a.post(request(question("more")))).status, 200);
    const call = await bob.a.nextCall();
    call.say("two");
    await rita.shows("q", "one", "more", "two");
    assert.equal(await bob.transport.stop("c"), true);
    await aborted(call);
  });

  await t.test("reports a table without authors, and a route without the group", async (t) => {
    const { group, alice } = await room(t);
    await server.sql("CREATE USER TABLE ai.plain (chat_id TEXT, id TEXT, position INT, message TEXT, status TEXT, error TEXT, " +
      "base TEXT, chunks TEXT, timeout_ms INT, PRIMARY KEY (chat_id, id))");
    await assert.rejects(alice.a.device({ transport: { table: "ai.plain" } }).stored(), /needs the column author/);
    const tab = app(t, server, { user: "alice" }).device({ transport: { group, table: "ai.group_messages" } });
    await tab.chat.sendMessage({ text: "q" });
    assert.match(tab.chat.error.message, /pass the request's group/);
  });
});
