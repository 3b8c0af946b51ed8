// How the template gets over an offline sign-out, a damaged login and an update of the app.
import assert from "node:assert/strict";
import { totpCode } from "../../../../sdk/typescript/test/totp.mjs";
import { createClient } from "../../../../sdk/typescript/dist/index.js";
import { attach, enterPassword, openRoom, password, send, startChat, stored } from "./chat.mjs";

/** @type {Record<string, import("./chat.mjs").Scenario>} */
export const scenarios = {
  async "a sign-out without a network ends the notifications at the next start"(t, build, platform) {
    const { server, ana } = await startChat(t, build, platform);
    for (const label of ["Back", "Your account", "Turn on notifications"]) await ana.screen.press(label);
    await ana.screen.shows("Notifications are on");
    ana.setOnline(false);
    await ana.screen.press("Sign out");
    await ana.screen.press("Yes, sign out");
    await ana.screen.shows("You are signed out on this device");
    await ana.screen.until(() => ana.keychain.items.values().every((value) => value.includes("refreshTokens")), "only the logout is saved");
    ana.kill();
    const subscriptions = async () => (await server.rows("SELECT * FROM system.push_subscriptions")).length;
    assert.equal(await subscriptions(), 1);
    ana.setOnline(true);
    await ana.launch().screen.shows("Continue as a guest");
    await ana.screen.until(() => ana.keychain.items.size === 0, "the logout is complete");
    assert.equal(await subscriptions(), 0);
  },

  async "an app that is ended as a sign-out begins deletes the unsent photo at the next start"(t, build, platform) {
    const { ana } = await startChat(t, build, platform);
    ana.setOnline(false);
    await attach(ana, "file:///cache/tunnel.png", Buffer.from("a photo"));
    await send(ana, "A tunnel");
    await stored(ana, "A tunnel");
    for (const label of ["Back", "Your account", "Sign out"]) await ana.screen.press(label);
    ana.storage.onWrite = (key) => key.endsWith("/logouts") && ana.kill();
    await ana.screen.press("Yes, sign out");
    await ana.screen.until(() => ana.app.signal.aborted, "the app is ended");
    ana.storage.onWrite = undefined;
    await ana.launch().screen.shows("Continue as a guest");
    await hasNothingOfAna(ana);
  },

  async "an app that is ended while the account is deleted leaves nothing after the next start"(t, build, platform) {
    const { ana, ben } = await startChat(t, build, platform);
    await attach(ana, "file:///cache/me.png", Buffer.from("a photo"));
    await send(ana, "Goodbye");
    await ben.screen.shows("Goodbye");
    ana.network.silenceSockets();
    const lost = ana.network.failNext("stall-response", ({ body }) => String(body).includes("ERASE"));
    for (const label of ["Back", "Your account", "Delete account", "Yes, delete my account"]) await ana.screen.press(label);
    await ana.screen.until(() => lost.happened, "the server has erased the account");
    await ana.launch().screen.shows("Continue as a guest");
    await hasNothingOfAna(ana);
  },

  async "a damaged login can be discarded, and the sign-in asks for a second factor"(t, build, platform) {
    const { server, ana } = await startChat(t, build, platform);
    ana.kill();
    const owner = createClient({ url: server.url, auth: { user: "ana", password } });
    const [recoveryCode] = await owner.totp.confirm(totpCode((await owner.totp.begin(password)).secret));
    const { items } = ana.keychain;
    const [[loginKey, login]] = items;
    const get = items.get.bind(items);
    items.get = (key) => (key === loginKey && get(key) === login ? assert.fail("Could not decrypt the value") : get(key));
    await ana.launch().screen.press("Start over");
    await ana.screen.press("Yes, discard it");
    await enterPassword(ana, "ana", "Sign in");
    await ana.screen.type(/recovery code/, "wrong");
    await ana.screen.press("Confirm");
    await ana.screen.shows("The code is wrong");
    await ana.screen.type(/recovery code/, recoveryCode);
    await ana.screen.press("Confirm");
    await openRoom(ana);
  },

  async "a waiting photo is sent after an update has moved the app's documents"(t, build, platform) {
    const { ana, assertSent } = await startChat(t, build, platform);
    const photo = Buffer.from("a photo");
    ana.setOnline(false);
    await attach(ana, "file:///cache/tunnel.png", photo);
    await send(ana, "A tunnel");
    await stored(ana, "A tunnel");
    ana.kill();
    // The imitation's folder can't move, so the stored address becomes that of an earlier one.
    for (const [key, value] of ana.storage.items) ana.storage.items.set(key, value.replaceAll("///documents/", "///earlier/"));
    await stored(ana, "file:///earlier/");
    await openRoom(ana.launch());
    const unsent = await ana.screen.until(() => ana.screen.find("Photo"), "the unsent photo");
    assert.deepEqual(ana.files.read(unsent.props.source[0].uri), photo);
    ana.setOnline(true);
    await assertSent(ana, ["A tunnel"]);
  },
};

/** @param {import("../harness/phone.mjs").Phone} phone */
function hasNothingOfAna({ screen, storage, files }) {
  return screen.until(() => ![...storage.items.keys(), ...files.items.keys()].some((key) => /ana|logouts/.test(key)), "the phone has nothing of the account");
}
