// Tests kalam init --template expo: its types, rules and notifications, and its web version in a browser.
// It borrows the packages of tests/clients/phone, whose tests run the bundles for Android and iOS.
// With KALAM_SCREENSHOTS=folder, it saves pictures of the app.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { browser, noBrowser } from "../../../examples/chat/test/browser.mjs";
import { createClient } from "../../../sdk/typescript/dist/index.js";
import { Proxy } from "../../../sdk/typescript/test/proxy.mjs";
import { freePort, until } from "../../../sdk/typescript/test/server.mjs";
import { PhonePage } from "./expo-page.mjs";
import { Project } from "./project.mjs";

const packages = join(import.meta.dirname, "../phone/node_modules");
const password = "a long password";

async function newProject(t) {
  const project = new Project(t);
  // With these, Expo calls none of its services, and downloads no debugger.
  Object.assign(project.env, { EXPO_OFFLINE: "1", EXPO_NO_TELEMETRY: "1", EXPO_UNSTABLE_HEADLESS: "1" });
  await project.run(0, "kalam", "init", "--template", "expo");
  const client = join(project.dir, "node_modules/@kalamdb/client");
  mkdirSync(client, { recursive: true });
  await project.run(0, "tar", "-xzf", "vendor/kalamdb-client.tgz", "--strip-components=1", "-C", client);
  for (const name of readdirSync(packages)) {
    if (name !== "@kalamdb") symlinkSync(join(packages, name), join(project.dir, "node_modules", name));
  }
  return project;
}

async function startDatabase(project) {
  const dev = await project.dev("--no-app");
  const [, url] = await dev.prints(/database ready at (http:[^;\s]+)/);
  const root = createClient({ url, auth: { user: "root", password: project.read(".kalam/dev/data/root_password").trim() } });
  return { url, select: async (sql) => (await root.query(sql)).rows };
}

function startWithPush(project, relay) {
  project.write("kalamdb.toml", project.read("kalamdb.toml").replace("# push_expo = true", `push_expo = true\npush_expo_url = "${relay}"`));
  return startDatabase(project);
}

async function signUp(t, url, name, hasPhone) {
  const db = createClient({ url, namespace: "app" });
  t.after(() => db.close());
  await db.signup(name, password);
  if (hasPhone) await db.push.register({ kind: "expo", token: `ExponentPushToken[${name}]` });
  return db;
}

async function serve(t, handler) {
  const server = createServer(handler).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${server.address().port}`;
}

test("the template has the tested packages, the right types and safe rules", async (t) => {
  const project = await newProject(t);
  const { dependencies, devDependencies } = JSON.parse(project.read("package.json"));
  delete dependencies["@kalamdb/client"];
  for (const [name, version] of Object.entries({ ...dependencies, ...devDependencies })) {
    assert.equal(version, JSON.parse(project.read(`node_modules/${name}/package.json`)).version, `${name} in tests/clients/phone`);
  }
  await project.run(0, "node_modules/.bin/tsc");
  assert.match(await project.run(0, "npm", "test"), /pass 8/);
});

test("kalam dev starts Expo, and shows where to open the app", async (t) => {
  const project = await newProject(t);
  const port = await freePort();
  Object.assign(project.env, { RCT_METRO_PORT: String(port), REACT_NATIVE_PACKAGER_HOSTNAME: "127.0.0.1" });
  const dev = await project.dev();
  await dev.prints(new RegExp(`█[^]*exp://127.0.0.1:${port}[^]*Waiting on`));
  const manifest = await (await fetch(`http://127.0.0.1:${port}`, { headers: { "expo-platform": "ios", accept: "application/json" } })).json();
  assert.equal(manifest.extra.expoClient.name, "Chat");
  const secret = project.read(".kalam/dev/data/root_password").trim();
  const response = await fetch(`http://127.0.0.1:${port}/.kalam/dev/data/root_password`);
  assert.ok(!(await response.text()).includes(secret), "Expo serves root's password");
});

