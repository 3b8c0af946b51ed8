// Plants three problems in the team chat, and finds them with the console alone. make test-six-nodes runs this on a cluster.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { checkPage, click, dialog, download, go, layoutProblems, openConsole, see, Server, tokenOf, until } from "./browser.mjs";

const messages = 3000;
const members = ["ana", "ben", "cleo", "greg"];
const bySender = "SELECT id, text FROM messages WHERE sender = ? ORDER BY id DESC LIMIT 20";
const ranking = "SELECT sender, COUNT(*) AS n, RANK() OVER (ORDER BY COUNT(DISTINCT text) DESC) AS place FROM chat.messages GROUP BY 1";
const timeline = "select m.id, m.text, m.imported->>'$.by' as author, (select count(*) from chat.messages as r where r.thread = m.id) " +
  "as replies from chat.messages as m where m.thread is null order by m.id desc limit 50";
const search = "select _owner as room, snippet(text, $1, 140) as passage from chat.groups.messages " +
  "where match (text) against ($1 in boolean mode) order by sent_at desc, id desc limit 51";

async function startModel(t) {
  const model = createServer((request, response) => request.resume().on("end", () => {
    response.setHeader("Content-Type", "application/json");
    response.end(JSON.stringify({ data: [{ index: 0, embedding: [1, 0] }], usage: { prompt_tokens: 850, total_tokens: 850 } }));
  }));
  await new Promise((listening) => model.listen(0, "127.0.0.1", listening));
  t.after(() => model.close());
  return `127.0.0.1:${model.address().port}`;
}

async function startChat(t) {
  const host = await startModel(t);
  const server = await Server.start(t, { KALAMDB_AUTH_USER_GROUPS: "true", KALAMDB_FLOWS_HOSTS: host });
  await server.sql(readFileSync(new URL("../../examples/team-chat/schema.sql", import.meta.url), "utf8"));
  await server.sql(`CREATE MODEL meaning WITH (api = 'openai', url = 'http://${host}', name = 'm', dimensions = 2, daily_tokens = 1000);
    CREATE PROCEDURE chat.reactions_to(wanted BIGINT) SQL SECURITY INVOKER DO (SELECT emoji FROM chat.reactions WHERE message = wanted);
    GRANT EXECUTE ON PROCEDURE chat.reactions_to TO user, writer`);
  for (const user of members) await server.sql(`CREATE USER '${user}' WITH API KEY EMAIL '${user}@example.com'`);
  const [{ id: group }] = await server.rows("CREATE GROUP WITH (name = 'General')", "ana");
  for (const user of members.slice(1)) await server.sql(`ALTER GROUP '${group}' ADD MEMBER '${user}'`);

  const send = async (user, sql, ...params) => {
    const response = await fetch(`${server.url}/v1/api/sql`, {
      method: "POST", headers: { "Content-Type": "application/json", Authorization: `Bearer ${tokenOf(user)}` },
      body: JSON.stringify({ sql, params, group, namespace_id: "chat" }),
    });
    assert.equal((await response.json()).error ?? null, null, sql);
  };
  const subscribe = async (user, sql) => {
    const socket = new WebSocket(`${server.url.replace("http", "ws")}/v1/ws`);
    const received = [];
    t.after(() => socket.close());
    socket.onopen = () => socket.send(JSON.stringify({ type: "authenticate", method: "jwt", token: tokenOf(user) }));
    socket.onmessage = ({ data }) => received.push(JSON.parse(data));
    await until(() => received.length > 0, "a login");
    socket.send(JSON.stringify({ type: "subscribe", subscription: { id: "1", sql, group } }));
    const first = await until(() => received.find(({ type }) => /initial_data|error/.test(type)), sql);
    assert.equal(first.type, "initial_data_batch", JSON.stringify(first));
    return received;
  };
  await send("ana", `INSERT INTO messages (text) VALUES ${Array.from({ length: messages }, (_, i) => `('confidential ${i}')`)}`);
  return { server, send, subscribe };
}

const list = (page, name) => page.getByRole("group", { name, exact: true }).locator("tbody tr");
const statements = (page) => list(page, "Most expensive statements");

/** Opens the plan of the statement that contains `text`, on whichever page of the list it is. */
async function openPlan(page, text) {
  const card = page.locator(".card").first();
  const row = statements(page).filter({ hasText: text });
  await until(async () => {
    if (await row.evaluateAll(([found]) => found && (found.querySelector("button").click(), true))) return true;
    if (await card.getByRole("button", { name: "Next" }).isEnabled()) await click(card, "Next");
    else for (const order of ["Calls", "Rows read"]) await click(page, order); // returns to the first page
    return false;
  }, `a row for ${text}`);
}

