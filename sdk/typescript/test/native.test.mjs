// An app's sign-in with a provider, its push token, and deleting the account.
import assert from "node:assert/strict";
import { createHash, generateKeyPairSync, randomBytes, randomUUID, sign } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { createClient } from "../dist/index.js";
import { connectApp } from "../dist/react-native/index.js";
import { sha256 } from "../dist/react-native/sha256.js";
import { appServer, Device, secret } from "./device.mjs";
import { until } from "./server.mjs";
import { totpCode } from "./totp.mjs";

const redirectTo = "com.example.chat://signed-in";

/** Starts an OpenID provider that signs in whoever `login_hint` names, and refuses if there is none. */
async function startProvider(t) {
  const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const provider = {
    idToken(claims) {
      const iat = Math.floor(Date.now() / 1000);
      const text = [{ alg: "RS256", kid: "1" }, { iss: provider.issuer, iat, exp: iat + 600, ...claims }]
        .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
      return `${text}.${sign("sha256", Buffer.from(text), privateKey).toString("base64url")}`;
    },
  };
  const server = createServer(async (request, response) => {
    const { issuer } = provider;
    const { pathname, searchParams } = new URL(request.url, issuer);
    if (pathname === "/authorize") {
      const { redirect_uri, state, nonce, login_hint } = Object.fromEntries(searchParams);
      const result = login_hint ? { code: provider.idToken({ aud: "web", sub: login_hint, nonce }) } : { error: "access_denied" };
      return response.writeHead(302, { Location: `${redirect_uri}?${new URLSearchParams({ state, ...result })}` }).end();
    }
    const form = new URLSearchParams((await request.toArray()).join(""));
    response.setHeader("Content-Type", "application/json");
    return response.end(JSON.stringify({
      "/keys": { keys: [{ ...publicKey.export({ format: "jwk" }), kid: "1", alg: "RS256" }] },
      "/token": { id_token: form.get("code"), access_token: "unused", token_type: "Bearer" },
    }[pathname] ?? { issuer, jwks_uri: `${issuer}/keys`, authorization_endpoint: `${issuer}/authorize`, token_endpoint: `${issuer}/token` }));
  });
  await new Promise((done) => server.listen(0, "127.0.0.1", done));
  t.after(() => server.close().closeAllConnections());
  provider.issuer = `http://127.0.0.1:${server.address().port}`;
  return provider;
}

/** Follows redirects with their cookies, as the system's browser does, until one leads to the app. */
async function open(url) {
  const cookies = [];
  while (url.startsWith("http:")) {
    const { headers } = await fetch(url, { redirect: "manual", headers: { Cookie: cookies.join("; ") } });
    cookies.push(...headers.getSetCookie().map((cookie) => cookie.split(";")[0]));
    url = headers.get("Location");
  }
  return url;
}

/** Replaces the platform's crypto with what Expo has, until the test ends. */
function useHermes(t, expo) {
  const before = Object.getOwnPropertyDescriptor(globalThis, "crypto");
  Object.defineProperty(globalThis, "crypto", { value: undefined, configurable: true });
  globalThis.expo = expo;
  t.after(() => {
    Object.defineProperty(globalThis, "crypto", before);
    delete globalThis.expo;
  });
}

test("sha256 agrees with Node's", () => {
  for (let length = 0; length < 200; length++) {
    const bytes = randomBytes(length);
    assert.deepEqual(Buffer.from(sha256(bytes)), createHash("sha256").update(bytes).digest());
  }
});