test("a message notifies the other members, unless they have blocked its sender", async (t) => {
  const project = await newProject(t);
  const pushed = [];
  const relay = await serve(t, async (request, response) => {
    const { to, title, body, data } = await json(request);
    if (to) pushed.push([to, title, body, data.room].join(" | "));
    response.end(JSON.stringify({ data: to ? { status: "ok", id: `ticket-${pushed.length}` } : {} }));
  });
  const { url, select } = await startWithPush(project, relay);
  const [abe, ana, ben, eve, sam] = await Promise.all(["abe", "ana", "ben", "eve", "sam"].map((name) => signUp(t, url, name, name !== "sam")));
  const group = await ana.groups.create({ name: "Trip" });
  for (const db of [abe, ben, eve, sam]) await db.groups.joinByInvite(await ana.groups.invite(group));
  await eve.query("INSERT INTO profiles (name) VALUES ('Eve')");
  await ana.query("INSERT INTO blocks VALUES ('eve')");
  await select("ALTER USER 'abe' ACCOUNT LOCK"); // the members after him must still be notified
  const say = (db, text, group) => db.query("INSERT INTO messages (text) VALUES ($1)", [text], { group });

  await say(sam, "From a stranger", await sam.groups.openDirect("ben"));
  await say(eve, "Hello", group);
  await say(ben, "\u0001".repeat(4000), group);
  const runs = () => select("SELECT error FROM system.flow_runs WHERE status IN ('completed', 'retrying', 'failed')");
  const expected = 3 + 2 * 4; // notify for each message, and deliver for the four other members of the room
  await until(async () => (await runs()).length === expected || (await runs()).some(({ error }) => error), "all runs");
  assert.deepEqual((await runs()).filter(({ error }) => error), []);
  assert.deepEqual(pushed.sort(), [
    `ExponentPushToken[ana] | Trip | Someone: ${"\u0001".repeat(200)} | ${group}`,
    `ExponentPushToken[ben] | Trip | Eve: Hello | ${group}`,
    `ExponentPushToken[eve] | Trip | Someone: ${"\u0001".repeat(200)} | ${group}`,
  ]);
});

test("a retry skips a removed member, a blocked sender and a deleted message", async (t) => {
  const project = await newProject(t);
  const [refused, pushed] = [[], []];
  const changed = Promise.withResolvers();
  let isDown = true;
  const relay = await serve(t, async (request, response) => {
    const { to, body } = await json(request);
    if (to && isDown) {
      refused.push(to);
      await changed.promise;
      return response.writeHead(503).end();
    }
    if (to) pushed.push(`${to} ${body}`);
    response.end(JSON.stringify({ data: to ? { status: "ok", id: `ticket-${pushed.length}` } : {} }));
  });
  const { url, select } = await startWithPush(project, relay);
  const [ana, ben, eve, sam] = await Promise.all(["ana", "ben", "eve", "sam"].map((name) => signUp(t, url, name, name !== "ana")));
  const group = await ana.groups.create({ name: "Trip" });
  for (const db of [ben, eve, sam]) await db.groups.joinByInvite(await ana.groups.invite(group));

  await ana.query("INSERT INTO messages (text) VALUES ('Hello'), ('Oops')", [], { group });
  await until(() => refused.length === 6, "the first attempts");
  await ana.groups.removeMember(group, "ben");
  await eve.query("INSERT INTO blocks VALUES ('ana')");
  await ana.query("DELETE FROM messages WHERE text = 'Oops'", [], { group });
  isDown = false;
  changed.resolve();
  const completed = () => select("SELECT 1 FROM system.flow_runs WHERE flow = 'app.deliver' AND status = 'completed'");
  await until(async () => (await completed()).length === 6, "the retries");
  assert.deepEqual(pushed, ["ExponentPushToken[sam] Someone: Hello"]);
});

