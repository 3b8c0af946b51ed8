// Sends the public app requests that it must refuse, and checks that they change nothing.
import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { sign } from "@octokit/webhooks-methods";
import { Webhook } from "standardwebhooks";
import { enableTotp, payment, secret, startApp, stripeHeaders } from "./public-app.mjs";

/** Signs in at the provider without a browser. Returns a function that requests the callback, with the sign-in's cookie. */
async function reachCallback(app, login) {
  const cookies = new Map();
  const visit = async (url, form) => {
    const response = await fetch(url, {
      method: form ? "POST" : "GET", body: form, redirect: "manual", headers: { Cookie: [...cookies.values()].join("; ") },
    });
    if (!url.includes("/callback?")) for (const cookie of response.headers.getSetCookie()) cookies.set(cookie.split("=")[0], cookie.split(";")[0]);
    assert.ok(response.headers.has("Location"), await response.text());
    return new URL(response.headers.get("Location"), url).href;
  };
  const form = await visit(await visit(`${app.url}/v1/api/auth/oauth/google?redirect_to=${app.url}/`));
  const callback = await visit(await visit(form, new URLSearchParams({ login })));
  return async () => Object.fromEntries(new URLSearchParams(new URL(await visit(callback)).hash.slice(1)));
}

async function refusal(request, status, code) {
  const response = await request;
  const body = await response.text();
  assert.deepEqual([response.status, JSON.parse(body).error?.code], [status, code], body);
}