test("an app", async (t) => {
  const provider = await startProvider(t);
  const server = await appServer(t, "CREATE TABLE app.m (id INT PRIMARY KEY)", {
    KALAMDB_AUTH_GUESTS: "true", KALAMDB_AUTH_SIGNUP_RATE: "1000", KALAMDB_AUTH_REDIRECT_URLS: redirectTo, KALAMDB_FLOWS_PUSH_EXPO: "true",
    KALAMDB_AUTH_EMAIL_CODES: "true",
    KALAMDB_FLOWS_PUSH_EXPO_URL: provider.issuer, // nothing is sent
    KALAMDB_AUTH_USER_GROUPS: "true",
    KALAMDB_AUTH_OAUTH: JSON.stringify([
      { name: "id", provider: "oidc", issuer: provider.issuer, client_id: "web", client_secret: "s", native_client_ids: ["app"] }]),
  }, ["--dev"]); // which logs mails
  const start = () => {
    const db = createClient({ url: server.url });
    t.after(connectApp(db, { AppState: { addEventListener: () => undefined } }));
    return db;
  };
  const nativeToken = (sub, nonce = randomUUID()) =>
    ({ nonce, idToken: provider.idToken({ aud: "app", sub, nonce: createHash("sha256").update(nonce).digest("hex") }) });

  await t.test("keeps a guest who signs in by a browser, without crypto, and an ID token opens that account", async (t) => {
    useHermes(t, { uuidv4: randomUUID });
    const db = start();
    const { id } = await db.signInAsGuest();
    const user = await db.signInWith("id", { redirectTo, open, login_hint: "first" });
    assert.deepEqual([user.id, Boolean(user.guest)], [id, false]);
    const options = { ...nativeToken("first"), authorizationCode: null, fullName: { givenName: null, familyName: null } };
    assert.equal((await start().signInWithIdToken("id", options)).id, id);
  });

  await t.test("keeps a guest who signs in by an ID token", async () => {
    const db = start();
    const { id } = await db.signInAsGuest();
    await assert.rejects(db.signInWithIdToken("id", { ...nativeToken("second"), nonce: randomUUID() }), { code: "INVALID_CREDENTIALS" });
    assert.equal((await db.signInWithIdToken("id", nativeToken("second"))).id, id);
  });

  const mailedCodes = () => [...readFileSync(join(server.dir, "log"), "utf8").matchAll(/sign in: (\d{6}) /g)];
  const waysToKeepAGuest = {
    "an ID token": (db, name) => db.signInWithIdToken("id", nativeToken(name)),
    "a ticket": (db, name) => db.signInWith("id", { redirectTo, open, login_hint: name }),
    "a password": (db, name) => db.upgrade(`${name}@example.com`, secret),
    async "a mailed code"(db, name) {
      const { length } = mailedCodes();
      await db.requestCode(`${name}@example.com`);
      const [, code] = await until(() => mailedCodes()[length], "a mail with a code");
      return db.confirmCode(`${name}@example.com`, code);
    },
  };
  /** Starts a guest's client. The responses of the routes that `network.loses` matches don't arrive. */
  const startGuest = async (t, isOffline) => {
    const device = new Device(t, server);
    const network = { loses: undefined };
    const options = { maxAttempts: 2, async fetch(url, init) {
      const response = await device.fetch(url, init);
      if (network.loses?.test(url)) throw new TypeError("the response was lost");
      return response;
    } };
    const db = isOffline ? device.client(options) : createClient({ url: server.url, ...options });
    t.after(connectApp(db, { AppState: { addEventListener: () => undefined } }));
    return { db, device, network, id: (await db.signInAsGuest()).id };
  };

  for (const [way, signIn] of Object.entries(waysToKeepAGuest)) {
    for (const isOffline of [false, true]) {
      await t.test(`keeps a guest${isOffline ? " and its unsent writes" : ""} after a lost response to ${way}`, async (t) => {
        const { db, device, network, id } = await startGuest(t, isOffline);
        device.intercept = () => Promise.reject(new TypeError("offline"));
        const write = isOffline && db.mutate("INSERT INTO m VALUES (7)");
        await write.stored;
        network.loses = /\/(exchange|upgrade|confirm|login)$/;
        await assert.rejects(signIn(db, id), { code: "UNREACHABLE" });
        network.loses = undefined;
        if (isOffline) await assert.rejects(db.auth.refresh(), { code: "INVALID_CREDENTIALS" }); // as in the background
        device.intercept = () => undefined;
        const needsLogin = way === "a password" && !isOffline;
        if (needsLogin) await assert.rejects(signIn(db, id), /log in again/);
        const user = await (needsLogin ? db.login(`${id}@example.com`, secret) : signIn(db, id));
        assert.deepEqual([user.id, Boolean(user.guest), (await db.me()).id], [id, false, id]);
        await write;
        assert.equal((await server.rows("SELECT id FROM app.m", id)).length, isOffline ? 1 : 0);
      });
    }
  }

  await t.test("does not leave a guest behind whose login can't be checked, or has ended otherwise", async (t) => {
    const { db, network, id } = await startGuest(t, true);
    const signIn = waysToKeepAGuest["an ID token"];
    await server.sql(`ALTER USER '${id}' ACCOUNT LOCK`);
    await assert.rejects(signIn(db, id), { code: "ACCOUNT_SUSPENDED" });
    await server.sql(`ALTER USER '${id}' ACCOUNT UNLOCK`);
    network.loses = /\/refresh$/;
    await assert.rejects(signIn(db, id), { code: "UNREACHABLE" });
    network.loses = undefined;
    assert.equal((await signIn(db, id)).id, id);

    const [dropped, other] = [await startGuest(t, true), await startGuest(t)];
    await other.db.upgrade("other@example.com", secret);
    await server.sql(`DROP USER '${dropped.id}'`);
    await assert.rejects(dropped.db.upgrade("other@example.com", secret), { code: "INVALID_CREDENTIALS" });
  });

  await t.test("links an identity once it has the password", async () => {
    const [ana, ben] = [start(), start()];
    await Promise.all([ana.login("ana", secret), ben.login("ben", secret)]);
    await assert.rejects(ana.link("id", { redirectTo, open, login_hint: "ana" }));
    await ana.finishSignIn({ password: secret });
    await ben.signInWithIdToken("id", { ...nativeToken("ben"), link: true, password: secret });
    for (const id of ["ana", "ben"]) assert.equal((await start().signInWithIdToken("id", nativeToken(id))).id, id);
  });

  await t.test("is asked for a second factor, with an ID token and by a browser", async () => {
    const owner = start();
    const { id } = await owner.signInWithIdToken("id", nativeToken("careful"));
    const [first, second] = await owner.totp.confirm(totpCode((await owner.totp.begin()).secret));
    const [native, token] = [start(), nativeToken("careful")];
    await assert.rejects(native.signInWithIdToken("id", token), { code: "MFA_REQUIRED" });
    await assert.rejects(native.signInWithIdToken("id", { ...token, mfaCode: "wrong" }), { code: "INVALID_CREDENTIALS" });
    assert.equal((await native.signInWithIdToken("id", { ...token, mfaCode: first })).id, id);
    const browser = start();
    await assert.rejects(browser.signInWith("id", { redirectTo, open, login_hint: "careful" }), { code: "MFA_REQUIRED" });
    await assert.rejects(browser.finishSignIn({ mfaCode: "wrong" }), { code: "INVALID_CREDENTIALS" });
    assert.equal((await browser.finishSignIn({ mfaCode: second })).id, id);
  });

  await t.test("is told why a sign-in has not happened", async (t) => {
    const db = start();
    assert.equal(await db.signInWith("id", { redirectTo, open: async () => null }), undefined);
    await assert.rejects(db.signInWith("id", { redirectTo, open }), { code: "PERMISSION_DENIED" });
    await assert.rejects(db.signInWith("id", { redirectTo, open: async () => redirectTo }), /has no ticket/);
    await assert.rejects(db.signInWith("id", { open }), /needs the option redirectTo/);
    await assert.rejects(db.signInWith("id"), /the option open/);
    await assert.rejects(createClient({ url: server.url }).signInWith("id", { redirectTo, open }), /connectApp/);
    useHermes(t, undefined);
    await assert.rejects(db.signInWith("id", { redirectTo, open }), /secure random numbers/);
  });

  await t.test("has its push token registered for new logins, but not for another user", async () => {
    const requests = [];
    const db = createClient({ url: server.url, async fetch(url, init) {
      const response = await fetch(url, init);
      if (url.endsWith("/push")) requests.push(`${init.method} ${response.status}`);
      return response;
    } });
    const device = { kind: "expo", token: "ExponentPushToken[xxxxxxxxxxxxxxxxxxxxxx]" };
    const after = async (...want) => {
      await until(() => requests.length >= want.length, want.join());
      assert.deepEqual(requests.splice(0), want);
      return (await server.rows("SELECT * FROM system.push_subscriptions")).length;
    };
    await db.login("ana", secret);
    await db.push.register(device);
    assert.equal(await after("POST 200"), 1);
    await db.changePassword(secret, `${secret}!`);
    assert.equal(await after("POST 200"), 1);
    await db.login("ben", secret);
    assert.equal(await after("POST 200", "DELETE 200"), 0);
    await Promise.all([db.push.register(device), db.push.disable()]);
    assert.equal(await after("POST 200", "DELETE 200"), 0);
    await db.push.register(device);
    const restarted = start();
    await restarted.login("ben", secret);
    await restarted.push.disable(device);
    assert.equal(await after("POST 200"), 0);
  });

  await t.test("deletes its user's account, and all that the device has of it", async (t) => {
    const device = new Device(t, server);
    const db = await device.login("ben", { group: "room" });
    await db.mutate("INSERT INTO m VALUES (1)");
    await db.query("CREATE GROUP", [], { group: "" });
    await db.deleteAccount();
    await until(async () => (await server.rows("SELECT id FROM system.groups")).length === 1, "only the shared group is left");
    await until(() => device.items.size === 0, "an empty device");
    await until(async () => (await server.rows("SELECT * FROM system.erasures")).length === 2, "erasures of the user and the group");
    await assert.rejects(db.login("ben", secret), { code: "INVALID_CREDENTIALS" });
  });
});
