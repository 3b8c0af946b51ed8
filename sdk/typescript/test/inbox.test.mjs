import assert from "node:assert/strict";
import { test } from "node:test";
import { build } from "esbuild";
import { createClient } from "../dist/index.js";
import { browse, noBrowser, pages } from "./browser.mjs";
import { block, Consumer } from "./consumer.mjs";
import { Proxy } from "./proxy.mjs";
import { Server, tokenOf, until } from "./server.mjs";

test("an inbox", async (t) => {
  const server = await Server.start(t);
  const proxy = await Proxy.start(t, server.url);
  await Consumer.linked(t).kalam(server, block("table") + block("inbox"));
  for (const g of ["a", "b", "c"]) await server.sql(`CREATE GROUP '${g}' WITH (name = 'Room ${g}')`);
  const join = (g, user) => server.sql(`ALTER GROUP '${g}' ADD MEMBER '${user}' ROLE writer`);
  for (const g of ["a", "b"]) for (const user of ["alice", "bob"]) await join(g, user);
  const client = (user, options = {}) => {
    const c = createClient({ url: proxy.url, auth: { getToken: () => tokenOf(user) }, namespace: "chat",
      minBackoffMs: 1, maxBackoffMs: 50, ...options });
    t.after(() => c.close());
    return c;
  };
  const open = (c, options) => {
    const f = { told: [], error: undefined };
    f.inbox = c.inbox("messages", (conversations) => f.told.push(conversations),
      { marks: "read_marks", last: 4, onError: (e) => (f.error = e), ...options });
    const text = () => (f.told.at(-1) ?? []).map((v) => `${v.group}:${v.last?.content ?? ""}:${v.unread}${v.more ? "+" : ""}`).join(" ");
    f.shows = (want) => until(() => f.error || text() === want, want, 20_000).catch(() => 0)
      .then(() => assert.equal(f.error?.message ?? text(), want));
    return f;
  };
  const alice = client("alice", { group: "b" });
  const bob = client("bob");
  const say = async (c, group, content) => (await c.query("INSERT INTO messages (content) VALUES ($1) RETURNING id", [content], { group })).rows[0].id;

  const phone = open(alice);
  const desk = open(client("alice", { bigint: "bigint" }));
  const other = open(bob);

  await t.test("has every group, the newest message first", async () => {
    await phone.shows("a::0 b::0");
    assert.deepEqual(phone.told[0][0], { group: "a", name: "Room a", role: "writer", last: undefined, unread: 0, more: false });
    await say(bob, "a", "one");
    await say(bob, "b", "two");
    await phone.shows("b:two:1 a:one:1");
    await other.shows("b:two:0 a:one:0");
    await say(alice, "a", "three");
    await phone.shows("a:three:1 b:two:1");
    await other.shows("a:three:1 b:two:0");
  });

  await t.test("agrees on all devices about what was read, and never goes back", async () => {
    const [{ last }] = phone.told.at(-1);
    const before = phone.told.at(-1);
    await phone.inbox.markRead("a");
    assert.equal(phone.told.at(-1)[1], before[1], "what has not changed is the same object");
    for (const f of [phone, desk]) await f.shows("a:three:0 b:two:1");
    await desk.inbox.markRead("a", String(BigInt(last.id) - 5n));
    await server.sql("UPDATE chat.read_marks SET id = id + 0", "alice");
    await say(bob, "a", "four");
    for (const f of [phone, desk]) await f.shows("a:four:1 b:two:1");
    await other.shows("a:four:1 b:two:0");
    await server.sql("DELETE FROM chat.read_marks", "alice"); // as to have it unread again
    for (const f of [phone, desk]) await f.shows("a:four:2 b:two:1");
    await assert.rejects(phone.inbox.markRead("a", "x"), { code: "INVALID_PARAMETER" });
  });

  await t.test("says when there may be more than was loaded", async () => {
    for (let i = 0; i < 5; i++) await say(bob, "b", `b${i}`);
    await phone.shows("b:b4:6 a:four:2");
    const late = open(alice);
    await late.shows("b:b4:4+ a:four:2");
    await say(bob, "b", "b5");
    await late.shows("b:b5:5+ a:four:2");
    await late.inbox.markRead("b", late.told.at(-1)[0].last.id);
    for (const f of [late, phone]) await f.shows("b:b5:0 a:four:2");
    late.inbox.close();
    const calls = late.told.length;
    await say(bob, "b", "b6");
    await phone.shows("b:b6:1 a:four:2");
    assert.equal(late.told.length, calls);
  });

  await t.test("follows who joins and leaves, also without messages", async () => {
    await join("c", "alice");
    await phone.shows("b:b6:1 a:four:2 c::0");
    await say(bob, "a", "five");
    await server.sql("ALTER GROUP 'b' DROP MEMBER 'alice'");
    await phone.shows("a:five:3 c::0");
    await server.sql("DELETE FROM chat.\"a\".messages WHERE content <> ''");
    await phone.shows("a::0 c::0");
  });

  await t.test("goes on after a lost connection, and after a crash", async () => {
    const lost = new Promise((done) => alice.onConnection((open) => open || done()));
    proxy.cut();
    await lost;
    await say(bob, "a", "six");
    await join("b", "alice");
    await phone.shows("a:six:1 b:b6:1 c::0");
    await server.crash();
    await say(bob, "a", "seven");
    for (const f of [phone, desk]) await f.shows("a:seven:2 b:b6:1 c::0");
  });

  await t.test("can be of the user who is acted for", async () => {
    await server.sql("CREATE USER 'robot' WITH PASSWORD 'a-password-of-tests' ROLE service");
    const robot = client("robot", { auth: { user: "robot", password: "a-password-of-tests" } });
    const f = open(robot, { as: "bob" });
    await f.shows("a:seven:0 b:b6:0+"); // more may have been said before bob's own messages
    await say(alice, "a", "eight");
    await f.inbox.markRead("b");
    for (const i of [f, other]) await i.shows("a:eight:1 b:b6:0");
    await f.inbox.markRead("a");
    for (const i of [f, other]) await i.shows("a:eight:0 b:b6:0");
  });

  await t.test("is another one after a login as another user", async () => {
    const [carol, dave] = ["carol", "dave"];
    for (const user of [carol, dave]) await server.sql(`CREATE USER '${user}' WITH PASSWORD 'a-password-of-tests'`);
    await join("a", carol);
    await join("c", dave);
    const c = client(carol, { auth: { user: carol, password: "a-password-of-tests" } });
    const f = open(c);
    await f.shows("a:eight:3");
    await c.login(dave, "a-password-of-tests");
    await f.shows("c::0");
    assert.deepEqual(f.told.map((v) => v.map((x) => x.group).join()), ["a", "c"]);
  });

  await t.test("says what is wrong with its tables", async () => {
    await server.sql("CREATE USER TABLE chat.odd (k TEXT PRIMARY KEY)");
    for (const [table, options, code] of [["odd", {}, "INVALID_PARAMETER"], ["nothing", {}, "TABLE_NOT_FOUND"],
      ["messages", { marks: "nothing" }, "TABLE_NOT_FOUND"], ["messages", { marks: "odd" }, "COLUMN_NOT_FOUND"]]) {
      const error = await new Promise((onError) => alice.inbox(table, () => undefined, { marks: "read_marks", onError, ...options }));
      assert.equal(error.code, code, error.message);
    }
    assert.throws(() => alice.inbox("messages", () => undefined, { marks: "read_marks", last: 0 }), { code: "INVALID_PARAMETER" });
    assert.throws(() => client("alice", { namespace: undefined }).inbox("messages", () => undefined, { marks: "x.y" }),
      { code: "INVALID_PARAMETER" });
  });
});

