// What a turn of an AI SDK chat uploads, reads and downloads.
import assert from "node:assert/strict";
import { test } from "node:test";
import { safeValidateUIMessages } from "ai";
import { ByteCache } from "../dist/ai/cache.js";
import { app, chatServer, insertMessages, question, recorder, request, texts } from "./ai.mjs";
import { until } from "./server.mjs";

const words = "word ".repeat(400);

/** Returns the questions and answers of some turns. */
function turns(count, text = "") {
  return Array.from({ length: 2 * count }, (_, i) =>
    ({ id: `m${i}`, role: i % 2 ? "assistant" : "user", parts: [{ type: "text", text: `m${i}${text}` }] }));
}

/** Returns an app that answers at once, and counts the bytes of its turns. */
function measuredApp(t, server, { answer, ...more } = {}) {
  const { histories, generate } = recorder(answer);
  const bytes = { upload: 0, read: 0, download: 0 };
  const bodies = [];
  const routeClient = { async fetch(...args) {
    const response = await fetch(...args);
    bytes.read += (await response.clone().arrayBuffer()).byteLength;
    return response;
  } };
  const a = app(t, server, { generate, routeClient, ...more });
  class CountingSocket extends WebSocket {
    constructor(url) {
      super(url);
      this.addEventListener("message", ({ data }) => (bytes.download += data.length));
    }
  }
  const device = ({ transport, ...init } = {}) => a.device({ client: { WebSocket: CountingSocket }, ...init, transport: { ...transport,
    fetch(_, { body }) {
      bytes.upload += body.length;
      bodies.push(JSON.parse(body));
      return a.post(JSON.parse(body));
    } } });
  /** Sends a message, and returns the texts that the model got. */
  const send = async (tab, text, more) => {
    await tab.chat.sendMessage({ text, ...more });
    await a.finished();
    assert.deepEqual([tab.chat.error, a.errors], [undefined, []]);
    return texts(histories.at(-1));
  };
  return { ...a, bytes, bodies, histories, device, send };
}

