// Only the server can confirm a request.
import assert from "node:assert/strict";
import { test } from "node:test";
import { falseSuccesses } from "./gateway.mjs";
import { stage } from "./stage.mjs";

const notFromServer = { code: "INTERNAL", message: /not from a KalamDB server/ };

test("a gateway's status 200 confirms no request", async (t) => {
  const statements = {
    exec: (c) => c.exec("INSERT"),
    transaction: (c) => c.transaction([{ sql: "INSERT" }]),
    form: (c) => c.query("INSERT", [], { files: { a: new Blob(["a"]) } }),
    download: (c) => c.download("SELECT"),
    url: (c) => c.files.url("1"),
    put: (c) => c.files.put("a", "a"),
    delete: (c) => c.files.delete("a"),
    list: (c) => c.files.list(),
    exportData: (c) => c.exportData(),
    get: (c) => c.files.get("a"),
    getById: (c) => c.files.get({ id: "1" }),
    getOfUser: (c) => c.files.getOfUser("ben", "1"),
    me: (c) => c.me(),
    health: (c) => c.health(),
    doctor: (c) => c.doctor(),
    metrics: (c) => c.metrics(),
  };
  const accounts = {
    verifyEmail: (c) => c.verifyEmail("token"),
    resetPassword: (c) => c.resetPassword("token", "password"),
  };
  for (const [requests, bodies] of [[statements, [null, {}, ...falseSuccesses]], [accounts, [null, {}, { results: [] }]]]) {
    for (const [name, request] of Object.entries(requests)) {
      await t.test(name, async (t) => {
        for (const body of bodies) {
          const { c } = stage(t, { namespace: "app", fetch: async () => Response.json(body, { headers: { ETag: '"5f3a-2c1"' } }) });
          await assert.rejects(request(c), notFromServer, JSON.stringify(body));
        }
      });
    }
  }
});

test("a portal's page is no logout and no export", async (t) => {
  const fetch = async (url) => (url.endsWith("/exports") ? Response.json({ id: "1" }) : new Response("<html>"));
  const { c } = stage(t, { fetch, auth: { tokens: { accessToken: "a", refreshToken: "r", user: { id: "ana" } } } });
  await assert.rejects(c.exportData(), notFromServer);
  await assert.rejects(c.logout(), notFromServer);
});

test("a bound row is written again after a result that is not the server's", async (t) => {
  for (const body of falseSuccesses) {
    const { c, socket } = stage(t);
    c.bindRow("app.presence", { state: "here" }, { onError: () => undefined });
    const one = await socket(1);
    const { id, sql } = await one.got("query");
    one.say({ type: "result", id, ...body });
    const two = await socket(2);
    assert.equal((await two.got("query")).sql, sql);
    c.close();
  }
});
