// The attachments of an AI SDK chat.
import assert from "node:assert/strict";
import { test } from "node:test";
import { app, chatServer, example, insertMessages, photo, question, recorder, request, streamOf } from "./ai.mjs";
import { until } from "./server.mjs";

const fileParts = (messages) => messages.flatMap((m) => m.parts).filter((part) => part.type === "file");
const notes = (messages) => messages.flatMap((m) => m.parts).flatMap((part) => part.text?.startsWith("[") ? part.text : []);
const withPhoto = (id, bytes) => ({ id, role: "user", parts: [photo(id, bytes)] });
const download = async (url) => `data:image/png;base64,${Buffer.from(await (await fetch(url)).arrayBuffer()).toString("base64")}`;

/** Returns an app that answers at once. `send` returns the history that the model got. */
function filesApp(t, server, more) {
  const { histories, generate } = recorder();
  const a = app(t, server, { generate, ...more });
  const send = async (tab, message) => {
    await tab.chat.sendMessage({ text: "q", ...message });
    await a.finished();
    assert.equal(tab.chat.error, undefined);
    return histories.at(-1);
  };
  const count = async (sql) => Number((await a.db.query(`SELECT COUNT(*) AS n FROM ${sql}`, [], { group: more?.options?.group ?? "" })).rows[0].n);
  return { ...a, histories, send, fileCount: () => count("ai.user_files"), inlineCount: () => count("ai.messages WHERE message LIKE '%base64%'") };
}

/** Returns a route client for which every file is old, and a function that makes the next sweep due. */
function later(t) {
  const now = Date.now;
  return { routeClient: { fetch(url, init) {
    // NOW() has whole seconds, so with 0 a file from this second would be too new.
    return fetch(url, typeof init.body === "string" ? { ...init, body: init.body.replace("INTERVAL 600", "INTERVAL -1") } : init);
  } }, passTime() {
    const offset = Date.now() - now() + 601_000;
    Date.now = () => now() + offset;
    t.after(() => (Date.now = now));
  } };
}