test("two users chat in the web version, while push is off", { skip: noBrowser }, async (t) => {
  const project = await newProject(t);
  const { url, select } = await startDatabase(project);
  const network = await Proxy.start(t, url);
  project.env.EXPO_PUBLIC_KALAM_URL = network.url;
  await project.run(0, "node_modules/.bin/expo", "export", "--platform", "web");
  const site = await serve(t, ({ url: path }, response) => {
    if (path === "/favicon.ico") response.writeHead(404).end();
    else response.end(readFileSync(join(project.dir, "dist", path === "/" ? "index.html" : path)));
  });
  const open = await browser(t);
  const [ana, ben] = [await PhonePage.open(open, site), await PhonePage.open(open, site)];
  let group;

  function setOffline(down) {
    network.down = down;
    if (down) network.cut();
  }

  async function createRoom(user, name) {
    await user.tap("Add a room");
    await user.type("Room name", name);
    await user.tap("Create room");
    await user.sees("Say hello");
  }

  /** Each step builds on the previous one, so a failure ends the journey. */
  async function step(name, play) {
    let passed = false;
    await t.test(name, () => play().then(() => (passed = true)));
    assert.ok(passed, `failed at: ${name}`);
  }

  await step("a user signs up, and a guest joins her room", async () => {
    await ana.finds("Continue as a guest");
    await ana.check("sign-in");
    await ana.type("Username or email", "ana");
    await ana.type("Password", password);
    await ana.tap("Sign in");
    await ana.sees("The name or password is wrong.");
    await ana.tap("I need an account");
    await ana.tap("Sign up");
    await ana.type("Your name", "Ana Ribeiro");
    await ana.check("name");
    await ana.tap("Save");
    await ana.sees("No rooms yet");
    await ana.check("no-rooms");
    await createRoom(ana, "Book club");
    await ana.check("no-messages");
    await ana.say("Next up: The Left Hand of Darkness");
    await ana.tap("Back");
    await createRoom(ana, "Lisbon trip");
    [{ id: group }] = await select("SELECT id FROM system.groups WHERE name = 'Lisbon trip'");
    await ana.tap("Room options");
    await ana.tap("Invite someone");
    const code = await until(() => ana.run(() => document.querySelector("[data-testid=code]")?.innerText), "a code");
    await ana.check("invite");
    await ana.tap("Close");

    await ben.tap("Continue as a guest");
    await ben.type("Your name", "Ben Okafor");
    await ben.tap("Save");
    await ben.tap("Add a room");
    await ben.type("Invitation code", code);
    await ben.check("add-room");
    await ben.tap("Join room");
    await ana.sees("2 members");
  });

  await step("messages and a photo arrive, and count as unread", async () => {
    await ana.say("Have you landed?");
    await ben.sees("Have you landed?");
    await ana.tap("Back");
    await ben.say("An hour ago. The hotel is right by the river.");
    await ben.attachPhoto();
    await ben.check("attach");
    await ben.say("The view from our roof");
    await ana.finds("Open Lisbon trip, The view from our roof, 2 unread");
    await ana.check("inbox");
    await ana.tap("Open Lisbon trip");
    await ana.seesPhoto("/v1/links/");
    await ana.say("Wow! Save me a seat up there.");
    await ben.sees("Save me a seat");
    await ben.say("Done. Dinner is at eight.");
    await ana.sees("Dinner is at eight.");
    await ana.seesNo("Sending…");
    await ana.check("room");
    await ana.tap("Back");
    await ana.finds("Open Lisbon trip, Done. Dinner is at eight.");
    await until(() => ana.run(() => !document.querySelector("[aria-label$=unread]")), "no unread messages");
  });

  await step("unsent messages show in the room and the inbox, and survive a restart", async () => {
    setOffline(true);
    await ana.sees("You are offline");
    await ana.tap("Open Lisbon trip");
    await ana.attachPhoto();
    await ana.say("From the plane");
    await ana.seesPhoto("^blob:");
    await ana.say("Boarding now");
    await ana.sees("Sending…");
    await ana.check("offline");
    await ana.tap("Back");
    await ana.finds("Open Lisbon trip, You: Boarding now, Sending…");
    await ana.check("offline-inbox");
    await ana.restart();
    await ana.finds("Open Lisbon trip, You: Boarding now, Sending…");
    setOffline(false);
    for (const text of ["From the plane", "Boarding now"]) await ben.sees(text);
    await ana.seesNo("Sending…");
    await ana.finds("Open Lisbon trip, You: Boarding now");
  });

  await step("a refused message keeps its text, and can be sent again", async () => {
    await select("CREATE POLICY closed ON app.messages FOR INSERT CHECK (FALSE)");
    await ben.say("Which terminal?");
    await ben.sees("Your message was not sent.");
    await ben.check("refused");
    await ben.tap("Back");
    await ben.finds("Open Lisbon trip, You: Which terminal?, Not sent");
    await select("DROP POLICY closed ON app.messages");
    await ben.tap("Try again");
    await ana.finds("Open Lisbon trip, Which terminal?, 1 unread");
  });

  await step("a blocked user's messages are hidden from the room, the preview and the count", async () => {
    await ana.tap("Open Lisbon trip");
    await ana.tap("Ben Okafor: Which terminal?");
    await ana.check("message-options");
    await ana.tap("Report message");
    await ana.sees("Reported");
    assert.deepEqual(await select("SELECT _owner, text FROM app.*.reports"), [{ _owner: "ana", text: "Which terminal?" }]);
    await ana.tap("Block this person");
    await ana.seesNo("Dinner is at eight.");
    await ana.tap("Back");
    await ben.tap("Open Lisbon trip");
    await ben.say("Are you ignoring me?");
    await until(async () => (await select(`SELECT id FROM app."${group}".messages WHERE text LIKE 'Are you%'`)).length > 0, "the message");
    // Once she sees this later change, the message has reached her too.
    await select(`UPDATE app."${group}".messages SET text = 'Boarded' WHERE text = 'Boarding now'`);
    await ana.finds("Open Lisbon trip, You: Boarded");
    assert.doesNotMatch(await ana.run(() => document.body.innerHTML), /ignoring|terminal|unread/);
    await ana.tap("Your account");
    await ana.sees("Ben Okafor");
    await ana.check("account");
    await ana.tap("Unblock");
    await ana.tap("Back");
    await ana.finds("Open Lisbon trip, Are you ignoring me?, 1 unread");
  });

  await step("deleting a message deletes its photo", async () => {
    await ben.tap("You: The view from our roof");
    await ben.check("photo");
    await ben.tap("Delete message");
    await until(async () => (await select(`SELECT id FROM app."${group}".user_files`)).length === 1, "one photo less");
  });

  await step("older messages load on scrolling", async () => {
    const db = createClient({ url, namespace: "app", group, auth: { user: "ana", password } });
    t.after(() => db.close());
    await db.query(`INSERT INTO messages (text) VALUES ${Array.from({ length: 70 }, (_, i) => `('Stop ${i + 1}.')`)}`);
    await ben.sees("Stop 70.");
    await ben.restart();
    await ben.finds("Open Lisbon trip, Stop 70.");
    await ben.tap("Open Lisbon trip");
    await ben.sees("Stop 70.");
    await until(() => ben.run(() => {
      for (const element of document.querySelectorAll("div")) element.scrollTop += 600;
      return document.body.innerText.includes("Have you landed?");
    }), "the first message");
  });

  await step("a guest keeps his account, and a user deletes hers", async () => {
    await ben.tap("Back");
    await ben.tap("Your account");
    await ben.tap("Keep your account");
    await ben.type("Email", "ben@example.com");
    await ben.type("Password", password);
    await ben.check("keep");
    await ben.tap("Save");
    await ben.seesNo("Keep your account");
    await ben.tap("Sign out");
    await ben.tap("Yes, sign out");
    await ben.type("Username or email", "ben@example.com");
    await ben.type("Password", password);
    await ben.tap("Sign in");
    await ben.tap("Open Lisbon trip");

    await ana.tap("Your account");
    await ana.tap("Delete account");
    await ana.check("delete");
    await ana.tap("Yes, delete my account");
    await ana.finds("Continue as a guest");
    await ben.sees("Only you");
    await ben.seesNo("Ana Ribeiro");
    await until(async () => (await select("SELECT id FROM system.groups WHERE name = 'Book club'")).length === 0, "her own room is erased");
    await ben.tap("Room options");
    await ben.tap("Delete room"); // he has become its admin
    await ben.tap("Yes, delete it");
    await ben.sees("No rooms yet");
    assert.deepEqual(await select("SELECT * FROM system.flow_runs WHERE status IN ('failed', 'retrying')"), []);
  });
});
