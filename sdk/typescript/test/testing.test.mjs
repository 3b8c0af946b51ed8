import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createServer } from "node:http";
import { test } from "node:test";
import { startTestServer } from "../dist/testing/index.js";
import { block, Consumer } from "./consumer.mjs";
import { binaries, until } from "./server.mjs";

process.env.KALAM_BIN = binaries;
const page = (name) => block(name, "../../docs/clients/testing.md");
const isDown = (url) => fetch(`${url}/v1/api/healthcheck`).then(() => false, () => true);

function projectWith(t, files) {
  const project = Consumer.linked(t);
  for (const [name, text] of Object.entries({ "schema.sql": page("schema.sql"), ...files })) project.write(name, text);
  return project;
}

test("the page's example passes", async (t) => {
  await projectWith(t, { "rules.test.mjs": page("rules.test.mjs") }).run(process.execPath, "rules.test.mjs");
});

test("a test server has real accounts, calls nobody, and leaves nothing", async (t) => {
  let calls = 0;
  const service = createServer((_, response) => response.end(String(++calls))).listen(0, "127.0.0.1");
  await once(service, "listening");
  t.after(() => service.close());
  const host = `127.0.0.1:${service.address().port}`;
  const { dir } = projectWith(t, {
    "kalamdb.toml": `[auth]\nsignup = true\nuser_groups = true\n[flows]\nhosts = ["${host}"]\n`,
    "schema.sql": `\ufeff${page("schema.sql")} CREATE TABLE notes (id INT PRIMARY KEY);
      CREATE FLOW notify ON INSERT OF cards DO (UPDATE cards SET title = 'seen'; HTTP POST 'http://${host}/') WITH (retries = 0);`,
    "seed.sql": "CREATE USER 'ana' WITH PASSWORD 'wonderland' ROLE user;\n\\as ana\nINSERT INTO app.notes VALUES (1);",
  });
  const before = readdirSync(dir);
  const server = await startTestServer({ project: dir, seed: true });
  t.after(() => server.close());

  const [ana, ben] = [server.user("ana"), server.user("ben")];
  assert.equal(server.user("ana"), ana);
  assert.deepEqual((await ana.query("SELECT id FROM notes")).rows, [{ id: 1 }]);
  assert.deepEqual((await ben.query("SELECT id FROM notes")).rows, []);
  assert.equal((await server.user("bot", { role: "service" }).me()).role, "service");
  await assert.rejects(ana.query("DROP TABLE notes"), { code: "PERMISSION_DENIED" });
  await assert.rejects(server.visitor.query("SELECT id FROM notes"), { code: "AUTH_REQUIRED" });
  assert.throws(() => server.user("ana", { role: "dba" }), /another role/);
  await assert.rejects(server.user("").me(), ({ code }) => code !== "UNREACHABLE" && code !== "INVALID_CREDENTIALS");
  await Promise.all(Array.from({ length: 12 }, (_, i) => server.user(`user${i}`).me()));

  const group = await ana.groups.create();
  const mei = server.user("mei");
  await server.root.groups.addMember(group, "mei");
  let rows;
  mei.live("SELECT id, title FROM cards", (next) => (rows = next), { group });
  await ana.query("INSERT INTO cards (title) VALUES ('new')", [], { group });
  await until(() => rows?.[0]?.title === "seen", "the flow's write");
  await until(async () => /drill/.test(JSON.stringify((await server.root.query("SELECT * FROM system.flow_runs")).rows)), "the refused call");
  assert.equal(calls, 0);
  await ana.files.put("a.txt", "text");

  await server.close();
  assert.ok(await isDown(server.url));
  assert.deepEqual(readdirSync(dir), before);
});

test("a server that is never closed ends with its test", async (t) => {
  const project = projectWith(t, { "forget.mjs": `import { startTestServer } from "@kalamdb/client/testing";
    console.log((await startTestServer()).url);` });
  const url = (await project.run(process.execPath, "forget.mjs")).trim();
  assert.match(url, /^http:\/\/127\.0\.0\.1:/);
  await until(() => isDown(url), "the end of the server");
});

test("a failed start names its cause", async (t) => {
  const { dir } = projectWith(t, { "schema.sql": "CREATE NAMESPACE app;\nCREATE TABLE app.t (id NONSENSE);" });
  await assert.rejects(startTestServer({ project: dir }), /schema\.sql:2/);
  await assert.rejects(startTestServer({ project: `${dir}/missing` }), /option project/);
  process.env.KALAM_BIN = dir;
  t.after(() => (process.env.KALAM_BIN = binaries));
  await assert.rejects(startTestServer(), /set KALAM_BIN/);
});
