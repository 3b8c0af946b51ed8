// Uses a real server and the TypeScript client with the tokens of real providers: make providers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { betterAuth } from "better-auth";
import { memoryAdapter } from "better-auth/adapters/memory";
import { createAuthClient } from "better-auth/client";
import { jwtClient } from "better-auth/client/plugins";
import { toNodeHandler } from "better-auth/node";
import { jwt } from "better-auth/plugins";
import { createClient } from "../../../sdk/typescript/dist/index.js";
import { Server, until } from "../../../sdk/typescript/test/server.mjs";
import { listen } from "./listen.mjs";
import { api, clientId, startOIDC } from "./oidc.mjs";

async function startServer(t, issuers, env = {}) {
  const server = await Server.start(t, { KALAMDB_AUTH_ISSUERS: JSON.stringify(issuers), ...env });
  await server.sql("CREATE NAMESPACE app; CREATE USER TABLE app.notes (id INT PRIMARY KEY)");
  server.connect = (auth, options = {}) => {
    const db = createClient({ url: server.url, auth, ...options });
    t.after(() => db.close());
    return db;
  };
  server.me = (token) => server.connect({ token }, { maxAttempts: 1 }).me();
  return server;
}

/** Subscribes to the user's notes, and returns a function that waits for a number of them. */
function watch(db) {
  let count;
  db.live("SELECT id FROM app.notes", (rows) => (count = rows.length));
  return (want) => until(() => count === want, `${want} notes`, 20_000);
}

const refused = (message) => ({ code: "INVALID_CREDENTIALS", message });

test("oidc-provider: each algorithm, by discovery", async (t) => {
  const providers = {};
  for (const alg of ["RS256", "PS256", "ES256", "ES384", "EdDSA"]) providers[alg] = await startOIDC(t, alg);
  const server = await startServer(t, Object.entries(providers).map(([alg, p]) =>
    ({ name: alg.toLowerCase(), issuer: p.server.url, audience: [api, clientId] })));

  for (const [alg, provider] of Object.entries(providers)) {
    const tokens = await provider.signIn("auth0|123");
    for (const token of [tokens.access_token, tokens.id_token]) {
      assert.equal(JSON.parse(Buffer.from(token.split(".")[0], "base64url")).alg, alg);
      const { id, role } = await server.me(token);
      assert.deepEqual([id, role], [`${alg.toLowerCase()}:auth0|123`, "user"]);
    }
    const db = server.connect({ token: tokens.access_token });
    const notes = watch(db);
    await notes(0); // the same sub at another provider is another user
    await db.query("INSERT INTO app.notes VALUES (1)");
    await notes(1);
  }
});

test("oidc-provider: refused tokens create no account", async (t) => {
  const [provider, stranger] = [await startOIDC(t, "ES256"), await startOIDC(t, "ES256")];
  const server = await startServer(t, [{ name: "idp", issuer: provider.server.url, audience: api, azp: clientId }]);
  const { access_token: good, id_token: idToken } = await provider.signIn("ana");
  const unsigned = `${Buffer.from('{"alg":"none"}').toString("base64url")}.${good.split(".")[1]}.`;

  await assert.rejects(server.me(unsigned), refused(/alg is "none"/));
  await assert.rejects(server.me(idToken), refused(/aud claim/));
  await assert.rejects(server.me((await provider.signIn("ana", "https://mail.example/")).access_token), refused(/aud claim/));
  await assert.rejects(server.me((await provider.signIn("ana", null)).access_token), refused(/opaque/));
  await assert.rejects(server.me((await stranger.signIn("ana")).access_token), refused(/iss claim/));
  assert.deepEqual(await server.rows("SELECT id FROM system.users"), [{ id: "root" }]);
  assert.equal((await server.me(good)).id, "idp:ana");
});

test("oidc-provider: rotation and an outage", async (t) => {
  const provider = await startOIDC(t, "ES256");
  const server = await startServer(t, [{ name: "idp", issuer: provider.server.url, audience: api }]);
  const old = (await provider.signIn("ana")).access_token;
  await server.me(old);
  provider.rotate();
  const [ana, ben] = [(await provider.signIn("ana")).access_token, (await provider.signIn("ben")).access_token];
  await server.me(ana);
  await assert.rejects(server.me(old), refused(/kid/));

  provider.server.down = true;
  assert.equal((await server.me(ben)).id, "idp:ben");
  await server.crash(); // forgets the keys
  await assert.rejects(server.me(ana), { code: "ISSUER_UNAVAILABLE", retryable: true });

  const db = server.connect({ token: ana });
  const errors = [];
  db.onConnection((connected, error) => connected || errors.push(error));
  const notes = watch(db);
  await until(() => errors.some((e) => e?.code === "ISSUER_UNAVAILABLE"), "a refused socket", 20_000);
  provider.server.down = false;
  await notes(0);
});

test("oidc-provider: getToken renews the token of an open socket", async (t) => {
  const provider = await startOIDC(t, "EdDSA", 4);
  const server = await startServer(t, [{ name: "idp", issuer: provider.server.url, audience: api }],
    { KALAMDB_AUTH_ISSUER_LEEWAY: "1s" });
  const tokens = [];
  const db = server.connect({ getToken: async () => {
    tokens.push((await provider.signIn("ana")).access_token);
    return tokens.at(-1);
  } });
  const errors = [];
  db.onConnection((connected, error) => connected || errors.push(error));
  const notes = watch(db);
  await notes(0);
  await until(() => server.me(tokens[0]).then(() => false, (e) => e.code === "TOKEN_EXPIRED"), "the first token expires");
  await db.query("INSERT INTO app.notes VALUES (1)");
  await notes(1);
  assert.deepEqual(errors, []);
});

test("Better Auth, set up as in docs/access/providers.md", async (t) => {
  const app = await listen(t);
  app.handler = toNodeHandler(betterAuth({
    baseURL: app.url, secret: "a secret for Better Auth in tests, 0123456789",
    database: memoryAdapter({ user: [], session: [], account: [], verification: [], jwks: [] }),
    emailAndPassword: { enabled: true }, plugins: [jwt()], telemetry: { enabled: false },
  }));
  const server = await startServer(t,
    [{ name: "app", issuer: app.url, jwks_url: `${app.url}/api/auth/jwks`, audience: app.url }]);

  let cookie = "";
  const authClient = createAuthClient({
    baseURL: app.url, plugins: [jwtClient()],
    fetchOptions: { // a browser would keep the cookie and send the origin
      onRequest: ({ headers }) => {
        headers.set("Origin", app.url);
        headers.set("Cookie", cookie);
      },
      onResponse: ({ response }) => {
        cookie = response.headers.getSetCookie().map((c) => c.split(";")[0]).join("; ") || cookie;
      },
    },
  });
  const db = server.connect({ getToken: async () => (await authClient.token()).data?.token });
  await assert.rejects(db.me(), { code: "AUTH_REQUIRED" });

  const { data, error } = await authClient.signUp.email({ name: "Ana", email: "ana@example.com", password: "a long password" });
  assert.equal(error, null);
  const me = await db.me();
  assert.deepEqual([me.id, me.role], [`app:${data.user.id}`, "user"]);
  assert.ok(!me.email, "an unverified address is not stored");
  const notes = watch(db);
  await db.query("INSERT INTO app.notes VALUES (1)");
  await notes(1);
});