test("why is it slow?", async (t) => {
  const { server, send, subscribe } = await startChat(t);
  const findings = async (page) => {
    await go(page, "#/operations");
    await see(page, "Fine:");
    return page.locator(".findings li").filter({ hasText: "Rows read." }).filter({ hasNotText: "Fine:" }).allTextContents();
  };

  await subscribe("ana", timeline);
  await subscribe("ana", "select message, emoji, who from chat.reactions where who = 'ana'");
  await send("ana", search, "+17");
  await send("ana", "select id as hit from messages where match (text) against (?)", "17");
  await send("ben", "CALL reactions_to(1)");
  await send("ana", "DELETE FROM messages ORDER BY id LIMIT 1");
  await server.sql("SELECT EMBED('meaning', 'hello')");

  const received = await subscribe("ben", ranking);
  for (let i = 0; i < 20; i++) {
    received.length = 0;
    await send("cleo", "INSERT INTO messages (text) VALUES (?)", "confidential");
    await until(() => received.some(({ type }) => type === "change"), "another run of the live query");
  }
  for (let i = 0; i < 102; i++) await send(members[i % 3], bySender, "greg");
  for (let i = 0; i < 200; i++) await send("greg", "SELECT * FROM messages ORDER BY id DESC LIMIT 2000");

  const page = await openConsole(t, server.url, { hash: "#/operations/costs", viewport: { width: 1280, height: 1100 } });

  await t.test("the first screen shows the missing index, the live query and the greedy user", async () => {
    await see(list(page, "Model tokens"), "85% of 1,000");
    await see(page, "greg@example.com");
    await checkPage(page, "costs");
    await click(page, "Rows read"); // unlike times, these don't depend on the machine
    await see(page, "by rows read");
    const [greedy, unindexed, live] = await statements(page).allInnerTexts();
    assert.match(greedy, /SELECT \* FROM messages.*request.*\s200\s+400,000\s+400,000/s);
    assert.doesNotMatch(greedy, /Reads/);
    assert.match(unindexed, /WHERE sender = \?.*Reads 3,\d+ rows for each call\. An index may help\..*\s102\s/s);
    assert.match(live, /RANK\(\).*Writes can make it run again\.\s+live/s);
    await see(list(page, "Most expensive users").first(), "greg@example.com");
    assert.equal(await page.getByText(/confidential|leave out node/).count(), 0);
  });

  await t.test("requests, live queries, writes and steps have their plans", async () => {
    for (const [text, step] of [
      ["RANK()", "All rows of chat.messages"], ["as replies", "by by_thread"], ["as hit", "Word search in"],
      ["where who = ?", "All rows of chat.reactions, filter who = ?"], ["DELETE FROM messages", "Limit: ?"],
      ["DELETE FROM chat.messages WHERE thread", "by by_thread: thread = ?"], ["SELECT emoji", "Range of chat.reactions"],
      ["INSERT INTO messages", "There is no plan"],
    ]) {
      await openPlan(page, text);
      await see(dialog(page), step);
      await click(dialog(page), "Close");
    }
    // The search of all groups is a scan on a node that lacks the group's shard.
    await openPlan(page, "snippet(");
    await see(dialog(page), "Top rows");
    assert.match(await dialog(page).innerText(), /Word search in|filter MATCH/);
    assert.doesNotMatch(await dialog(page).innerText(), /An index may help/);
    await click(dialog(page), "Close");
  });

  await t.test("recent activity leaves out what happened earlier", async () => {
    await page.reload();
    await statements(page).first().waitFor();
    await click(page, "Recent");
    await click(page, "Rows read");
    for (let i = 0; i < 7; i++) await send("cleo", bySender, "greg");
    await statements(page).filter({ hasText: "WHERE sender" }).getByRole("cell", { name: "7", exact: true }).waitFor();
    assert.equal(await list(page, "Most expensive users").getByText("greg").count(), 0);
  });

  await t.test("a dba downloads a profile", async () => {
    await click(page, "Take a profile");
    await page.getByLabel("Kind").selectOption("Memory");
    await checkPage(page, "costs-profile");
    assert.ok(gunzipSync(await download(page, () => click(dialog(page), "Download"))).includes("inuse_space"));
    await see(page, /Saved the profile of node \d/);
  });

  await t.test("a phone shows the page, and a node that is missing from the totals", async (t) => {
    const phone = await openConsole(t, server.url, { viewport: { width: 390, height: 740 }, hasTouch: true, isMobile: true });
    const check = async (name) => {
      await checkPage(phone, name);
      assert.deepEqual(await phone.evaluate(layoutProblems), [], name);
    };
    await go(phone, "#/operations/costs");
    await statements(phone).first().waitFor();
    await check("phone-costs");
    await list(phone, "Model tokens").scrollIntoViewIfNeeded();
    await check("phone-costs-users");
    await openPlan(phone, "WHERE sender");
    await see(dialog(phone), "CREATE INDEX");
    await check("phone-costs-plan");
    await click(dialog(phone), "Close");
    await phone.route("**/v1/api/sql", async (route) => {
      if (!route.request().postData().includes("SELECT node FROM system.nodes")) return route.continue();
      const result = await server.sql("SELECT node FROM system.nodes");
      return route.fulfill({ json: { status: "success", results: [{ ...result, rows: [...result.rows, [9]] }] } });
    });
    await phone.getByText("These totals leave out node 9.").scrollIntoViewIfNeeded();
    await check("phone-costs-missing");
  });

  await t.test("the doctor names the statement until it has its index", async () => {
    assert.deepEqual((await findings(page)).map((text) => text.includes("WHERE sender = ?")), [true]);
    await go(page, "#/operations/costs");
    await openPlan(page, "WHERE sender");
    await see(dialog(page), "CREATE INDEX ON chat.messages (sender)");
    await checkPage(page, "costs-plan");
    await click(dialog(page), "Open the index in the editor");
    await server.sql(await page.locator(".cm-content").innerText());
    await until(async () => {
      await send("ana", bySender, "greg");
      return (await server.rows("SELECT 1 FROM system.statement_stats WHERE plan LIKE '%: sender = ?%'")).length > 0;
    }, "a plan with the index");
    assert.deepEqual(await findings(page), []);
  });
});
