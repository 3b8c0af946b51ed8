// Tests kalam init --template assistant, from an empty folder to a browser.
import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { browser, noBrowser } from "../../../examples/chat/test/browser.mjs";
import { createClient } from "../../../sdk/typescript/dist/index.js";
import { freePort, password, Server, until } from "../../../sdk/typescript/test/server.mjs";
import { Project } from "../templates/project.mjs";
import { apiKey, startProvider } from "./provider.mjs";

test("the assistant template", { skip: noBrowser }, async (t) => {
  /** Runs a subtest. Each continues from the previous one, so the first failure ends the test. */
  async function step(name, body) {
    let passed = false;
    await t.test(name, async () => {
      await body();
      passed = true;
    });
    assert.ok(passed, `stopped at: ${name}`);
  }

  const provider = await startProvider(t);
  const project = new Project(t);
  const appPort = await freePort();
  const appUrl = `http://localhost:${appPort}`;
  await project.run(0, "kalam", "init", "--template", "assistant");
  const edit = (path, from, to) => project.write(path, project.read(path).replaceAll(from, to));
  edit("kalamdb.toml", '"api.openai.com", "localhost:11434"', `"${provider.host}"`);
  for (const path of ["schema.sql", "migrations/0001_init.sql"]) edit(path, "https://api.openai.com", `http://${provider.host}`);
  const open = await browser(t);

  await step("kalam dev says what is missing", async () => {
    async function fails(message) {
      const started = project.start("kalam", "dev", "--port", String(await freePort()));
      await started.prints(message);
      await started.stop();
    }
    await fails(/KALAM_MODEL_CHAT_SECRET/);
    edit(".env", "SECRET=", "SECRET=sk-wrong-key");
    edit("kalamdb.toml", provider.host, "localhost:11434");
    await fails(/schema.sql:\d+.*flows.hosts/);
    edit("kalamdb.toml", "localhost:11434", provider.host);
    await fails(/Incorrect API key[^]*Check the key/);
  });

  await step("with kalam dev, a saved prompt applies to the next answer", async () => {
    edit(".env", "sk-wrong-key", apiKey);
    const dev = await project.dev();
    const page = await open(await dev.appUrl());
    await page.sees("Credits: 100");
    assert.doesNotMatch(dev.output, /warning/i);
    dev.output = "";
    edit("schema.sql", "Be brief.", "Be kind.");
    await dev.prints(/answer/);
    const call = await ask(page, "Hello");
    assert.match(call.body.messages[0].content, /Be kind/);
    call.finish("Welcome.");
    await page.sees("Welcome.");
    await page.send("Page.close");
    await dev.stop();
  });

  // The other steps use a server as in production, with the migrations.
  edit("kalamdb.toml", /# (?=public_dir|allowed_origins)/g, "");
  edit("kalamdb.toml", "https://app.example.com", appUrl);
  project.write("dist/index.html", "not built yet");
  const server = await Server.start(t, { KALAMDB_AUTH_JWT_SECRET: undefined }, ["--config", join(project.dir, "kalamdb.toml")]);
  Object.assign(project.env, {
    KALAM_URL: server.url, KALAM_PASSWORD: password, KALAM_MODEL_CHAT_SECRET: apiKey, KALAM_MODEL_EMBEDDER_SECRET: apiKey,
  });
  const migrate = () => project.run(0, "kalam", "migrate");

  await step("the migrations apply, and the development server hands out no secret", async () => {
    assert.doesNotMatch(await migrate(), /warning/i);
    project.start("env", `VITE_KALAM_URL=${server.url}`, "node_modules/.bin/vite", "--port", String(appPort));
    await until(() => fetch(appUrl).then(({ ok }) => ok, () => false), "the page");
    project.write("data/root_password", "secret");
    for (const path of ["/.env", "/data/root_password"]) assert.equal((await fetch(appUrl + path)).status, 403, path);
  });

  // To save time, the first guest uses the development server while the app is built for the second.
  const built = project.run(0, "npm", "run", "build");
  built.catch(() => undefined); // it is awaited below
  let ana = await open(appUrl);
  async function ask(page, question) {
    await until(() => page.run(() => !document.querySelector("[aria-busy=true]")), "the end of the last answer");
    await page.type("Question", question);
    await page.key("Enter");
    return provider.nextCall();
  }
  const textsOf = (page, selector) => page.run((s) => [...document.querySelectorAll(s)].map((e) => e.innerText), selector);
  const hasCredits = (page, credits) => page.sees(`Credits: ${credits}\n`);

  await step("an answer streams, and is charged by usage", async () => {
    await hasCredits(ana, 100);
    const call = await ask(ana, "My sister loves <b>tulips</b>");
    call.send("Good to ");
    await ana.sees("Good to");
    await hasCredits(ana, 95);
    call.finish("**know**. ![x](/leak)", 1200);
    await hasCredits(ana, 97);
    await ana.sees("My sister loves <b>tulips</b>");
    assert.deepEqual(await textsOf(ana, ".answer strong, .answer img"), ["know"]);
  });

  await step("after kill -9 in mid-answer, there is one note, one answer and one charge", async () => {
    const first = await ask(ana, "Remind me to buy milk");
    assert.deepEqual(first.body.tools.map((tool) => tool.function.name), ["add_note"]);
    first.addNotes(["Buy milk"], 400);
    (await provider.nextCall()).send("The first try");
    await ana.sees("The first try");
    await server.crash();
    const again = await provider.nextCall();
    assert.deepEqual(JSON.parse(again.texts.at(-1)), [{ title: "Buy milk" }]);
    again.send("It is on ");
    await ana.sees("It is on");
    await ana.send("Page.close");
    again.finish("your list.", 200);
    ana = await open(appUrl, ana);
    await ana.sees("2 credits");
    await hasCredits(ana, 95);
    await ana.sees("Buy milk");
    assert.deepEqual(await textsOf(ana, ".answer"), ["Good to know.", "It is on your list."]);
    assert.deepEqual(await server.rows("SELECT title FROM app.*.notes"), [{ title: "Buy milk" }]);
    await ana.sees("1 note changed · Undo");
  });

  await step("a failed answer is refunded", async () => {
    const call = await ask(ana, "This one fails");
    await hasCredits(ana, 90);
    call.refuse();
    await ana.sees("you got your credits back");
    await hasCredits(ana, 95);
    assert.match(readFileSync(join(server.dir, "log"), "utf8"), /there is no such model/);
  });

  await step("a question at the model's cap is refused and refunded", async () => {
    await server.sql("ALTER MODEL chat SET (daily_tokens = 1)");
    await ana.type("Question", "One too many");
    await ana.key("Enter");
    await ana.sees("has reached its usage limit");
    await hasCredits(ana, 95);
    await server.sql("ALTER MODEL chat SET (daily_tokens = 5000000)");
  });

  await step("an old turn is recalled by its meaning, until it is forgotten", async () => {
    for (let i = 1; i <= 6; i++) {
      (await ask(ana, `Small talk ${i}`)).finish(`Reply ${i}`);
      await ana.sees(`Reply ${i}`);
    }
    await until(async () => (await server.rows("SELECT id FROM app.*.turns WHERE meaning IS NULL")).length === 0, "embeddings");
    const call = await ask(ana, "Which flowers should I get?");
    assert.deepEqual(call.texts.slice(0, 2), ["My sister loves <b>tulips</b>", "Good to **know**. ![x](/leak)"]);
    assert.deepEqual(call.texts.slice(-3), ["Small talk 6", "Reply 6", "Which flowers should I get?"]);
    assert.ok(!call.texts.includes("This one fails"));
    call.finish("Yellow ones.");
    await hasCredits(ana, 88);

    await ana.run(() => document.querySelector("footer button").click());
    await until(async () => (await server.rows("SELECT id FROM app.*.turns WHERE question LIKE '%tulips%'")).length === 0, "the deletion");
    const later = await ask(ana, "Which flowers again?");
    assert.doesNotMatch(later.texts.join(), /tulips/);
    later.finish("I don't know.");
    await hasCredits(ana, 87);
  });

  await step("another guest, in the built app, sees nothing of this, and neither does their model", async () => {
    await built;
    await project.run(1, "grep", "-r", apiKey, "dist");
    const ben = await open(server.url);
    await hasCredits(ben, 100);
    const call = await ask(ben, "Any flowers?");
    assert.deepEqual(call.texts, ["Any flowers?"]);
    call.finish("Only for Ben.");
    await hasCredits(ben, 99);
    assert.deepEqual(await textsOf(ben, ".answer, aside label"), ["Only for Ben."]);
    assert.doesNotMatch(await ana.text(), /Ben/);
  });

  await step("credits can't be forged, spent twice or avoided", async () => {
    const db = createClient({ url: server.url, namespace: "app" });
    t.after(() => db.close());
    await db.signInAsGuest();
    const credits = async () => (await db.query("SELECT credits FROM wallet")).rows[0]?.credits;
    await db.call("app.open_wallet");
    await assert.rejects(db.call("app.ask", ["x".repeat(2001)]), /Please shorten the question/);
    const results = await Promise.allSettled(Array.from({ length: 8 }, () => db.call("app.ask", ["At once"])));
    assert.deepEqual(results.map((result) => result.reason?.code).sort(), [...Array(7).fill("RAISED"), undefined]);
    const call = await provider.nextCall();
    for (const sql of [
      "UPDATE wallet SET credits = 1000", "INSERT INTO wallet VALUES (2, 1000)", "DELETE FROM wallet",
      "INSERT INTO turns (question, cost) VALUES ('free', 0)", "UPDATE turns SET cost = 1000", "DELETE FROM turns",
      "CALL app.settle(1, 'failed', -1000)", "SELECT EMBED('embedder', 'free')",
    ]) {
      await assert.rejects(db.query(sql), { code: "PERMISSION_DENIED" }, sql);
    }
    await db.call("app.open_wallet");
    assert.equal(await credits(), 95);
    call.finish("A very long answer", 48_000);
    await until(async () => (await credits()) === 3, "the charge");
    await assert.rejects(db.call("app.ask", ["One more"]), /needs 5 credits/);
    assert.deepEqual(provider.calls, []);
  });

  await step("a turn whose run was cancelled is refunded in the end", async () => {
    const expire = project.read("schema.sql").match(/FLOW app.expire .*/)[0];
    await server.sql(`CREATE OR REPLACE ${expire.replace("'1h'", "'1s'")}`);
    await server.sql("ALTER FLOW app.expire PAUSE");
    await ask(ana, "This one is cancelled");
    await hasCredits(ana, 82);
    const [run] = await server.rows("SELECT run_id FROM system.flow_runs WHERE flow = 'app.answer' AND status = 'running'");
    await server.sql(`CANCEL FLOW RUN '${run.run_id}'`);
    await server.sql("ALTER FLOW app.expire RESUME");
    await hasCredits(ana, 87);
  });

  await step("after the data is deleted, the page starts over as a new guest", async () => {
    await server.kill();
    rmSync(join(server.dir, "data"), { recursive: true });
    await server.run();
    await migrate();
    await ana.send("Page.close");
    ana = await open(appUrl, ana);
    await hasCredits(ana, 100);
    await ana.sees("How can I help?");
  });

  await step("an empty or cut answer says so, and its question is not asked again", async () => {
    (await ask(ana, "Add milk")).finish("\n");
    await ana.sees("The model wrote no text.");
    (await ask(ana, "Make a table")).finish("| a |\n|---|\n| b |", 100, "length");
    await ana.sees("The answer was cut short.");
    assert.deepEqual(await textsOf(ana, ".answer td"), ["b"]);
    const call = await ask(ana, "Go on");
    assert.deepEqual(call.texts, ["Add milk", "(no text)", "Make a table", "| a |\n|---|\n| b |", "Go on"]);
    call.finish("Done.");
    await hasCredits(ana, 97);
  });

  const hasNotes = (titles) => until(async () => (await textsOf(ana, "aside label")).join() === titles, `the notes ${titles}`);

  await step("the changes of an answer can be undone, and redone after a reload", async () => {
    (await ask(ana, "Plan dinner")).addNotes(["Rice", "Beans", "Limes"], 100);
    (await provider.nextCall()).finish("Planned.");
    await ana.sees("3 notes changed · Undo");
    await ana.press("Undo");
    await ana.sees("3 notes changed back · Redo");
    await hasNotes("");
    await ana.send("Page.close");
    ana = await open(appUrl, ana);
    await ana.sees("3 notes changed back · Redo");
    await ana.press("Redo");
    await ana.sees("3 notes changed · Undo");
    await hasNotes("Rice,Beans,Limes");
    assert.deepEqual(await textsOf(ana, ".changes"), ["3 notes changed · Undo"]);
  });

  await step("a note that was edited since is kept", async () => {
    await ana.run(() => document.querySelector("aside input").click());
    await until(async () => (await server.rows("SELECT id FROM app.*.notes WHERE done")).length === 1, "the edit");
    await ana.press("Undo");
    await ana.sees("Some have been edited since.");
    await ana.press("Cancel");
    await ana.sees("3 notes changed · Undo");
    await hasNotes("Rice,Beans,Limes");
    await ana.press("Undo");
    await ana.press("Undo only the others");
    await ana.sees("2 notes changed back, 1 note kept as edited · Redo");
    await hasNotes("Rice");
    await hasCredits(ana, 96);
    assert.deepEqual(provider.calls, []);
  });
});