test("refusals", async (t) => {
  const app = await startApp(t, { KALAMDB_AUTH_EMAIL_CODES: "true", KALAMDB_AUTH_SIGNUP: "true" });
  const { server } = app;
  const ana = app.connect();
  await ana.signup("ana", secret, "ana@example.com");
  await ana.verifyEmail(await app.mail.next("ana@example.com", /verify_[\w-]+/));
  const data = () => Promise.all([
    server.rows("SELECT id, email, email_verified, guest, totp, providers FROM system.users ORDER BY id"),
    server.rows("SELECT id, cents FROM app.credits", "ana"),
  ]);
  const unchanged = async (refuse) => {
    const before = await data();
    await refuse();
    assert.deepEqual(await data(), before);
  };
  const exchange = (ticket) => fetch(`${app.url}/v1/api/auth/exchange`, {
    method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ ticket }),
  });
  const mailedCode = async (email) => {
    await ana.requestCode(email);
    return app.mail.next(email, /\b\d{6,}\b/);
  };

  await t.test("a reused state, authorization code or ticket", async () => {
    const callback = await reachCallback(app, "ben");
    const { kalam_ticket: ticket } = await callback();
    await unchanged(async () => assert.deepEqual(Object.keys(await callback()), ["kalam_error", "kalam_message"]));
    assert.equal((await exchange(ticket)).status, 200);
    await unchanged(async () => {
      assert.match((await callback()).kalam_message, /already been used/);
      await refusal(exchange(ticket), 401, "INVALID_CREDENTIALS");
    });
  });

  await t.test("a foreign redirect", () => unchanged(async () => {
    for (const page of ["https://elsewhere.invalid/", `${app.url}@elsewhere.invalid/`, `${app.url}0/`, "//elsewhere.invalid/"]) {
      const response = await fetch(`${app.url}/v1/api/auth/oauth/google?redirect_to=${encodeURIComponent(page)}`, { redirect: "manual" });
      assert.deepEqual([Math.floor(response.status / 100), response.headers.get("Location")], [4, null], page);
      assert.match((await response.json()).error.message, /redirect/);
    }
  }));

  await t.test("an unverified address that equals an account's", () => unchanged(async () => {
    const callback = await reachCallback(app, "ana?");
    await refusal(exchange((await callback()).kalam_ticket), 409, "ALREADY_EXISTS");
  }));

  await t.test("a reused code by mail", async () => {
    const code = await mailedCode("cleo@example.com");
    await app.connect().confirmCode("cleo@example.com", code);
    await unchanged(() => assert.rejects(app.connect().confirmCode("cleo@example.com", code), { code: "INVALID_CREDENTIALS" }));
  });

  await t.test("guessed codes by mail, and then the right one", () => unchanged(async () => {
    const code = await mailedCode("dora@example.com");
    const guesses = Array.from({ length: 10 }, (_, i) => String((Number(code) + i + 1) % 10 ** code.length).padStart(code.length, "0"));
    for (const guess of [...guesses, code]) {
      await assert.rejects(app.connect().confirmCode("dora@example.com", guess), { code: /^(INVALID_CREDENTIALS|RATE_LIMIT_EXCEEDED)$/ });
    }
  }));

  await t.test("a reused TOTP code, guessed ones, and then the right one", async () => {
    const db = app.connect();
    await db.signup("emil", secret);
    const { nextCode } = await enableTotp(db, secret);
    const code = nextCode();
    await db.login("emil", secret, code);
    await unchanged(async () => {
      await assert.rejects(db.login("emil", secret, code), { code: "INVALID_CREDENTIALS" });
      for (let i = 1; i <= 5; i++) {
        await assert.rejects(db.login("emil", secret, String((Number(code) + i) % 1e6).padStart(6, "0")), { code: /^(INVALID_CREDENTIALS|ACCOUNT_LOCKED)$/ });
      }
      await assert.rejects(db.login("emil", secret, nextCode()), { code: "ACCOUNT_LOCKED" });
    });
  });

  const standardSecret = `whsec_${Buffer.from("the 32 bytes of a test's secret.").toString("base64")}`;
  await server.sql(`CREATE WEBHOOK hub VERIFY github SECRET '${secret}' CALL app.paid;
    CREATE WEBHOOK standard VERIFY standard SECRET '${standardSecret}' CALL app.paid`);
  const signers = {
    payments: (body, time) => stripeHeaders(body, { timestamp: time }),
    hub: async (body) => ({ "X-Hub-Signature-256": await sign(secret, body) }),
    standard: (body, time, id = JSON.parse(body).id) => ({
      "webhook-id": id, "webhook-timestamp": time, "webhook-signature": new Webhook(standardSecret).sign(id, new Date(time * 1000), body),
    }),
  };
  for (const [name, headers] of Object.entries(signers)) {
    await t.test(`an old, altered, unsigned or repeated webhook: ${name}`, async () => {
      const [body, now] = [payment("ana", 100), Math.floor(Date.now() / 1000)];
      await unchanged(async () => {
        await refusal(app.hook(name, body.replace(": 100", ": 900"), await headers(body, now)), 401, "INVALID_CREDENTIALS");
        assert.equal(Math.floor((await app.hook(name, body)).status / 100), 4);
        if (name !== "hub") assert.equal((await app.hook(name, body, headers(body, now - 3600))).status, 401); // GitHub signs no time
      });
      const [, before] = await data();
      assert.equal((await app.hook(name, body, await headers(body, now))).status, 200);
      assert.equal((await data())[1].length, before.length + 1);
      await unchanged(async () => assert.equal((await app.hook(name, body, await headers(body, now + 1))).status, 200));
    });
  }

  await t.test("a user who writes their own credit", () => unchanged(async () => {
    await assert.rejects(ana.query("INSERT INTO credits (cents) VALUES (1)"), { code: "PERMISSION_DENIED" });
    await assert.rejects(ana.call("paid", [JSON.parse(payment("ana", 1))]), { code: "PERMISSION_DENIED" });
  }));

  await t.test("a path outside the folder", async () => {
    symlinkSync("../schema.sql", join(app.folder.dir, "public/link.sql"));
    for (const path of ["/../schema.sql", "/%2e%2e/schema.sql", "/..%2fschema.sql", "/..%5cschema.sql", "/link.sql"]) {
      // fetch would resolve the dots itself.
      const response = await new Promise((done, fail) => get({ host: "127.0.0.1", port: server.port, path }, done).on("error", fail));
      assert.doesNotMatch(await text(response), /whsec_/, path);
      assert.ok(response.statusCode >= 300 && response.statusCode < 500, `${path}: ${response.statusCode}`);
    }
  });

  await t.test("a flood of guests", async () => {
    const results = await Promise.allSettled(Array.from({ length: 60 }, () => app.connect().signInAsGuest()));
    const refused = results.filter(({ reason }) => reason?.code === "RATE_LIMIT_EXCEEDED");
    assert.deepEqual([refused.length, (await server.rows("SELECT id FROM system.users WHERE guest")).length], [30, 30]);
    await unchanged(() => assert.rejects(app.connect().signInAsGuest(), { code: "RATE_LIMIT_EXCEEDED", message: /auth\.signup_rate/ }));
    await ana.query("SELECT 1");
  });
});