test("the transfers of an AI SDK chat", async (t) => {
  const server = await chatServer(t);

  await t.test("are about the same in turn 200 as in turn 2", async (t) => {
    const options = {};
    const a = measuredApp(t, server, { answer: words, options });
    const tab = a.device({ watch: true });
    const measure = async (name, text = "hi") => {
      Object.assign(a.bytes, { upload: 0, read: 0, download: 0 });
      tab.status = undefined;
      await a.send(tab, text);
      await until(() => tab.status === "done", "the stored answer");
      if (name) t.diagnostic(`${name}: ${JSON.stringify(a.bytes)}`);
      return { ...a.bytes };
    };
    await measure("", words);
    const second = await measure("turn 2");
    await insertMessages(a.db, turns(195, words), 100);
    await until(() => tab.chat.messages.length === 394, "a long chat");
    for (let i = 0; i < 2; i++) await measure("", words);
    const warm = await measure("turn 200");
    assert.equal(a.histories.at(-1).length, 399);
    // The chat has 800 KB. The margins allow for a slow machine, on which the writer polls more often.
    for (const [name, margin] of Object.entries({ upload: 100, read: 15_000, download: 15_000 })) {
      assert.ok(warm[name] <= second[name] + margin, `${name}: ${warm[name]} bytes`);
    }

    options.cacheBytes = 0;
    await measure();
    assert.ok((await measure("without a cache")).read > 800_000);
    options.maxMessages = 40;
    assert.ok((await measure("without a cache, and 40 messages")).read < 130_000);
  });

  await t.test("include all messages if the chat was deleted", async (t) => {
    const a = measuredApp(t, server);
    const tab = a.device();
    await a.send(tab, "q");
    await a.db.query("DELETE FROM ai.messages");
    assert.deepEqual(await a.send(tab, "more"), ["q", "a", "more"]);
    const [, short, whole] = a.bodies;
    assert.deepEqual([short.messages[0].parts, whole.messages.length], [[{ type: "stored" }], 3]);
    // This is how a route of release 0.5 refuses it.
    assert.equal((await safeValidateUIMessages(short)).success, false);
  });

  await t.test("include all messages if the chat is deleted during the request", async (t) => {
    const { histories, generate } = recorder();
    let armed = false;
    const a = app(t, server, { generate, routeClient: { async fetch(url, init) {
      if (armed && init.body.includes("INSERT")) {
        armed = false;
        await server.sql("DELETE FROM ai.messages", a.user);
      }
      return fetch(url, init);
    } } });
    const tab = a.device();
    await tab.chat.sendMessage({ text: "q" });
    armed = true;
    await tab.chat.sendMessage({ text: "more" });
    assert.deepEqual([texts(histories[1]), await tab.stored()], [["q", "a", "more"], ["q", "a", "more", "a"]]);
  });

  await t.test("leave all messages to the app's callback, and to a route that asks for them", async (t) => {
    const a = measuredApp(t, server);
    await insertMessages(a.db, turns(3));
    const prepareSendMessagesRequest = ({ id, messages, trigger }) => ({ body: { id, messages, trigger, count: messages.length } });
    for (const sendAllMessages of [false, true]) {
      await a.send(a.device({ messages: turns(3), transport: { prepareSendMessagesRequest, sendAllMessages } }), "q");
    }
    assert.deepEqual(a.bodies.map((body) => [body.count, body.messages.length]), [[7, 2], [7, 7]]);
  });

  await t.test("never give the model a cached row that has changed", async (t) => {
    const a = measuredApp(t, server);
    await insertMessages(a.db, turns(6), 10);
    const tab = a.device();
    await a.send(tab, "q");
    for (const sql of [
      "UPDATE ai.messages SET message = REPLACE(message, 'm1', 'x1') WHERE id = 'm1'",
      "DELETE FROM ai.messages WHERE id = 'm2'",
      "UPDATE ai.messages SET position = 1 WHERE id = 'm4'",
      `INSERT INTO ai.messages (chat_id, id, position, message) VALUES ('c', 'new', 2, '${JSON.stringify(question("new"))}')`,
      "DELETE FROM ai.messages WHERE position > 15",
    ]) {
      await a.db.query(sql);
      tab.chat.messages = await tab.transport.loadMessages("c");
      const want = [...texts(tab.chat.messages), "q"];
      assert.deepEqual(await a.send(tab, "q"), want, sql);
    }
    const other = measuredApp(t, server);
    assert.deepEqual(await other.send(other.device(), "mine"), ["mine"]);
    await assert.rejects(app(t, server, { options: { as: a.user } }).post(request(question("x"))), { code: "PERMISSION_DENIED" });
  });

  await t.test("move a limited history in steps, and edit a message before it", async (t) => {
    const a = measuredApp(t, server, { options: { maxMessages: 10, cacheBytes: 0 } });
    await insertMessages(a.db, turns(10));
    const tab = a.device({ messages: turns(10) });
    const firsts = [];
    for (let i = 0; i < 5; i++) {
      const history = await a.send(tab, `q${i}`);
      assert.deepEqual([history.length <= 10, history], [true, texts(tab.chat.messages).slice(-history.length - 1, -1)]);
      firsts.push(history[0]);
    }
    assert.deepEqual(firsts, ["m16", "m16", "m16", "q0", "q0"]);
    assert.deepEqual(await a.send(tab, "edited", { messageId: "m18" }), [...texts(turns(9).slice(10)), "edited"]);
    assert.deepEqual(await a.send(tab, "edited", { messageId: "m2" }), ["m0", "m1", "edited"]);
    assert.deepEqual(await tab.stored(), ["m0", "m1", "edited", "a"]);
    await assert.rejects(app(t, server, { options: { maxMessages: 0 } }).post(request(question("q"))), /maxMessages/);
  });

  await t.test("show nothing older than the stream while the live query lags", async (t) => {
    const a = app(t, server);
    // Holds back the changes of the first subscription, which is the watcher's.
    let held, watcherId;
    class LaggingSocket extends WebSocket {
      set onmessage(receive) {
        super.onmessage = receive && ((event) => {
          const id = JSON.parse(event.data).subscription_id;
          watcherId ??= id;
          if (held && id === watcherId) held.push(() => receive(event));
          else receive(event);
        });
      }
    }
    const tab = a.device({ client: { WebSocket: LaggingSocket } });
    const shown = [];
    t.after(tab.transport.watch("c", (update) => shown.push(String(texts(tab.chat.messages = update(tab.chat.messages))))));
    await until(() => shown.length === 1, "an empty chat");
    held = [];
    await tab.turn("q", "a");
    for (const deliver of held.splice(0)) {
      deliver();
      await tab.stored();
    }
    await until(() => shown.length > 1, "the answer");
    assert.deepEqual(new Set(shown.slice(1)), new Set(["q,a"]));

    // Changes that never arrive make the query start over.
    const count = shown.length;
    await tab.turn("more", "b");
    await until(() => shown.length > count, "a new snapshot");
    assert.deepEqual(shown.slice(count), ["q,a,more,b"]);
  });
});

test("the route's cache evicts the least recently used entries", () => {
  const cache = new ByteCache();
  for (const key of ["a", "b", "c"]) cache.set(key, key, 10_000, 35_000);
  cache.get("a");
  cache.set("d", "d", 10_000, 35_000);
  cache.set("e", "e", 40_000, 35_000);
  assert.deepEqual([..."abcde"].filter((key) => cache.get(key)), ["a", "c", "d"]);
});
