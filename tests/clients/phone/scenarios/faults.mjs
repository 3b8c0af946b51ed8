// What a phone does to the template: it locks, fills up, loses its network, and kills the app.
import assert from "node:assert/strict";
import { wait } from "../../../../sdk/typescript/test/server.mjs";
import { attach, enterPassword, openRoom, password, send, startChat, stored } from "./chat.mjs";

/** The time in which the chat is fresh after a return to the foreground. */
const wakeMs = 5000;

/** @type {(text: string) => (request: import("../harness/network.mjs").Request) => boolean} */
const carries = (text) => ({ body }) => Boolean(body?.includes(text));

/** @param {import("../harness/network.mjs").Request} request */
const isRefresh = ({ url }) => url.endsWith("/auth/refresh");

async function keepAccountWithoutResponse({ screen, network }) {
  for (const label of ["Back", "Your account", "Keep your account"]) await screen.press(label);
  await screen.type("Email", "ben@example.com");
  await screen.type("Password", password);
  network.failNext("lose-response", ({ url }) => url.endsWith("/upgrade"));
  await screen.press("Save");
}

/** @type {Record<string, import("./chat.mjs").Scenario>} */
export const scenarios = {
  async "a guest outlasts a start with a locked keychain"(t, build, platform) {
    // The guest has the other platform.
    const { server, ben, assertSent } = await startChat(t, build, platform === "ios" ? "android" : "ios");
    ben.setOnline(false);
    await send(ben, "Before the lock");
    await stored(ben, "Before the lock");
    ben.kill();
    ben.setOnline(true);
    const login = new Map(ben.keychain.items);
    ben.keychain.locked = true;
    ben.launch("background");
    await ben.screen.shows("Waiting for your saved login");
    assert.deepEqual(ben.keychain.items, login);

    ben.keychain.locked = false;
    ben.foreground();
    await ben.screen.shows("Trip", wakeMs);
    await openRoom(ben);
    await assertSent(ben, ["Before the lock"]);
    assert.equal((await server.rows("SELECT DISTINCT user_id FROM system.group_members")).length, 2);
  },

  async "stored rows give way to unsent messages in a full store"(t, build, platform) {
    const { ana, ben, assertSent } = await startChat(t, build, platform);
    const longTexts = (name, length) => Array.from({ length }, (_, i) => `${name} ${i} `.padEnd(3000, "."));
    const [read, unsent] = [longTexts("read", 6), longTexts("unsent", 4)];
    for (const text of read) await send(ben, text);
    await stored(ana, read.at(-1));
    ana.setOnline(false);
    ana.storage.capacity = ana.storage.size;
    for (const text of unsent) {
      await send(ana, text);
      await stored(ana, text);
    }
    ana.launch();
    ana.setOnline(true);
    await openRoom(ana);
    await assertSent(ana, [...read, ...unsent]);
  },

  async "a store without any space is reported, and messages still go out"(t, build, platform) {
    const { ana, assertSent } = await startChat(t, build, platform);
    ana.setOnline(false);
    ana.storage.capacity = 0;
    await send(ana, "Only in memory");
    await ana.screen.shows("This device can't store your messages");
    ana.setOnline(true);
    await assertSent(ana, ["Only in memory"]);
  },

  async "the foreground replaces a dead socket and a stalled request"(t, build, platform) {
    const { ana, ben, assertSent } = await startChat(t, build, platform);
    const want = [];
    for (const fault of ["stall", "stall-response"]) {
      const stall = ana.network.failNext(fault, carries(`Sent with ${fault}`));
      await send(ana, `Sent with ${fault}`);
      await ana.screen.until(() => stall.happened, "a stalled request");
      ana.network.silenceSockets();
      await ana.background();
      await send(ben, `Missed in ${fault}`);
      await ben.screen.hides("Sending…");

      ana.foreground();
      await ana.screen.until(() => ana.screen.text.includes(`Missed in ${fault}`) && !ana.screen.text.includes("Sending…")
        && ben.screen.text.includes(`Sent with ${fault}`), "both phones are up to date", wakeMs);
      const texts = [`Sent with ${fault}`, `Missed in ${fault}`];
      want.push(...fault === "stall" ? texts.reverse() : texts);
    }
    await assertSent(ana, want);
  },

  async "a killed app loses and doubles no stored message"(t, build, platform) {
    const { ana, assertSent } = await startChat(t, build, platform);
    const failRequest = (fault) => (text) => {
      const failure = ana.network.failNext(fault, carries(text));
      return () => failure.happened;
    };
    /** Each of these prepares a moment, and returns a function that reports whether it has come. */
    const moments = {
      "as it is stored"(text) {
        ana.storage.onWrite = (_, value) => value.includes(text) && ana.kill();
        return () => ana.app.signal.aborted;
      },
      "before the server has it": failRequest("stall"),
      "before the response": failRequest("stall-response"),
      "after a lost response": failRequest("lose-response"),
      "before it leaves the outbox"(text) {
        ana.storage.onRemove = (_, value) => value?.includes(text) && ana.kill();
        return () => ana.app.signal.aborted;
      },
    };
    for (const [moment, prepare] of Object.entries(moments)) {
      const hasCome = prepare(moment);
      await ana.screen.type("Message", moment);
      await ana.screen.press("Send");
      await ana.screen.until(hasCome, moment);
      ana.storage.onWrite = ana.storage.onRemove = undefined;
      await openRoom(ana.launch());
      await ana.screen.shows(moment);
      await ana.screen.hides("Sending…");
    }
    await assertSent(ana, Object.keys(moments));
  },

  async "a photo is stored once although the app is killed before the response"(t, build, platform) {
    const { server, ana, assertSent } = await startChat(t, build, platform);
    const upload = ana.network.failNext("stall-response", carries("some pixels"));
    await attach(ana, "file:///cache/beach.png", Buffer.from("some pixels"));
    await send(ana, "The beach");
    await ana.screen.until(() => upload.happened, "the server has the photo");
    await openRoom(ana.launch());
    await assertSent(ana, ["The beach"]);
    assert.equal((await server.rows("SELECT id FROM app.*.user_files")).length, 1);
  },

  async "a lost response to deleting the account leaves nothing on the phone"(t, build, platform) {
    const { ana, ben } = await startChat(t, build, platform);
    await attach(ana, "file:///cache/me.png", Buffer.from("some pixels"));
    await send(ana, "Goodbye");
    await ben.screen.shows("Goodbye");
    const lost = ana.network.failNext("lose-response", carries("ERASE"));
    for (const label of ["Back", "Your account", "Delete account", "Yes, delete my account"]) await ana.screen.press(label);
    await ana.screen.shows("Continue as a guest");
    const device = () => [...ana.storage.items.keys(), ...ana.files.items.keys()].filter((key) => /ana/.test(key));
    await ana.screen.until(() => device().length === 0, "the phone has nothing of the account");
    assert.ok(lost.happened);
    assert.doesNotMatch(ana.screen.text, /wrong/);
  },

  async "a guest whose response to keeping the account is lost stays signed in"(t, build, platform) {
    const { ben } = await startChat(t, build, platform);
    await keepAccountWithoutResponse(ben);
    await ben.screen.shows("Turn on notifications");
    await ben.screen.shows("ben@example.com");
    ben.kill();
    await openRoom(ben.launch());
  },

  async "a guest who can't be signed in again after keeping the account is told to sign in"(t, build, platform) {
    const { ben } = await startChat(t, build, platform);
    let loginFails = true;
    for (let i = 0; i < 100; i++) ben.network.failNext("lose-response", ({ url }) => loginFails && url.endsWith("/login"));
    await keepAccountWithoutResponse(ben);
    await ben.screen.shows("Sign in again, with your new password");
    loginFails = false;
    await enterPassword(ben, "ben@example.com", "Sign in");
    await openRoom(ben);
  },

  async "a vanished photo, and leaving a room offline, are explained"(t, build, platform) {
    const { ben } = await startChat(t, build, platform);
    await attach(ben, "file:///cache/a.png", Buffer.from("some pixels"));
    ben.files.items.clear();
    await ben.screen.press("Send");
    await ben.screen.shows("The photo is no longer on this device.");
    await ben.screen.press("Remove the photo");

    ben.setOnline(false);
    await attach(ben, "file:///cache/b.png", Buffer.from("some pixels"));
    await send(ben, "The beach");
    await stored(ben, "The beach");
    await ben.screen.shows("You are offline");
    for (const label of ["Room options", "Leave room", "Yes, leave"]) await ben.screen.press(label);
    await ben.screen.shows("This needs a connection.");
    ben.kill();
    ben.files.items.clear();
    ben.setOnline(true);
    await ben.launch().screen.shows("was not sent. The photo is no longer on this device.");
  },

  async "a login outlasts lost responses to a rotated refresh token"(t, build, platform) {
    const { ana, assertSent } = await startChat(t, build, platform, { KALAMDB_AUTH_ROTATE_REFRESH_TOKENS: "true", KALAMDB_AUTH_ACCESS_TTL: "10s" });
    const lost = ana.network.failNext("stall-response", isRefresh);
    await ana.screen.until(() => lost.happened, "a refresh");
    ana.kill();
    await wait(61_000); // until then, the server accepts the old token from anybody
    const lostAgain = ana.network.failNext("lose-response", isRefresh);
    await openRoom(ana.launch());
    await assertSent(ana, []);
    assert.ok(lostAgain.happened);
  },
};
