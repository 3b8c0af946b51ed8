import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { clusterOptions, directFetch } from "../dist/cluster.js";
import { createClient } from "../dist/index.js";

const success = JSON.stringify({ status: "success", results: [{ schema: [], rows: [], row_count: 1 }] });
const hint = (node, url) => ({ ...(node && { "X-Kalam-Node": node }), ...(url && { "X-Kalam-Node-URL": url }) });
const hinting = (node, url) => (response) => response.writeHead(200, hint(node, url)).end(success);
const selfHinting = (response) => hinting("2", `http://${response.req.headers.host}`)(response);
const connect = (url, options) => createClient({ url, auth: { token: "token" }, minBackoffMs: 1, ...options });

/** Returns functions that start fake servers, and that check which attempts of a write they see. */
function servers(t) {
  const attempts = [];
  const start = async (name, respond, probed = (response) => response.end()) => {
    const server = createServer(async (request, response) => {
      if (request.url === "/healthz") return probed(response);
      const { "x-kalam-node": node, "x-retry": retry } = request.headers;
      attempts.push({ line: [name, node, retry && "retry"].filter(Boolean).join(" "), id: (await json(request)).request_id });
      respond(response);
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    t.after(() => server.close().closeAllConnections());
    return `http://127.0.0.1:${server.address().port}`;
  };
  const send = async (db, options, ...want) => {
    await db.query("INSERT INTO t VALUES (1)", [], options);
    const seen = attempts.splice(0);
    assert.deepEqual(seen.map(({ line }) => line), want);
    assert.equal(new Set(seen.map(({ id }) => id)).size, 1);
  };
  return { start, send };
}

test("hints are repeated for their owner, and lead only to allowed URLs", async (t) => {
  const { start, send } = servers(t);
  const node = await start("node", selfHinting);
  const base = await start("base", hinting("2", `${node.toUpperCase()}/`));
  for (const [options, second] of [
    [{}, "base 2"], [{ maxAttempts: 1 }, "base"],
    [{ fetch: directFetch([`${node}/other`]) }, "base 2"], [{ fetch: directFetch([node]) }, "node 2"],
  ]) {
    const db = connect(base, options);
    for (const owner of [{}, { as: "ana" }, { as: "ana", group: "room" }]) {
      await send(db, owner, "base");
      await send(db, owner, second);
    }
  }
  const old = connect(await start("old", hinting()));
  await send(old, {}, "old");
  await send(old, {}, "old");
});

test("when the hinted node fails, the write is retried at the client's URL", async (t) => {
  const { start, send } = servers(t);
  const elsewhere = await start("elsewhere", selfHinting);
  for (const respond of [
    (response) => response.destroy(),
    (response) => response.writeHead(307, { Location: `${elsewhere}/v1/api/sql` }).end(),
    (response) => response.writeHead(404).end("not found"),
    (response) => response.writeHead(503).end('{"status":"error","error":{"code":"SHUTTING_DOWN","retryable":true}}'),
  ]) {
    const node = await start("node", respond);
    const db = connect(await start("base", hinting("2", node)), { fetch: directFetch([node]) });
    await send(db, {}, "base");
    await send(db, {}, "node 2", "base retry");
    await send(db, {}, "base");
  }
});

test("a statement's own error at the node is returned", async (t) => {
  const { start, send } = servers(t);
  const node = await start("node", (response) =>
    response.writeHead(409).end('{"status":"error","error":{"code":"DUPLICATE_KEY","retryable":false}}'));
  const db = connect(await start("base", hinting("2", node)), { fetch: directFetch([node]) });
  await send(db, {}, "base");
  await assert.rejects(db.query("INSERT INTO t VALUES (1)"), { code: "DUPLICATE_KEY" });
});

test("a proxy whose CORS rules refuse the header costs a retry every 30 seconds", async (t) => {
  t.mock.timers.enable({ apis: ["Date"] });
  let refused = 0;
  const db = connect("https://db.example", { fetch: async (_, { headers }) => {
    if (!headers["X-Kalam-Node"]) return new Response(success, { headers: hint("2") });
    refused++;
    throw new TypeError("Failed to fetch");
  } });
  for (const want of [1, 2]) {
    for (let i = 0; i < 5; i++) await db.query("SELECT 1");
    assert.equal(refused, want);
    t.mock.timers.tick(30_000);
  }
});

test("credentials never go from https to http", async () => {
  for (const [node, want] of [["http://db2.example", "https://db.example"], ["https://db2.example", "https://db2.example"]]) {
    let last;
    const db = connect("https://db.example", { fetch: directFetch([node], async (url) => {
      last = url;
      return new Response(success, { headers: hint("2", node) });
    }) });
    await db.query("SELECT 1");
    await db.query("SELECT 1");
    assert.equal(last, `${want}/v1/api/sql`);
  }
  for (const url of ["db2", "ftp://db2", "https://ana@db2", "https://db2?a"]) {
    assert.throws(() => directFetch([url]), { code: "INVALID_PARAMETER" });
  }
});

test("the number of hints is bounded", async () => {
  let node;
  const response = { status: 200, headers: new Headers(hint("2")), text: async () => success };
  const db = connect("https://db.example", { fetch: async (_, { headers }) => {
    node = headers["X-Kalam-Node"];
    return response;
  } });
  for (let i = 0; i < 10_010; i++) await db.query("SELECT 1", [], { as: `user${i}` });
  await db.query("SELECT 1", [], { as: "user10009" });
  assert.equal(node, "2");
  await db.query("SELECT 1", [], { as: "user0" });
  assert.equal(node, undefined);
});

test("directFetch is refused in React Native, which follows redirects", (t) => {
  const before = Object.getOwnPropertyDescriptor(globalThis, "navigator");
  t.after(() => (before ? Object.defineProperty(globalThis, "navigator", before) : delete globalThis.navigator));
  Object.defineProperty(globalThis, "navigator", { value: { product: "ReactNative" }, configurable: true });
  assert.throws(() => directFetch(["https://db1.example.com"]), { code: "UNSUPPORTED" });
});

test("a write waits for a slow node, but not for a silent one", { timeout: 50_000 }, async (t) => {
  await Promise.all([["node 2"], ["node 2", "base retry"]].map(async (want, silent) => {
    const { start, send } = servers(t);
    let waiting, probes = 0;
    const node = await start("node", (response) => waiting = response, (response) => {
      if (!silent) response.writeHead(503).end();
      if (++probes === 2) selfHinting(waiting);
    });
    const db = connect(await start("base", hinting("2", node)), { fetch: directFetch([node]) });
    await send(db, {}, "base");
    await send(db, {}, ...want);
  }));
});

test("clusterOptions moves statements and sockets to the next node", async (t) => {
  const { start, send } = servers(t);
  const nodes = [
    await start("one", (response) => response.writeHead(503).end('{"status":"error","error":{"code":"NO_QUORUM","retryable":true}}')),
    await start("two", hinting()),
  ];
  const sockets = [];
  const options = clusterOptions(nodes, { WebSocket: class { constructor(url) { sockets.push(Object.assign(this, { url })); } } });
  const db = connect(options.url, options);
  await send(db, {}, "one", "two retry");
  await send(db, {}, "two");
  for (const node of [nodes[1], nodes[0]]) {
    new options.WebSocket();
    assert.equal(sockets.at(-1).url, `${node.replace("http", "ws")}/v1/ws`);
    sockets.at(-1).onerror();
    sockets.at(-1).onclose();
  }
  for (const list of [[], ["https://db1", "http://db2"]]) assert.throws(() => clusterOptions(list), /https/);
});
