import assert from "node:assert/strict";
import { createServer, request } from "node:http";
import { connect } from "node:net";
import { test } from "node:test";
import { cell, checkPage, click, dialog, freePort, go, openConsole, see, Server, typeInEditor } from "./browser.mjs";

/** Serves a server below /db, and nothing else. */
async function proxyWithPrefix(t, port) {
  const sockets = new Set();
  const proxy = createServer((from, to) => {
    if (!from.url.startsWith("/db/")) return to.writeHead(404).end();
    const headers = { ...from.headers, "x-forwarded-for": "127.0.0.1" };
    from.pipe(request({ host: "127.0.0.1", port, path: from.url.slice(3), method: from.method, headers, agent: false },
      (answer) => answer.pipe(to.writeHead(answer.statusCode, answer.headers))))
      .on("error", () => (to.headersSent ? to.destroy() : to.writeHead(502).end()));
  });
  proxy.on("connection", (socket) => sockets.add(socket));
  proxy.on("upgrade", (from, socket) => {
    const upstream = connect(port, "127.0.0.1");
    upstream.write(`GET ${from.url.slice(3)} HTTP/1.1\r\n${Object.entries(from.headers).map(([k, v]) => `${k}: ${v}\r\n`).join("")}\r\n`);
    for (const [a, b] of [[socket, upstream], [upstream, socket]]) a.on("error", () => b.destroy()).on("close", () => b.destroy()).pipe(b);
  });
  await new Promise((done) => proxy.listen(0, "127.0.0.1", done));
  t.after(() => {
    proxy.close();
    for (const socket of sockets) socket.destroy();
  });
  return `http://127.0.0.1:${proxy.address().port}/db`;
}

async function chatServer(t) {
  const server = await Server.start(t);
  await server.sql("CREATE NAMESPACE app; CREATE TABLE app.notes (id INT PRIMARY KEY, text TEXT); " +
    "CREATE USER 'alice' WITH PASSWORD 'plum-Kettle-47'");
  for (const user of ["alice", "bob"]) await server.sql(`INSERT INTO app.notes VALUES (1, 'of ${user}')`, user);
  return server;
}

test("a user behind a proxy with a prefix", async (t) => {
  const server = await chatServer(t);
  const page = await openConsole(t, await proxyWithPrefix(t, server.port), { user: "alice", secret: "plum-Kettle-47" });
  await cell(page, "of alice").waitFor();

  await t.test("continues after a crash of the server, without a reload", async () => {
    await page.evaluate(() => (globalThis.notReloaded = true));
    await server.kill();
    await see(page, "Reconnecting");
    await server.run();
    await server.sql("INSERT INTO app.notes VALUES (2, 'after the crash')", "alice");
    await cell(page, "after the crash").waitFor();
    await page.getByText("Reconnecting").waitFor({ state: "detached" });
    assert.ok(await page.evaluate(() => globalThis.notReloaded));
  });

  await t.test("can open every page of the role, and not another user's rows", async () => {
    for (const [hash, text] of [["tables/app.notes/schema", "Policies"], ["owners/users/alice", "app.notes"],
      ["flows", "no flows yet"], ["operations", "Slow statements"]]) {
      await go(page, `#/${hash}`);
      await see(page, text);
      await page.locator(".loading").first().waitFor({ state: "detached" });
      assert.deepEqual(await page.getByRole("alert").allTextContents(), [], hash);
    }
    await go(page, "#/sql");
    await typeInEditor(page, "SELECT text FROM app.notes");
    await click(page, "Run");
    await cell(page, "of alice").waitFor();
    await go(page, "#/tables/app.notes?user=bob");
    await see(page, "PERMISSION_DENIED");
    assert.equal(await page.getByRole("grid").count(), 0);
  });

  await t.test("stays signed in across a reload, and is told when the login ends", async () => {
    await go(page, "#/tables/app.notes");
    await page.reload();
    await cell(page, "of alice").waitFor();
    await server.sql("ALTER USER 'alice' SET PASSWORD 'another-Kettle-48'");
    await see(page, "Your login has ended");
    await checkPage(page, "sign-in");
  });
});