test("an inbox names the argument that is missing", () => {
  const db = createClient({ url: "http://127.0.0.1:18599" }); // never connects
  const [show, marks] = [() => undefined, "team.read_marks"];
  for (const [args, message] of [
    [["team.messages", show, {}], /option "marks"/],
    [["team.messages", show], /option "marks"/],
    [["team.messages", { marks }], /a function/],
    [[undefined, show, { marks }], /messages table/],
  ]) assert.throws(() => db.inbox(...args), { code: "INVALID_PARAMETER", message });
});

test("the README's component of conversations", { skip: noBrowser }, async (t) => {
  const { outputFiles } = await build({ bundle: true, format: "esm", jsx: "automatic", write: false, stdin: {
    resolveDir: import.meta.dirname, loader: "tsx", contents: `${block("inbox.tsx")}
      import { createClient } from "@kalamdb/client";
      import { KalamProvider } from "@kalamdb/client/react";
      import { StrictMode } from "react";
      import { createRoot } from "react-dom/client";
      const { url, token } = Object.fromEntries(new URLSearchParams(location.search));
      const tell = (text: string) => fetch("/shown", { method: "POST", body: text });
      new MutationObserver(() => {
        void tell(document.body.innerText);
        if (document.body.innerText.includes("click")) document.querySelector("li")!.click();
      }).observe(document, { subtree: true, childList: true, characterData: true });
      createRoot(document.body.appendChild(document.createElement("div"))).render(<StrictMode>
        <KalamProvider client={createClient({ url, auth: { token } })}>
          <Rooms open={(group) => void tell("open " + group)} />
        </KalamProvider></StrictMode>);` } });
  const files = { "/": "<!doctype html><body><script type=module src=page.js></script>", "/page.js": outputFiles[0].text };
  const shown = [];
  const origin = await pages(t, (path) => files[path], (_, body) => shown.push(body.trim()));
  const server = await Server.start(t, { KALAMDB_AUTH_ALLOWED_ORIGINS: origin });
  await Consumer.linked(t).kalam(server, block("table") + block("inbox"));
  await server.sql("CREATE GROUP 'a' WITH (name = 'Holidays')");
  await server.sql("ALTER GROUP 'a' ADD MEMBER 'alice' ROLE writer");
  const say = (text) => server.sql(`INSERT INTO chat."a".messages (content) VALUES ('${text}')`);
  await say("one");
  browse(t, `${origin}/?${new URLSearchParams({ url: server.url, token: tokenOf("alice") })}`);
  await until(() => shown.includes("Holidays: one 1"), "the first message");
  assert.equal((await server.rows("SELECT id FROM system.live_queries")).length, 2);
  await say("two");
  await until(() => shown.includes("Holidays: two 2"), "the second message");
  await say("click");
  await until(() => shown.includes("open a") && shown.includes("Holidays: click"), "all was read");
});

test("an inbox with more groups than live.groups", async (t) => {
  const server = await Server.start(t, { KALAMDB_LIVE_GROUPS: "1" });
  await Consumer.linked(t).kalam(server, block("table") + block("inbox"));
  for (const g of ["a", "b"]) await server.sql(`CREATE GROUP '${g}'; ALTER GROUP '${g}' ADD MEMBER 'alice'`);
  const alice = createClient({ url: server.url, auth: { getToken: () => tokenOf("alice") }, namespace: "chat" });
  t.after(() => alice.close());
  let conversations = [];
  const omitted = [];
  const inbox = alice.inbox("messages", (c) => (conversations = c), { marks: "read_marks", onOmittedGroups: (n) => omitted.push(n) });
  await until(() => conversations.length === 2, "both groups are listed");
  assert.equal(inbox.omittedGroups, 1);
  await alice.query("INSERT INTO messages (content) VALUES ('hello')", [], { group: "a" });
  await until(() => conversations[0].last?.content === "hello", "the active group is followed");
  await alice.query("ALTER GROUP 'b' DROP MEMBER 'alice'");
  await until(() => inbox.omittedGroups === 0, "no group is omitted");
  assert.deepEqual(omitted, [1, 0]);
});
