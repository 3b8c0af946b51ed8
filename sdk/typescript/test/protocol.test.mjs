// Uses a fake WebSocket for the options and events that tests/conformance does not cover.
import assert from "node:assert/strict";
import { test } from "node:test";
import { change, rows, stage } from "./stage.mjs";
import { until } from "./server.mjs";

test("loadOlder needs a positive number and a running query", async (t) => {
  const stop = stage(t).c.live("SELECT", () => undefined);
  await assert.rejects(stop.loadOlder(0), { code: "INVALID_PARAMETER" });
  stop();
  await assert.rejects(stop.loadOlder(1), { code: "CANCELLED" });
});

test("half a commit is told again after a lost socket, and known commits are not", async (t) => {
  const { c, socket } = stage(t);
  const events = [];
  const s = c.subscribe("SELECT", (e) => events.push(e));
  const one = await socket(1);
  await one.got("subscribe");
  one.begin("s1", rows(1));
  one.say(change("s1", 101, "insert", { rows: rows(2) }),
    change("s1", 105, "insert", { rows: rows(3), commit: false }));
  one.say({ type: "progress", subscription_id: "s1", seq: "104" }); // not inside a commit
  assert.equal(s.cursor, "101");
  one.onclose({ code: 1006, reason: "" });
  const two = await socket(2);
  assert.equal((await two.got("subscribe")).subscription.options.from, "101");
  two.begin("s2", [], "101");
  two.say(change("s2", 101, "insert", { rows: rows(2) }), // known
    change("s2", 105, "insert", { rows: rows(3), commit: false }), change("s2", 106, "insert", { rows: rows(4) }),
    { type: "progress", subscription_id: "s2", seq: "999" },
    change("s1", 107, "insert", { rows: rows(5) })); // of the former socket
  assert.deepEqual(events.map((e) => e.rows.map((r) => r.id).join()), ["1", "2", "3", "4"]);
  assert.equal(s.cursor, "999");
});

test("what does not fit is read anew, and given up when it never fits", async (t) => {
  const { c, socket } = stage(t);
  let error;
  let calls = 0;
  c.live("SELECT", () => calls++, { onError: (e) => (error = e) });
  const one = await socket(1);
  for (let n = 1; n <= 4; n++) {
    await one.got("subscribe", n);
    one.begin(`s${n}`, rows(1));
    await until(() => calls === n, "the rows");
    one.say(change(`s${n}`, 200 + n, "delete", { old_values: [{ id: "7" }] }));
  }
  await until(() => error, "an error");
  assert.equal(error.code, "INTERNAL");
});

test("reasons decide whether to try again", async (t) => {
  for (const [policy, messages, code] of [
    ["replay", [{ type: "unsubscribed", reason: "slow_consumer" }], undefined],
    ["replay", [{ type: "unsubscribed", reason: "shutting_down" }], undefined],
    ["replay", [{ type: "error", code: "STORAGE_UNAVAILABLE", message: "" }], undefined],
    ["replay", [{ type: "error", code: "SUBSCRIPTION_LIMIT", message: "", retryable: true }], undefined],
    ["replay", [{ type: "error", code: "STATEMENT_TIMEOUT", message: "", retryable: true }], "STATEMENT_TIMEOUT"],
    ["replay", [{ type: "error", code: "CURSOR_TOO_OLD", message: "" }], undefined],
    ["disconnect", [{ type: "error", code: "SLOW_CONSUMER", message: "" }], "SLOW_CONSUMER"],
    ["replay", [{ type: "unsubscribed", reason: "access_revoked" }], "PERMISSION_DENIED"],
    ["replay", [{ type: "unsubscribed", reason: "killed" }], "CANCELLED"],
  ]) {
    const { c, socket } = stage(t);
    let error;
    const s = c.subscribe("SELECT", () => undefined, { policy, onError: (e) => (error = e) });
    const one = await socket(1);
    assert.equal((await one.got("subscribe")).subscription.options.policy, policy);
    one.begin("s1", rows(1));
    one.say(...messages.map((m) => ({ subscription_id: "s1", ...m })));
    if (code) {
      assert.equal(error?.code, code);
      assert.equal(s.cursor, "100");
    } else {
      const { options } = (await one.got("subscribe", 2)).subscription;
      assert.equal(options.from, messages[0].code === "CURSOR_TOO_OLD" ? undefined : "100");
      assert.equal(error, undefined);
    }
  }
});

test("a close frame without a code can end the queries", async (t) => {
  const { c, socket, sockets } = stage(t);
  let error;
  c.subscribe("SELECT", () => undefined, { onError: (e) => (error = e) });
  const one = await socket(1);
  await one.got("subscribe");
  one.onclose({ code: 1000, reason: '{"reconnect":false}' });
  assert.equal(error.code, "CANCELLED");
  assert.equal(sockets.length, 1);
});

test("a socket that tells of an error only is given up", async (t) => {
  const { c, socket } = stage(t);
  const states = [];
  c.onConnection((connected, e) => states.push(connected || e.code));
  c.subscribe("SELECT", () => undefined);
  const one = await socket(1);
  one.onopen = undefined;
  one.onerror({});
  await socket(2);
  assert.ok(states.includes("UNREACHABLE"), states.join());
});

test("an expired token is replaced once, and a refused one is final", async (t) => {
  const asked = [];
  const { c, socket } = stage(t, { auth: { getToken: (expired) => {
    asked.push(expired);
    return `t${asked.length}`;
  } } });
  let error;
  c.subscribe("SELECT", () => undefined, { onError: (e) => (error = e) });
  const one = await socket(1);
  assert.equal((await one.got("authenticate")).token, "t1");
  one.say({ type: "auth_error", code: "TOKEN_EXPIRED", message: "" });
  const two = await socket(2);
  assert.equal((await two.got("authenticate")).token, "t2");
  two.say({ type: "auth_success" });
  await two.got("subscribe");
  two.say({ type: "auth_expiring", expires_at: "2026-01-01T00:00:00Z" });
  assert.equal((await two.got("authenticate", 2)).token, "t3");
  assert.deepEqual(asked, [undefined, "t1", "t2"]);
  two.say({ type: "auth_error", code: "INVALID_CREDENTIALS", message: "no" });
  assert.equal(error.code, "INVALID_CREDENTIALS");
});

test("a group is named with what is asked of it", async (t) => {
  const bodies = [];
  const { c, socket } = stage(t, { group: "room", auth: { token: "t" }, onDisconnect: ["DELETE FROM a.b"],
    fetch: async (_, { body }) => {
      bodies.push(JSON.parse(body));
      return new Response('{"status":"success","results":[{"schema":[],"rows":[],"row_count":0}]}');
    } });
  for (const group of [undefined, "team", ""]) {
    await c.query("SELECT 1", [], group === undefined ? {} : { group });
    c.subscribe("SELECT 1", () => undefined, group === undefined ? {} : { group });
  }
  assert.deepEqual(bodies.map((b) => b.group), ["room", "team", undefined]);
  const one = await socket(1);
  assert.deepEqual((await one.got("authenticate")).on_disconnect, ["DELETE FROM a.b"]);
  one.say({ type: "auth_success" });
  await one.got("subscribe", 3);
  assert.deepEqual(one.sent.filter((m) => m.subscription).map((m) => m.subscription.group), ["room", "team", undefined]);
});
