import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../../sdk/typescript/test/server.mjs";
import { App } from "./app.mjs";
import { checkPage, click, enter, gone, message, phone, say, see, thread } from "./page.mjs";

const onPhone = { viewport: phone, hasTouch: true };

/** Waits until a message is marked as the one that was found, and is scrolled into view. */
async function found(page, text) {
  const row = page.locator("article[aria-current]").filter({ hasText: text });
  await until(async () => {
    const box = await row.boundingBox();
    return box && box.y > 50 && box.y + box.height < phone.height - 50;
  }, `"${text}" in view`);
}

test("team chat on a phone", async (t) => {
  const app = await App.start(t);
  const step = app.steps(t);
  const asBen = app.clientOf("ben");
  const page = await app.open(app.url, onPhone);
  const fill = (label, text) => page.getByLabel(label, { exact: true }).fill(text);
  const home = () => page.evaluate(() => location.assign("#"));
  const hits = page.getByRole("dialog").getByRole("link");

  async function search(words) {
    await home();
    await click(page, "Search messages");
    await fill("Words to find", words);
  }

  async function signIn(user, password) {
    await fill("Username or email address", user);
    await fill("Password", password);
    await click(page, "Sign in");
  }

  async function signOut() {
    await click(page, "Your profile");
    await click(page, "Sign out");
  }

  async function askForReset(email) {
    await click(page, "Forgot password?");
    await fill("Email address", email);
    await click(page, "Send the link");
  }

  async function signUp(user, email) {
    await fill("Full name", "Zoe Park");
    await fill("Username", user);
    await page.getByLabel("Email address").fill(email);
    await fill("Password", "the first password");
    await click(page, "Sign up");
  }

  await step("a user signs up with an address, confirms it and changes it", async () => {
    await click(page, "Create an account");
    await signUp("zoë", "ana@example.com");
    await see(page, "Another account has that email address.");
    await checkPage(page, "sign-up");
    await signUp("zoë", "old@example.com");
    await see(page, "Join or create a room");
    await checkPage(page, "welcome");
    await page.goto(await app.nextLink("old@example.com", "verify"));
    await see(page, "Confirm your address");
    await checkPage(page, "confirm-address");
    await click(page, "Confirm");
    await click(page, "Continue");
    await click(page, "Your profile");
    await click(page, "Edit your email address");
    await fill("Email address", "zoe@example.com");
    await fill("Your password", "the first password");
    await checkPage(page, "email");
    await click(page, "Send a confirmation link");
    await page.goto(await app.nextLink("zoe@example.com", "verify"));
    await click(page, "Confirm");
    await click(page, "Continue");
    await click(page, "Your profile");
    await see(page, "zoe@example.com");
    assert.equal(await page.getByText("Not confirmed").count(), 0);
    await click(page, "Sign out");
  });

  await step("a mailed link resets a forgotten password, once", async () => {
    await askForReset("zoe@example.com");
    await see(page, "printed in the terminal");
    await checkPage(page, "mail-sent");
    const address = await app.nextLink("zoe@example.com", "reset");
    await page.goto(address);
    await page.getByLabel("New password").fill("the second password");
    await checkPage(page, "new-password");
    await click(page, "Change password");
    await see(page, "Your password is changed");
    await checkPage(page, "password-changed");
    await click(page, "Continue");
    await signIn("zoe@example.com", "the first password");
    await see(page, "The username or password is wrong.");

    await page.goto(address);
    await page.getByLabel("New password").fill("the third password");
    await click(page, "Change password");
    await see(page, "This link no longer works");
    await checkPage(page, "used-link");
    await click(page, "Get a new link");
    await click(page, "Back to sign-in");
    await signIn("zoe@example.com", "the second password");
    await see(page, "Zoe Park");
    await signOut();
  });

  await step("the owner of an address disowns a stranger's account, or is warned after a reset", async () => {
    const openResetLink = async (user, email) => {
      const body = JSON.stringify({ user, email, password: "a stranger's password" });
      const headers = { "Content-Type": "application/json" };
      assert.ok((await fetch(`${app.databaseUrl}/v1/api/auth/signup`, { method: "POST", headers, body })).ok);
      await askForReset(email);
      await page.goto(await app.nextLink(email, "reset"));
    };
    await openResetLink("stranger1", "yan@example.com");
    await click(page, "I did not create this account");
    await see(page, "Your address is free again");
    await checkPage(page, "disowned");
    await click(page, "Back to Team chat");

    await openResetLink("stranger2", "xia@example.com");
    await page.getByLabel("New password").fill("the second password");
    await click(page, "Change password");
    await see(page, "somebody else may have made it");
    await checkPage(page, "reset-warning");
    await click(page, "Continue");
  });

  await step("search finds all the words in the user's own rooms, and shows them as text", async () => {
    const secret = await asBen.groups.create({ name: "secret" });
    await asBen.query("INSERT INTO messages (text) VALUES ('Thursday is a surprise')", [], { group: secret });
    const direct = await asBen.groups.openDirect("ana");
    const html = "<img src=x onerror=alert(1)> &amp; <mark>don't</mark> café 東京都";
    await asBen.query("INSERT INTO messages (text) VALUES ($1)", [html], { group: direct });
    await click(page, "ana");
    await search("");
    await see(page, "Find a message");
    await checkPage(page, "search-start");
    await fill("Words to find", "thursd");
    await see(page, "2 messages");
    assert.deepEqual(await hits.locator(".passage").allInnerTexts(), [
      "We ship on Thursday. What is still open?",
      "Ramen on Thursday, anyone?",
    ]);
    await checkPage(page, "search");
    for (const [words, marks] of [
      ['-(shipping "THURSDAY*', ["ship", "Thursday"]],
      ["cafe don't", ["don't", "café"]],
      ["京都", ["京都"]],
    ]) {
      await fill("Words to find", words);
      await hits.locator("mark").getByText(marks[0]).waitFor();
      assert.deepEqual(await hits.locator("mark").allInnerTexts(), marks);
    }
    assert.equal(await hits.locator(".passage").innerText(), html);
    await fill("Words to find", "surprise");
    await see(page, "No messages found");
    await checkPage(page, "search-nothing");
    await click(page, "Close");
  });

  await step("a result opens its message, however far back in a room or thread", async () => {
    const group = await asBen.groups.create({ name: "history" });
    const insert = (name, parent) =>
      asBen.query(
        `INSERT INTO messages (text, thread) VALUES ${Array.from({ length: 200 }, (_, i) => `('${name} n${i}.', $1)`)}
        RETURNING id`,
        [parent],
        { group },
      );
    await insert("answer", (await insert("note", null)).rows[100].id);
    await app.clientOf("ana").groups.joinByInvite(await asBen.groups.invite(group));
    await search("note");
    await see(page, "The newest 50 messages");
    await fill("Words to find", "n40 note");
    await see(page, /^1 message$/);
    await hits.click();
    await found(page, "note n40.");
    await checkPage(page, "found");
    const receipts = await asBen.query("SELECT who FROM receipts", [], { group });
    assert.deepEqual(receipts.rows, [], "the newest messages have not been read");
    await page.locator(".viewport").evaluate((box) => (box.scrollTop = box.scrollHeight));
    await see(page, "note n100.");
    assert.equal(await page.getByText("note n199.").count(), 0);
    await say(page, "back to today");
    await see(page, "back to today");
    await see(page, "note n199.");

    await search("n30 answer");
    await hits.getByText("n30").waitFor(); // until then, the dialog may show the hit of the previous words
    await see(page, /^1 message$/);
    await hits.click();
    await found(page, "answer n30.");
    await click(thread(page), "Latest messages");
    await see(page, "answer n199.");
    await click(page, "Close the thread");
    await found(page, "note n100.");
  });

  await step("a failed search can be repeated", async () => {
    const root = app.clientOf("root", app.rootPassword);
    await root.query("DROP INDEX by_words ON chat.messages");
    await search("dark");
    await see(page, "The search failed");
    await checkPage(page, "search-failed");
    await root.query("CREATE FULLTEXT INDEX by_words ON chat.messages (text)");
    await click(page, "Try again");
    await hits.click();
    await found(page, "Does it have a dark version?");
  });

  await step("a tap shows a message's actions", async () => {
    await click(page, "Close the thread");
    await page.getByText("What is still open?").tap();
    await page.getByRole("button", { name: "Delete" }).waitFor();
    await checkPage(page, "actions");
    await page.getByRole("button", { name: "Edit" }).tap();
    await checkPage(page, "edit");
    await click(page, "Cancel");
    await click(page, "Members");
    await see(page, "Make admin");
    await checkPage(page, "members-of-room");
    await click(page, "Close");
  });

  await step("a dropped connection is not taken for missing messages", async () => {
    // Only the first WebSocket fails. app.open reports the message about the device, however briefly it shows.
    const slow = await app.open("about:blank", { ...onPhone, serviceWorkers: "block" });
    let sockets = 0;
    await slow.routeWebSocket(/./, (socket) => (++sockets === 1 ? socket.close() : socket.connectToServer()));
    await slow.goto(app.url);
    await click(slow, "mei");
    await enter(slow, "random");
    await see(slow, "Ramen on Thursday");
    assert.ok(sockets > 1);
    await slow.close();
  });

  await step("offline, only messages that are missing are called so", async () => {
    await app.clientOf("ana").groups.create({ name: "brand new" });
    await home();
    await see(page, "brand new");
    await enter(page, "history");
    await see(page, "note n199.");
    await page.evaluate(() => navigator.serviceWorker.ready.then(() => true));
    await app.stop();
    await see(page, "You are offline");
    await page.reload();
    await see(page, "note n199.");
    await page.locator(".viewport").evaluate((box) => (box.scrollTop = 0));
    await see(page, "The server can't be reached");
    await home();
    await enter(page, "brand new");
    await see(page, "No messages yet");
    await home();
    await enter(page, "launch");
    await page.getByText("after lunch").tap();
    await click(message(page, "after lunch"), "Reply in thread");
    await see(thread(page), "after lunch");
    await see(thread(page), "No replies yet");
    await checkPage(page, "offline-thread");
    await search("ramen");
    await see(page, "Search needs a connection");
    await checkPage(page, "search-offline");
    await click(page, "Close");

    await enter(page, "general");
    await see(page, "Some messages may be missing");
    assert.equal(await page.getByText("No messages yet").count(), 0);
    await checkPage(page, "offline-missing");
    await search("ramen");
    await app.run({ KALAMDB_MAIL_URL: "" });
    await page.evaluate(() => dispatchEvent(new Event("online"))); // ends the backoff
    await hits.click();
    await found(page, "Ramen on Thursday");
    await gone(page, "You are offline");
  });

  await step("an unsent message takes replies, and its thread stays open when it is sent", async () => {
    await home();
    await enter(page, "brand new");
    await app.stop();
    await see(page, "You are offline");
    await say(page, "a question");
    await page.getByRole("log").getByText("a question").tap();
    await click(message(page, "a question"), "Reply in thread");
    await see(thread(page), "No replies yet");
    await say(page, "first answer", "Reply");
    await see(message(thread(page), "first answer"), "Ana Ribeiro");
    await page.getByText("Messages waiting to be sent: 2").waitFor({ state: "attached" });
    await checkPage(page, "unsent-thread");
    await page.reload();
    await see(thread(page), "a question");
    await see(message(thread(page), "first answer"), "Waiting to send");
    const draft = page.getByRole("textbox", { name: "Reply", exact: true });
    await draft.fill("second answer");

    await app.run({ KALAMDB_MAIL_URL: "" });
    await page.evaluate(() => dispatchEvent(new Event("online"))); // ends the backoff
    await page.waitForURL(/thread=\d+$/);
    await gone(page, "Waiting to send");
    assert.equal(await draft.inputValue(), "second answer");
    await draft.press("Enter");
    await page.getByText("2 replies").waitFor({ state: "attached" });
    const address = new URLSearchParams(new URL(page.url()).hash.slice(1));
    const { rows } = await app
      .clientOf("ana")
      .query("SELECT text, thread FROM messages ORDER BY id", [], { group: address.get("room") });
    assert.deepEqual(rows, [
      { text: "a question", thread: null },
      { text: "first answer", thread: address.get("thread") },
      { text: "second answer", thread: address.get("thread") },
    ]);
    assert.equal(await thread(page).getByRole("article").count(), 3);
  });

  await step("a server without mail says so", async () => {
    await home();
    await signOut();
    await askForReset("zoe@example.com");
    await see(page.getByRole("alert"), "This server has no mail set up");
    await checkPage(page, "no-mail");
    await click(page, "Back to sign-in");
    await click(page, "Create an account");
    await signUp("kim", "kim@example.com");
    await see(page.getByRole("alert"), "Your account is ready. This server has no mail set up");
    await checkPage(page, "no-mail-at-sign-up");
  });
});