test("the files of an AI SDK chat", async (t) => {
  const server = await chatServer(t);
  await server.sql(example("groups.sql"));

  await t.test("are stored once, shown as links, and given to the model as bytes", async (t) => {
    const a = filesApp(t, server);
    const tab = a.device({ watch: true });
    const beach = photo("beach");
    assert.deepEqual(fileParts(await a.send(tab, { files: [beach] })), [beach]);
    await until(() => fileParts(tab.chat.messages)[0].url.startsWith(server.url), "a link");
    for (const messages of [tab.chat.messages, await a.device().transport.loadMessages("c")]) {
      assert.equal(await download(fileParts(messages)[0].url), beach.url);
    }
    assert.deepEqual(fileParts(await a.send(tab, { files: [beach] })), [beach, beach]);
    // An edit sends the link back.
    const edited = await a.send(tab, { messageId: tab.chat.messages[0].id, files: fileParts(tab.chat.messages).slice(0, 1) });
    assert.deepEqual([fileParts(edited), await a.fileCount(), await a.inlineCount(), a.errors], [[beach], 1, 0, []]);
    assert.doesNotMatch(JSON.stringify((await a.db.query("SELECT * FROM ai.messages")).rows), /token=/);
  });

  await t.test("get new links on a page that stays open", async (t) => {
    const a = filesApp(t, server);
    await a.send(a.device(), { files: [photo("beach")] });
    t.mock.timers.enable({ apis: ["setInterval"] });
    let lookups = 0;
    const tab = a.device({ watch: true, client: { pingIntervalMs: 1e6, fetch(url, init) {
      if (init.body?.includes("FILE_URL")) lookups++;
      return fetch(url, init);
    } } });
    await until(() => tab.status, "the chat");
    const now = Date.now;
    t.mock.method(Date, "now", () => now() + 13 * 3600_000);
    t.mock.timers.tick(30_000);
    await until(() => lookups === 2, "a new link");
  });

  await t.test("include those of an answer, from the next turn on", async (t) => {
    const { mediaType, url } = photo("drawn");
    const histories = [];
    const a = filesApp(t, server, { generate({ messages }) {
      return histories.push(messages) === 1 ? streamOf({ type: "file", mediaType, url }, { type: "finish" }) : streamOf({ type: "finish" });
    } });
    const tab = a.device();
    for (let i = 0; i < 2; i++) await a.send(tab);
    assert.deepEqual([fileParts(histories[1])[0].url, await a.fileCount(), await a.inlineCount()], [url, 1, 0]);
  });

  await t.test("become notes in steps", async (t) => {
    const a = filesApp(t, server, { options: { maxFileBytes: 40_000 } });
    const tab = a.device();
    const counts = [];
    for (let i = 0; i < 8; i++) counts.push(notes(await a.send(tab, { files: [photo(`p${i}`)] })).length);
    assert.deepEqual(counts, [0, 0, 0, 0, 3, 3, 3, 6]);
    const history = await a.send(tab, { files: [photo("huge", 50_000)] });
    assert.deepEqual([fileParts(history), notes(history).at(-1)],
      [[photo("p6"), photo("p7")], "[The file huge is left out, because the files of this chat are too large.]"]);
  });

  await t.test("become notes once they have failed an answer", async (t) => {
    const zip = { ...photo("zip"), mediaType: "application/zip" };
    zip.url = zip.url.replace("image/png", zip.mediaType);
    const note = (name) => `[The file ${name} is left out, because a request with it failed.]`;
    const { histories, generate } = recorder();
    let ending;
    const a = filesApp(t, server, { generate(call) {
      const answer = generate(call);
      return ending ? streamOf(ending) : answer;
    } });
    const fails = { type: "error", errorText: "refused" };
    /** Runs turns in a new chat. Returns the files and notes that the model got in each. */
    const run = async (id, file, ...turns) => {
      const { chat } = a.device({ id });
      histories.length = 0;
      for (const [i, turn] of turns.entries()) {
        ending = turn.ending;
        await (turn.again ? chat.regenerate() : chat.sendMessage({ text: "q", files: i === 0 ? [file] : [] }));
        await a.finished();
      }
      return histories.map((history) => String([...fileParts(history).map((part) => part.filename), ...notes(history)]));
    };
    assert.deepEqual(await run("refused", zip, { ending: fails }, {}, {}), ["zip", note("zip"), note("zip")]);
    assert.deepEqual(await run("retried", zip, { ending: fails }, { again: true }, { ending: fails }, {}), Array(4).fill("zip"));
    assert.deepEqual(await run("stopped", zip, { ending: { type: "abort" } }, {}, {}), Array(3).fill("zip"));
    assert.deepEqual(await run("outage", photo("p"), { ending: fails }, {}, {}), Array(3).fill("p"));
    assert.deepEqual(await run("blind", photo("p"), { ending: fails }, { ending: fails }, {}, {}), ["p", "p", note("p"), note("p")]);
    assert.equal(fileParts(await a.device().transport.loadMessages("refused")).length, 1);
  });

  await t.test("stay inline for a page of release 0.5", async (t) => {
    const a = filesApp(t, server);
    await a.post(request(withPhoto("beach")));
    await a.finished();
    assert.deepEqual([await a.fileCount(), await a.inlineCount()], [0, 1]);
  });

  await t.test("are not read for another user, nor from an address", async (t) => {
    const alice = filesApp(t, server);
    const hers = alice.device();
    await alice.send(hers, { files: [photo("secret")] });
    const [link] = fileParts(await hers.transport.loadMessages("c"));
    const fetched = [];
    const bob = filesApp(t, server, { routeClient: { fetch: (url, init) => (fetched.push(url), fetch(url, init)) } });
    const address = { type: "file", mediaType: "image/png", url: `${server.url}/v1/links/other` };
    const history = await bob.send(bob.device(), { files: [link, address] });
    assert.deepEqual([notes(history), fileParts(history)], [["[The file secret is no longer available.]"], [address]]);
    assert.deepEqual(fetched.filter((url) => !url.endsWith("/v1/api/sql")), []);
  });

  await t.test("are shared by a group's members, who delete only their own", async (t) => {
    await server.sql("CREATE GROUP 'room'");
    const { routeClient, passTime } = later(t);
    const members = [];
    for (const [user, role] of Object.entries({ alice: "writer", bob: "writer", adam: "admin" })) {
      await server.sql(`ALTER GROUP 'room' ADD MEMBER '${user}' ROLE ${role}`);
      members.push(filesApp(t, server, { user, routeClient, options: { group: "room", table: "ai.group_messages" } }));
    }
    const [alice, bob, adam] = members;
    const beach = photo("beach");
    const tab = bob.device({ watch: true });
    await alice.send(alice.device(), { files: [beach] });
    await tab.shows("q", "a");
    assert.equal(await download(fileParts(tab.chat.messages)[0].url), beach.url);
    assert.deepEqual(fileParts(await bob.send(tab, { files: [beach, photo("his")] })), [beach, beach, photo("his")]);
    const files = alice.db.files("ai", { group: "room" });
    await files.put(`chat-files/group_messages/${fileParts(tab.chat.messages)[0].url.split(":").at(-1)}`, "swapped");
    assert.deepEqual(notes(await bob.send(tab)), Array(2).fill("[The file beach is no longer available.]"));
    await server.sql("ALTER GROUP 'room' DROP MEMBER 'alice'");
    assert.equal((await alice.post(request(question("x")))).status, 403);

    tab.close();
    await server.sql('DELETE FROM ai."room".group_messages');
    passTime();
    for (const [a, left] of [[bob, 1], [adam, 0]]) {
      await a.send(a.device());
      assert.deepEqual([await a.fileCount(), a.errors], [left, []]);
    }
  });

  await t.test("are deleted with their messages, unless another chat has them", async (t) => {
    const { routeClient, passTime } = later(t);
    const a = filesApp(t, server, { routeClient });
    const tab = a.device();
    await a.send(tab, { files: [photo("edited"), photo("copied")] });
    await a.send(a.device({ id: "other" }), { files: [photo("copied")] });
    await a.send(tab, { messageId: tab.chat.messages[0].id, files: [photo("watched")] });
    assert.equal(await a.fileCount(), 2);

    const watching = a.device({ watch: true });
    await watching.shows("q", "a");
    await a.db.query("DELETE FROM ai.messages WHERE chat_id = 'c'");
    await until(async () => await a.fileCount() === 1, "a deleted file");

    await a.send(a.device({ id: "third" }), { files: [photo("kept")] });
    await a.db.files("ai").put("chat-files/notes.txt", "not ours");
    await a.db.query("DELETE FROM ai.messages WHERE chat_id = 'other'");
    passTime();
    await a.send(a.device({ id: "fourth" }));
    assert.deepEqual([await a.fileCount(), a.errors], [2, []]);
    assert.equal(await download(fileParts(await tab.transport.loadMessages("third"))[0].url), photo("kept").url);
  });

  await t.test("survive the deletion of another chat with the same file during their upload", async (t) => {
    let afterUpload;
    const transfers = [];
    const a = filesApp(t, server, { routeClient: { async fetch(url, init) {
      const response = await fetch(url, init);
      if (url.includes("/files")) {
        transfers.push(init.method);
        await afterUpload?.();
      }
      return response;
    } } });
    await a.send(a.device({ watch: true }), { files: [photo("shared")] });
    assert.deepEqual(transfers, ["PUT"]); // the model gets the bytes of the request
    await a.device({ watch: true }).shows("q", "a");
    afterUpload = async () => {
      afterUpload = undefined;
      await a.db.query("DELETE FROM ai.messages WHERE chat_id = 'c'");
      await until(async () => await a.fileCount() === 0, "a deleted file");
    };
    const history = await a.send(a.device({ id: "other" }), { files: [photo("shared")] });
    assert.deepEqual([fileParts(history), await a.fileCount(), await a.inlineCount(), a.errors], [[photo("shared")], 1, 0, []]);
  });

  await t.test("survive a deletion that runs together with their message's transaction", async (t) => {
    let rival;
    const a = filesApp(t, server, { routeClient: { async fetch(url, init) {
      const startRival = typeof init.body === "string" && init.body.includes("AS twice") ? rival : undefined;
      if (startRival) rival = undefined;
      return (await Promise.all([startRival?.(), fetch(url, init)]))[1];
    } } });
    for (let i = 0; i < 20; i++) {
      rival = () => a.db.query("DELETE FROM ai.user_files WHERE NOT EXISTS (SELECT 1 FROM ai.messages m WHERE LOCATE(user_files.name, m.message) > 0)");
      assert.deepEqual(notes(await a.send(a.device({ id: `c${i}` }), { files: [photo(`p${i}`)] })), []);
    }
    assert.equal(await a.fileCount(), 20);
  });

  await t.test("leave a chat that has outgrown a result, which then goes on", async (t) => {
    const server = await chatServer(t, { KALAMDB_LIMITS_RESULT_SIZE: "6MiB" });
    const a = filesApp(t, server, { options: { maxFileBytes: 1_000_000 } });
    for (let i = 0; i < 14; i++) await insertMessages(a.db, [withPhoto(`p${i}`, 400_000), { ...question(`a${i}`), role: "assistant" }], 2 * i + 1);
    await assert.rejects(a.db.query("SELECT * FROM ai.messages"), { code: "RESULT_TOO_LARGE" });
    const tab = a.device({ messages: await a.device().transport.loadMessages("c") });
    const first = await a.send(tab);
    assert.deepEqual([fileParts(first), await a.fileCount(), await a.inlineCount(), a.errors],
      [[photo("p12", 400_000), photo("p13", 400_000)], 14, 0, []]);
    assert.equal(JSON.stringify((await a.send(tab)).slice(0, first.length)), JSON.stringify(first));
  });

  await t.test("are kept for an undo in a table with a history", async (t) => {
    const server = await chatServer(t);
    await server.sql(example("groups.sql"));
    for (const sql of ["ALTER TABLE ai.messages SET (HISTORY = '1d')", "ALTER TABLE ai.group_messages SET (HISTORY = '1d')",
      "CREATE GROUP 'room'", "ALTER GROUP 'room' ADD MEMBER 'alice' ROLE writer", "ALTER GROUP 'room' ADD MEMBER 'bob' ROLE writer"]) {
      await server.sql(sql);
    }
    const { routeClient, passTime } = later(t);
    for (const [options, other] of [[{}, "alice"], [{ group: "room", table: "ai.group_messages" }, "bob"]]) {
      const [a, b] = ["alice", other].map((user) => filesApp(t, server, { user, options, routeClient }));
      const tab = a.device();
      await a.send(tab, { files: [photo("beach")] });
      await a.send(tab, { messageId: tab.chat.messages[0].id });
      passTime();
      await b.send(b.device());
      assert.deepEqual([await a.fileCount(), a.errors, b.errors], [1, [], []]);
    }
  });

  await t.test("are deleted at once by the guide's flow", async (t) => {
    await server.sql(example("files.sql"));
    const a = filesApp(t, server);
    await a.send(a.device(), { files: [photo("deleted"), photo("copied")] });
    await a.send(a.device({ id: "other" }), { files: [photo("copied")] });
    await a.db.query("DELETE FROM ai.messages WHERE chat_id = 'c'");
    await until(async () => await a.fileCount() === 1, "a deleted file");
  });

  await t.test("are refused if they fit neither the quota nor a request, and the chat goes on", async (t) => {
    const server = await chatServer(t, { KALAMDB_FILES_QUOTA: "1500KiB", KALAMDB_LIMITS_BODY_SIZE: "1MiB" });
    const a = filesApp(t, server);
    const tab = a.device({ watch: true });
    await a.send(tab, { files: [photo("first", 1e6)] });
    await tab.chat.sendMessage({ text: "q", files: [photo("second", 1e6)] });
    assert.match(tab.chat.error.message, /^the file second could not be stored: .*quota/);
    assert.equal((await a.post({ ...request(withPhoto("second", 1e6)), fileReferences: true })).status, 413);
    const history = await a.send(tab, { files: [photo("small")] });
    assert.deepEqual([fileParts(history).map((part) => part.filename), notes(history), await a.inlineCount()],
      [["first", "small"], ["[The file second could not be stored.]"], 0]);
    await tab.shows("q", "a", "[The file second could not be stored.]q", "q", "a");
  });

  await t.test("stay in their message if the upload is refused", async (t) => {
    await server.sql("REVOKE SELECT, INSERT, UPDATE, DELETE ON ai.user_files FROM user");
    const a = filesApp(t, server);
    assert.deepEqual(fileParts(await a.send(a.device(), { files: [photo("beach")] })), [photo("beach")]);
    assert.deepEqual([await a.inlineCount(), a.errors.map((e) => e.cause?.code)], [1, ["PERMISSION_DENIED"]]);
  });
});