test("a page that redirects does not undo a newer navigation", async (t) => {
  const server = await chatServer(t);
  const page = await openConsole(t, server.url);
  await cell(page, "of alice").waitFor();
  const target = "#/tables/app.notes/schema";
  for (const redirecting of ["#/", "#/tables"]) {
    for (const eventIsLate of [false, true]) {
      const reached = await page.evaluate(async ([from, to, late]) => {
        const report = () => dispatchEvent(new Event("hashchange"));
        history.pushState(null, "", from);
        report();
        await Promise.resolve(); // the page has rendered, and redirects after the next paint
        history.pushState(null, "", to);
        if (!late) report();
        for (let i = 0; i < 3; i++) await new Promise((painted) => requestAnimationFrame(() => setTimeout(painted)));
        report();
        return location.hash;
      }, [redirecting, target, eventIsLate]);
      assert.equal(reached, target, `from ${redirecting}, late event: ${eventIsLate}`);
      await see(page, "Policies");
    }
  }

  await t.test("and still redirects if that navigation leads to the same page", async () => {
    await page.evaluate(async () => {
      const report = () => dispatchEvent(new Event("hashchange"));
      history.pushState(null, "", "#/");
      report();
      await Promise.resolve();
      history.pushState(null, "", "#/?user=bob");
      for (let i = 0; i < 3; i++) await new Promise((painted) => requestAnimationFrame(() => setTimeout(painted)));
      report();
    });
    await cell(page, "of bob").waitFor();
  });
});

test("a monitor sees operations and no data", async (t) => {
  const server = await chatServer(t);
  const [{ api_key: key }] = await server.rows("CREATE USER 'watcher' WITH API KEY ROLE monitor");
  const page = await openConsole(t, server.url, { user: null });
  await click(page, "API key or token");
  await page.getByLabel("API key or token").fill(key);
  await click(page, "Sign in");
  await see(page, "your role doesn't have access");
  await see(page, "Latency");
  assert.deepEqual(await page.getByRole("navigation", { name: "Sections" }).getByRole("link").allTextContents(), ["Operations"]);
  await go(page, "#/tables/app.notes?user=alice");
  await see(page, "your role can't open it");
  await click(page, "Sign out");
  await see(page, "Sign in to KalamDB");
  assert.equal(await page.evaluate(() => sessionStorage.length), 0);
});

test("a role is offered only what it may do, and told what it can't see", async (t) => {
  const server = await chatServer(t);
  await server.sql(`CREATE SHARED TABLE app.models (id TEXT PRIMARY KEY) WITH (ACCESS = 'public'); INSERT INTO app.models VALUES ('small');
    CREATE USER 'backend' WITH PASSWORD 'plum-Kettle-47' ROLE service; REVOKE UPDATE, DELETE ON app.notes FROM user;
    CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice' ROLE reader; EXECUTE IN GROUP 'room' (INSERT INTO app.notes VALUES (1, 'of room'));
    CREATE FLOW app.of_root ON INSERT OF app.notes DO (SELECT 1)`);
  const page = await openConsole(t, server.url, { user: "alice", secret: "plum-Kettle-47" });
  for (const [hash, text, buttons] of [["app.models", "small", ["Export"]], ["app.notes?group=room", "of room", ["Export"]],
    ["app.notes", "of alice", ["Import", "Export", "Insert"]]]) {
    await go(page, `#/tables/${hash}`);
    await cell(page, text).dblclick();
    await see(dialog(page), text);
    assert.deepEqual(await dialog(page).getByRole("button", { name: "Save" }).count(), 0, hash);
    await page.keyboard.press("Escape");
    await see(page.locator(".toolbar"), buttons.at(-1));
    assert.deepEqual(await page.locator(".toolbar .actions button").allTextContents(), buttons, hash);
  }
  await click(page, "Sign out");
  await page.getByLabel("User", { exact: true }).fill("backend");
  await page.getByLabel("Password", { exact: true }).fill("plum-Kettle-47");
  await click(page, "Sign in");
  for (const [hash, text] of [["flows", "You have no flows yet"], ["flows/dead-letters", "No run of your flows has failed"],
    ["owners/sessions", "only your own sessions"], ["operations", "only your own statements"], ["tables/app.models/schema", "Flush"]]) {
    await go(page, `#/${hash}`);
    await see(page, text);
  }
  assert.equal(await page.getByText("Add a column").count(), 0);
});

test("the grid does not claim to be live without a quorum", async (t) => {
  const nodes = [];
  for (const node of [1, 2, 3]) nodes.push(`${node}=127.0.0.1:${await freePort()}/${await freePort()}`);
  const servers = await Promise.all([1, 2, 3].map((node) => Server.start(t, {
    KALAMDB_CLUSTER_NODE: String(node), KALAMDB_CLUSTER_NODES: nodes.join(), KALAMDB_CLUSTER_SECRET: "0b7e9d1c5a3f4e6d8c2b1a0f9e8d7c6b",
  })));
  await servers[0].sql("CREATE NAMESPACE app; CREATE TABLE app.notes (id INT PRIMARY KEY)");
  const page = await openConsole(t, servers[0].url, { hash: "#/tables/app.notes?user=alice" });
  await page.locator(".live").waitFor();
  await Promise.all([servers[1].kill(), servers[2].kill()]);
  await see(page, "A shard has no leader");
  assert.equal(await page.locator(".live").count(), 0);
  await servers[1].run();
  await page.locator(".live").waitFor();
  await Promise.all(servers.map((server) => server.kill()));
});
