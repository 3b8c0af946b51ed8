// Tests kalam init --template assistant, from an empty folder to a browser.
import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { noBrowser } from "../../../examples/chat/test/browser.mjs";
import { phone } from "../../../examples/team-chat/test/page.mjs";
import { createClient } from "../../../sdk/typescript/dist/index.js";
import { freePort, password, Server, until } from "../../../sdk/typescript/test/server.mjs";
import { Project } from "../templates/project.mjs";
import { startBrowser } from "./page.mjs";
import { apiKey, startProvider } from "./provider.mjs";

const withoutMemories = (text) => text.split("\n\nMemories")[0];

test("the assistant template", { skip: noBrowser }, async (t) => {
  /** Runs a subtest. Each continues from the previous one, so the first failure ends the test. */
  async function step(name, body) {
    let passed = false;
    await t.test(name, async () => {
      await body();
      assert.deepEqual(problems, []);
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
  const { open, problems } = await startBrowser(t);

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

  let dev, guest;
  await step("with kalam dev, a saved prompt applies to the next answer", async () => {
    edit(".env", "sk-wrong-key", apiKey);
    dev = await project.dev();
    guest = await open(await dev.appUrl());
    await guest.hasCredits(100);
    assert.doesNotMatch(dev.output, /warning/i);
    dev.output = "";
    edit("schema.sql", "Be brief.", "Be kind.");
    await dev.prints(/answer/);
    const call = await ask(guest, "Hello");
    assert.match(call.body.instructions, /Be kind/);
    call.finish("Welcome.");
    await guest.sees("Welcome.");
  });

  await step("tools at the end of the schema work with a secret from .env, and can be undone", async () => {
    project.write("schema.sql", `${project.read("schema.sql").replace("TOOLS (", "TOOLS (FLOW app.search, app.spend, ")}
      CREATE USER TABLE app.expenses (what VARCHAR(80) PRIMARY KEY) WITH (HISTORY = '1d');
      CREATE PROCEDURE app.spend(note TEXT) SQL SECURITY INVOKER COMMENT 'Spends.' DO (INSERT INTO expenses VALUES (note));
      GRANT EXECUTE ON PROCEDURE app.spend TO user;
      CREATE FLOW app.search ON RUN (note TEXT) COMMENT 'Searches.' DO (
        STEP r HTTP POST 'http://${provider.host}/search' HEADERS (authorization = 'Bearer \${key}') BODY '{}';
        SELECT STEP.r.body->'$.results' AS results) WITH (retries = 1);`);
    await guest.page.goto("about:blank"); // a new schema reloads the page
    const [, advice] = await dev.prints(/add (ALTER FLOW app.search .*\))[^]*applied/);
    assert.doesNotMatch(dev.output, /would fail/);
    project.write("schema.sql", project.read("schema.sql") + advice);
    await dev.prints(/KALAM_FLOW_APP_SEARCH_SECRET_KEY is not set[^]*up to date/);
    dev.output = "";
    project.write(".env", `${project.read(".env")}KALAM_FLOW_APP_SEARCH_SECRET_KEY=${apiKey}\n`);
    await dev.prints(/up to date/);
    await guest.page.goBack();
    (await ask(guest, "Find tea, and buy it")).use("search", ["tea"]);
    const call = await provider.nextCall();
    assert.match(call.texts.at(-1), /Found it/);
    call.useWithText("spend", "{bad}");
    (await provider.nextCall()).use("spend", ["tea", "cups"]);
    (await provider.nextCall()).finish("Bought.");
    await guest.shows(".tool summary span", ["tea", "{bad}", "tea", "cups"]);
    await guest.press("Undo");
    await guest.sees("2 items changed back");
    await guest.sees("also called an outside service");
  });

  await step("formulas, line breaks and Arabic are shown, and a selection outlasts the stream", async () => {
    await guest.enter("New chat");
    const call = await ask(guest, "مرحبا");
    call.send("One\nTwo\n\n\\( \\pi r^2 \\) `\\(a\\)` \\[1\\]\n\n\\[\nx = \\includegraphics{/leak}\n\\]\n\n| a |\n|---|\n| b<br>c |\n\nأهلا");
    await guest.shows("article p:dir(rtl)", ["مرحبا", "أهلا"]);
    await guest.shows(".answer :is(p:first-child, code, td)", ["One\nTwo", "\\(a\\)", "b\nc"]);
    assert.equal(await guest.page.locator("math").count(), 2);
    await guest.page.getByText("أهلا").selectText();
    call.finish("");
    await guest.sees("1 credit");
    assert.equal(await guest.page.evaluate(() => getSelection().toString()), "أهلا");
  });

  await step("a draft stays in its chat, and is visible until it is sent", async () => {
    const box = guest.page.getByLabel("Question", { exact: true });
    await box.fill("About zebras");
    await box.dispatchEvent("keydown", { key: "Enter", keyCode: 229 }); // ends a composition in Safari
    await guest.enter("New chat");
    assert.equal(await box.inputValue(), "");
    await guest.page.reload();
    await guest.enter("مرحبا");
    assert.equal(await box.inputValue(), "About zebras");
    await guest.page.context().setOffline(true);
    await guest.press("Send");
    await guest.sees("Sending: About zebras");
    await guest.page.context().setOffline(false);
  });

  await step("a long wait and a filtered answer are explained, and Forget updates a search", async () => {
    (await provider.nextCall()).response.writeHead(429, { "Retry-After": "60" }).end();
    await guest.sees("taking longer than usual");
    await guest.press("Stop");
    await guest.sees("0 credits");
    await guest.press("Regenerate");
    (await provider.nextCall()).finish("", 100, "content_filter");
    await guest.sees("content filter refused this");
    await guest.type("Search chats", "zebra");
    await guest.shows("nav mark", ["zebras"]);
    await guest.press("Forget");
    await guest.press("Delete");
    await guest.sees("Nothing found.");
  });

  await step("reasoning streams, and collapses when the answer begins", async () => {
    await guest.enter("New chat");
    const call = await ask(guest, "Is 91 prime?");
    call.think("Seven times ");
    await guest.shows(".reasoning[open] p", ["Seven times"]);
    call.think("thirteen.");
    await guest.shows(".reasoning[open] p", ["Seven times thirteen."]);
    await guest.check("reasoning");
    call.send("No");
    await guest.shows(".answer > *", ["Reasoning", "No"]);
    call.finish(", it is not.");
    await guest.sees("1 credit");
    await guest.shows(".answer > *", ["Reasoning", "No, it is not."]);
    await guest.page.getByText("Reasoning").click();
    await guest.shows(".reasoning[open] p", ["Seven times thirteen."]);
  });

  await step("a failed regenerate or edit keeps the old answer, until one succeeds", async () => {
    await guest.press("Regenerate");
    const call = await provider.nextCall();
    await guest.shows("article[aria-busy=false]", []);
    call.refuse();
    await guest.sees("The earlier answer was kept.");
    await guest.sees("No, it is not.");
    await guest.press("Edit question", 0);
    await guest.type("Edited question", "Is 97 prime?");
    await guest.press("Ask again");
    (await provider.nextCall()).refuse();
    // The failed regenerate stays too: a failure deletes only the empty attempts at the same question.
    await guest.shows("article[aria-busy=false] .question", ["Is 91 prime?", "Is 91 prime?", "Is 97 prime?"]);
    await guest.sees("No, it is not.");
    await guest.press("Regenerate");
    const again = await provider.nextCall();
    assert.deepEqual(again.texts.map(withoutMemories), ["Is 97 prime?"]);
    again.finish("Yes.");
    await guest.shows("article[aria-busy=false] .answer", ["Yes."]);
  });

  await step("a long question survives a reload, and is answered while another chat waits for an approval", async () => {
    (await ask(guest, "Delete the milk")).use("delete_note", ["Milk"]);
    await guest.sees("Delete note?");
    await guest.enter("New chat");
    const question = "Sum this up. ".repeat(4000).trim();
    await guest.type("Question", question);
    await guest.page.reload();
    await guest.press("Send");
    const call = await provider.nextCall();
    assert.ok(call.texts[0].startsWith(question));
    call.finish("It repeats.");
    await guest.sees("1 credit");
    await guest.check("long");
    await guest.enter("Is 97 prime?");
    await guest.press("Deny");
    (await provider.nextCall()).finish("I left it.");
    await guest.shows("article[aria-busy=false] .question", ["Is 97 prime?", "Delete the milk"]);
  });

  await step("a file's content decides its type, and a large photo is shrunk", async () => {
    for (const content of ["", "\0\0\0\x18ftypheic"]) {
      await guest.attach("photo.jpg", "image/jpeg", Buffer.from(content));
      await guest.say("Look");
      await guest.sees("Please attach a PNG");
    }
    for (const content of [Buffer.from("Größe", "latin1"), Buffer.from("\uFEFFOats", "utf16le")]) {
      await guest.attach("old.txt", "text/plain", content);
      await guest.say("Look");
      await guest.sees("Please save the text file as UTF-8");
    }
    for (const [name, type, content, sent] of [
      ["pdf.png", "image/png", Buffer.from("%PDF-1.4\n%%EOF\n"), /application\/pdf/],
      ["list.txt", "text/plain", Buffer.from("Oats"), /Oats/],
      ["notes.md", "", Buffer.from("# Barley"), /# Barley/],
      ["prices.csv", "application/vnd.ms-excel", Buffer.from("Rye,2"), /Rye,2/],
      ["main.ts", "video/mp2t", Buffer.from("let größe = 1;"), /let größe/],
      ["broken.gif", "image/gif", Buffer.from("GIF89a"), /image\/gif/],
      ["large.jpg", "image/jpeg", Buffer.concat([await guest.page.screenshot({ type: "jpeg" })], 5_100_000), /image\/jpeg/],
    ]) {
      await guest.attach(name, type, content);
      const call = await ask(guest, `Read ${name}`);
      assert.match(JSON.stringify(call.body.input.at(-1)), sent);
      call.finish("Read.");
    }
    await guest.shows("a.file", ["pdf.png", "list.txt", "notes.md", "prices.csv", "main.ts", "broken.gif"]);
    await guest.page.close();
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
  const ana = await open(appUrl);
  async function ask(user, question) {
    await user.say(question);
    const call = await provider.nextCall();
    await user.shows("[aria-busy=true] .question", [question]);
    return call;
  }
  const noRows = (sql) => until(async () => (await server.rows(sql)).length === 0, `no rows for ${sql}`);
  const tulips = "My sister loves tulips";

  await step("an answer streams, is charged by usage, and can't load or run anything", async () => {
    await ana.hasCredits(100);
    await ana.check("welcome");
    const call = await ask(ana, tulips);
    call.send("Good to ");
    await ana.sees("Good to");
    await ana.hasCredits(95);
    call.finish("**know**. ![x](/leak) <img src=/leak> <script src=/leak></script> [more](javascript:fetch('/leak'))", 12_000);
    await ana.hasCredits(97);
    await ana.shows(".answer :is(strong, img, script, a)", ["know"]);
    await ana.hasChats(tulips);
  });

  await step("after kill -9 in mid-answer, there is one note, one answer and one charge", async () => {
    await ana.enter("New chat");
    const first = await ask(ana, "Remind me to buy milk");
    assert.deepEqual(first.texts, ["Remind me to buy milk"]);
    assert.deepEqual(first.body.tools.map((tool) => tool.name), ["add_note", "list_notes", "delete_note"]);
    first.send("One moment.");
    first.use("add_note", ["Buy milk"], 4000);
    (await provider.nextCall()).send("The first try");
    await ana.shows(".answer > *", ["One moment.", "Add note\nBuy milk\nDone", "The first try"]);
    await server.crash();
    const again = await provider.nextCall();
    assert.deepEqual(JSON.parse(again.texts.at(-1)), [{ title: "Buy milk" }]);
    again.send("It is on ");
    await ana.sees("It is on");
    const address = ana.page.url();
    await ana.page.goto("about:blank");
    again.finish("your list.", 2000);
    await ana.page.goto(address);
    await ana.sees("2 credits");
    await ana.hasCredits(95);
    await ana.shows(".answer > *", ["One moment.", "Add note\nBuy milk\nDone", "It is on your list."]);
    await ana.hasNotes("Buy milk");
    await ana.sees("1 note changed · Undo");
  });

  await step("a call that is denied or stopped changes nothing", async () => {
    const call = await ask(ana, "Delete that");
    assert.match(JSON.stringify(call.body.input), /add_note.*Buy milk/);
    call.use("delete_note", ["Buy milk"]);
    await ana.press("Deny");
    (await provider.nextCall()).finish("I left it.");
    await ana.shows(".tool small", ["Done", "Denied"]);
    await ana.hasCredits(94);
    (await ask(ana, "Try again")).use("delete_note", ["Buy milk"], 6000);
    await ana.sees("Delete note?");
    await ana.press("Stop");
    await ana.sees("The answer was stopped.");
    await ana.seesNo("Approve");
    await ana.shows(".tool small", ["Done", "Denied", "Not run"]);
    await ana.hasCredits(92);
    await ana.hasNotes("Buy milk");
  });

  await step("an approval survives kill -9 and a reload, and its call can be undone", async () => {
    (await ask(ana, "Really delete it")).use("delete_note", ["Buy milk"]);
    await ana.sees("note: Buy milk");
    await server.crash();
    await ana.page.reload();
    await ana.hasNotes("Buy milk");
    await ana.press("Approve");
    (await provider.nextCall()).finish("It is gone.");
    await ana.hasNotes();
    await ana.hasCredits(91);
    await ana.shows(".changes", ["1 note changed · Undo", "1 note changed · Undo"]);
    await ana.press("Undo");
    await ana.hasNotes("Buy milk");
    await ana.sees("Redo");
    const call = await ask(ana, "What is left?");
    assert.match(call.texts.join(" "), /It is gone.\s+\(The user has undone/);
    call.use("list_notes", [undefined]);
    (await provider.nextCall()).finish("Milk.");
    await ana.page.getByText("List notes").click();
    await ana.sees('"done": false');
    await ana.hasCredits(90);
  });

  await step("stop ends the request, and the text so far is paid for", async () => {
    await ana.enter("New chat");
    const call = await ask(ana, "Tell a story");
    call.send("Once upon a time. ".repeat(1200)); // over 5,000 tokens
    await ana.sees("Once upon a time.");
    await ana.press("Stop");
    await until(() => call.response.closed, "the end of the request");
    await ana.sees("The answer was stopped.");
    await ana.sees("Once upon a time.");
    await ana.hasCredits(88);
  });

  const code = 'const total = prices.reduce((sum, price) => sum + price, 0);\nconsole.log("Each pays", total / 4);';

  await step("regenerate and edit replace turns, and refund nothing", async () => {
    await ana.press("Regenerate");
    const again = await provider.nextCall();
    assert.deepEqual(again.texts.map(withoutMemories), ["Tell a story"]);
    again.finish("The end.");
    await ana.shows(".answer", ["The end."]);
    (await ask(ana, "Another one")).finish("No more.");
    await ana.hasCredits(86);
    await ana.press("Edit question", 0);
    await ana.type("Edited question", "Split a bill in JavaScript");
    await ana.check("edit");
    await ana.press("Ask again");
    const edited = await provider.nextCall();
    assert.deepEqual(edited.texts.map(withoutMemories), ["Split a bill in JavaScript"]);
    edited.finish(`Add up the prices with \`reduce\`, and divide:\n\n~~~js\n${code}\n~~~`);
    await ana.shows(".question", ["Split a bill in JavaScript"]);
    await ana.hasChats("Split a bill in JavaScript", "Remind me to buy milk", tulips);
    await ana.hasCredits(85);
  });

  await step("code is coloured, and can be copied", async () => {
    await ana.shows(".hljs-keyword", ["const"]);
    await ana.press("Copy code");
    await until(async () => await ana.clipboard() === code, "the copied code");
    await ana.press("Copy answer");
    await until(async () => (await ana.clipboard()).startsWith("Add up the prices with `reduce`"), "the copied answer");
  });

  await step("a chat can be renamed, and found by its title, questions and answers", async () => {
    await ana.press("Rename chat");
    await ana.type("Title", "Dinner on Friday");
    await ana.press("Save");
    await ana.hasChats("Dinner on Friday", "Remind me to buy milk", tulips);
    await ana.type("Search chats", "friday");
    await ana.hasChats("Dinner on Friday");
    await ana.type("Search chats", "tuli");
    await ana.shows("nav small *:is(mark, b, img, script)", ["tulips"]);
    await ana.check("search");
    await ana.enter(tulips);
    await ana.type("Search chats", '+story ("');
    await ana.sees("Nothing found.");
    await ana.type("Search chats", "divide");
    await ana.enter("Dinner on Friday");
  });

  await step("the screen of the guide's picture is accessible, and fits a phone", async () => {
    (await ask(ana, "Remind me to book a table")).use("add_note", ["Book a table for four"]);
    (await provider.nextCall()).finish("It is on your list.");
    (await ask(ana, "I have the milk already")).use("delete_note", ["Buy milk"]);
    await ana.sees("Delete note?");
    await ana.page.mouse.move(0, 0);
    await ana.check("chat");
    await ana.press("Forget");
    await ana.press("Delete");
    await ana.sees("Please wait for the answer");
    await ana.press("Cancel");
    await ana.press("Approve");
    (await provider.nextCall()).finish("Deleted.");
    await ana.hasCredits(83);
  });

  await step("pictures and PDFs reach the model, and are deleted with their chat", async () => {
    const picture = readFileSync(join(import.meta.dirname, "../../../examples/team-chat/scripts/dashboard.png"));
    const pdf = Buffer.from("%PDF-1.4\n%%EOF\n");
    const hasFile = (call, bytes) => assert.ok(JSON.stringify(call.body.input.at(-1)).includes(bytes.toString("base64")));
    await ana.enter("New chat");
    await ana.attach("all.zip", "application/zip", Buffer.from("PK\x03\x04"));
    await ana.say("What is this?");
    await ana.sees("Please attach a PNG");
    await ana.attach("chart.png", "image/png", picture);
    (await ask(ana, "What is this?")).finish("No idea.");
    await ana.press("Regenerate");
    const again = await provider.nextCall();
    hasFile(again, picture);
    again.finish("A chart.");
    await ana.hasCredits(81);
    await ana.page.waitForFunction(() => document.querySelector("img[alt='chart.png']")?.naturalWidth > 0);
    await ana.attach("Résumé #1.pdf", "application/pdf", pdf);
    const call = await ask(ana, "And this?");
    hasFile(call, pdf);
    call.send("An empty document.");
    await ana.sees("An empty document.");
    await ana.press("Stop");
    await ana.sees("6 credits");
    await ana.sees("a stop costs 5 more credits");
    await ana.hasCredits(75);
    await ana.shows("a.file", ["Résumé #1.pdf"]);
    await ana.check("files");
    await ana.press("Delete chat");
    await ana.press("Delete");
    await ana.hasChats("Dinner on Friday", "Remind me to buy milk", tulips);
    await noRows("SELECT id FROM app.*.user_files");
  });

  await step("a failed answer says why, and is refunded", async () => {
    await ana.enter(tulips);
    const call = await ask(ana, "This one fails");
    await ana.hasCredits(70);
    call.refuse();
    await ana.sees("The answer failed. You got your credits back.");
    assert.match(readFileSync(join(server.dir, "log"), "utf8"), /404.*model_not_found/);
    const next = await ask(ana, "This one is filtered");
    assert.doesNotMatch(JSON.stringify(next.body), /This one fails/);
    next.refuse(400, "content_filter", "the prompt was filtered");
    await ana.sees("content filter refused this");
    await ana.hasCredits(75);
  });

  await step("a question at the model's cap is refused and refunded", async () => {
    await server.sql("ALTER MODEL chat SET (daily_tokens = 1)");
    await ana.say("One too many");
    await ana.sees("has reached its usage limit");
    await ana.hasCredits(75);
    await server.sql("ALTER MODEL chat SET (daily_tokens = 5000000)");
  });

  await step("another chat's turn is recalled by its meaning, and Forget leaves no copy", async () => {
    await noRows("SELECT id FROM app.*.turns WHERE meaning IS NULL");
    await ana.enter("New chat");
    const call = await ask(ana, "Which flowers should I get?");
    assert.match(call.texts[0], /^Which flowers should I get\?\s+Memories.*tulips/);
    assert.doesNotMatch(call.texts[0], /milk/);
    call.finish("Yellow ones.");
    await ana.hasCredits(74);

    await ana.enter(tulips);
    await ana.sees("Good to");
    await ana.press("Forget", 0);
    await ana.press("Delete");
    await ana.seesNo("tulips");
    for (const table of ["app.*.turns", "app.*.chats", "system.flow_runs", "system.flow_steps", "system.flow_dead_letters"]) {
      assert.doesNotMatch(JSON.stringify(await server.rows(`SELECT * FROM ${table}`)), /tulips|Good to|a story|Once upon/, table);
    }
    const [{ _owner: owner }] = await server.rows("SELECT _owner FROM app.*.wallet");
    for (const table of ["turns", "chats"]) {
      const deleted = await server.rows(`SELECT * FROM app."${owner}".${table} WHERE _deleted`);
      assert.ok(deleted.length > 0, table);
      if (table === "chats") assert.doesNotMatch(JSON.stringify(deleted), /What is this/);
      assert.doesNotMatch(JSON.stringify(deleted), /tulips|Good to|A chart|And this|No idea|a story|Once upon/, table);
    }
    assert.deepEqual(await ana.page.evaluate(() => indexedDB.databases()), []);
    const later = await ask(ana, "Which flowers again?");
    assert.doesNotMatch(JSON.stringify(later.body), /tulips/);
    later.finish("I don't know.");
    await ana.hasCredits(73);
  });

  await step("it answers promptly while its memory fails or hangs", async () => {
    for (const state of ["failing", "hanging"]) {
      provider.embedder.state = state;
      const start = Date.now();
      (await ask(ana, `Are you ${state}?`)).finish(`Only my memory is ${state}.`);
      assert.ok(Date.now() - start < 15_000, "the answer waited for the embedder");
      await ana.sees(`Only my memory is ${state}.`);
    }
    provider.embedder.state = "working";
    await ana.hasCredits(71);
  });

  let mobile;
  await step("another guest, in the built app on a phone, sees nothing of this, and neither does their model", async () => {
    await built;
    await project.run(1, "grep", "-r", apiKey, "dist");
    mobile = await open(server.url, { viewport: phone, isMobile: true, hasTouch: true });
    await mobile.hasCredits(100);
    const call = await ask(mobile, "Any <b>flowers</b>?");
    assert.deepEqual([call.body.instructions, ...call.texts], ["You are a helpful assistant. Be brief.", "Any <b>flowers</b>?"]);
    call.finish("Only for Ben.");
    await mobile.hasCredits(99);
    await mobile.shows(".answer, aside label", ["Only for Ben."]);
    await mobile.press("Chats");
    await mobile.hasChats("Any <b>flowers</b>?");
    await mobile.check("drawer");
    await mobile.page.touchscreen.tap(360, 28); // beside the drawer, above the button Notes
    await mobile.shows(":popover-open", []);
    await mobile.press("Chats");
    await ana.seesNo("Any <b>flowers</b>?");
  });

  await step("a guest keeps the account, and signs in on the phone", async () => {
    async function submit(user, secret) {
      await user.type("Email", "ana@example.com");
      await user.type("Password", secret);
      await user.press("Continue");
    }
    await ana.press("Keep account");
    await ana.check("account");
    await submit(ana, "her own password");
    await ana.sees("ana@example.com");
    await mobile.press("Sign in");
    await submit(mobile, "a wrong password");
    await mobile.page.getByRole("dialog").getByRole("alert").waitFor();
    await submit(mobile, "her own password");
    await mobile.hasCredits(71);
    await mobile.press("Chats");
    await mobile.enter("Dinner on Friday");
    await mobile.press("Notes");
    await mobile.hasNotes("Book a table for four");
    await mobile.press("Close notes");
    await mobile.press("Chats");
    await mobile.press("Sign out");
    await mobile.hasCredits(100);
    await mobile.shows("article, nav .list a", []);
    await mobile.page.close();
  });

  await step("credits can't be forged, spent twice or avoided", async () => {
    const db = createClient({ url: server.url, namespace: "app" });
    t.after(() => db.close());
    await db.signInAsGuest();
    const credits = async () => (await db.query("SELECT credits FROM wallet")).rows[0]?.credits;
    const ways = [(text) => db.call("app.send", [text, 1, null, 0]), (text) => db.call("app.ask", [text])];
    await db.call("app.open_wallet");
    await assert.rejects(ways[0]("x".repeat(100_001)), /Please shorten the question/);
    const results = await Promise.allSettled(Array.from({ length: 8 }, (_, i) => ways[i % 2]("At once")));
    assert.deepEqual(results.map((result) => result.reason?.code).sort(), [...Array(7).fill("RAISED"), undefined]);
    const call = await provider.nextCall();
    for (const sql of [
      "UPDATE wallet SET credits = 1000", "INSERT INTO wallet VALUES (2, 1000)", "DELETE FROM wallet",
      "INSERT INTO turns (chat, question, cost) VALUES (1, 'free', 0)", "UPDATE turns SET cost = 1000", "UPDATE turns SET state = 'done'",
      "UPDATE turns SET parts = '[]'", "DELETE FROM turns", "DELETE FROM chats",
      "CALL app.settle(1, 'failed', -1000)", "SELECT EMBED('embedder', 'free')",
    ]) {
      await assert.rejects(db.query(sql), { code: "PERMISSION_DENIED" }, sql);
    }
    await db.call("app.open_wallet");
    assert.equal(await credits(), 95);
    call.use("add_note", ["A failure after a tool call is not free"], 525_000, 50_000); // the daily limit refuses the next request
    await until(async () => (await credits()) === 3, "the charge");
    await db.query("DELETE FROM turns");
    for (const way of ways) await assert.rejects(way("One more"), /needs 5 credits/);
    assert.deepEqual(provider.calls, []);
  });

  await step("stop ends a turn that has no run, is final, and refunds once", async () => {
    const db = createClient({ url: server.url, namespace: "app" });
    t.after(() => db.close());
    await db.signInAsGuest();
    const credits = async () => (await db.query("SELECT credits FROM wallet")).rows[0].credits;
    const runs = (flow) => server.rows(`SELECT run_id FROM system.flow_runs WHERE flow = '${flow}' AND status IN ('running', 'waiting')`);
    await db.call("app.open_wallet");
    await db.call("app.ask", ["This one loses its run"]);
    await provider.nextCall();
    for (const run of await runs("app.answer")) await server.sql(`CANCEL FLOW RUN '${run.run_id}'`);
    await db.query("UPDATE turns SET stopping = TRUE");
    await db.query("UPDATE turns SET label = 'starts a second run of app.stop'");
    await assert.rejects(db.query("UPDATE turns SET stopping = FALSE"), { code: "PERMISSION_DENIED" });
    await until(async () => (await credits()) > 95 && (await runs("app.stop")).length === 0, "the refund");
    assert.equal(await credits(), 100);
    await db.call("app.ask", ["The next one"]);
    (await provider.nextCall()).finish("Answered.");
    await until(async () => (await credits()) === 99, "the charge");
  });

  await step("a turn that expires is refunded if its run was cancelled, and otherwise charged", async () => {
    const expire = project.read("schema.sql").match(/FLOW expire [^]*?false\)/)[0];
    await server.sql(`USE app; CREATE OR REPLACE ${expire.replace("'1h'", "'1s'")}`);
    await server.sql("ALTER FLOW app.expire PAUSE");
    await ask(ana, "This one is cancelled");
    await ana.hasCredits(66);
    const [run] = await server.rows("SELECT run_id FROM system.flow_runs WHERE flow = 'app.answer' AND status = 'running'");
    await server.sql(`CANCEL FLOW RUN '${run.run_id}'`);
    await server.sql("ALTER FLOW app.expire RESUME");
    await ana.hasCredits(71);

    await server.sql("ALTER FLOW app.expire PAUSE");
    (await ask(ana, "This one is left open")).use("delete_note", ["Anything"], 10_000);
    await ana.sees("Delete note?");
    await server.sql("ALTER FLOW app.expire RESUME");
    await ana.hasCredits(68);
  });

  await step("after the data is deleted, the page starts over as a new guest", async () => {
    await ana.page.goto("about:blank");
    await server.kill();
    rmSync(join(server.dir, "data"), { recursive: true });
    server.env.KALAMDB_AUTH_RESTORE_WAIT = "0s"; // no restore will follow
    await server.run();
    await migrate();
    await ana.page.goto(appUrl);
    await ana.hasCredits(100);
    await ana.sees("How can I help?");
  });

  await step("an empty or cut answer says so, and its question is not asked again", async () => {
    (await ask(ana, "Add milk")).finish("\n");
    await ana.sees("The model wrote no text.");
    (await ask(ana, "Make a table")).finish("| a |\n|---|\n| b |", 4000, "max_output_tokens");
    await ana.sees("The answer was cut short.");
    await ana.shows(".answer td", ["b"]);
    const call = await ask(ana, "Go on");
    assert.deepEqual(call.texts.map((text) => text.trim()), ["Add milk", "(no text)", "Make a table", "| a |\n|---|\n| b |", "Go on"]);
    call.finish("Done.");
    await ana.hasCredits(97);
  });

  await step("the changes of an answer can be undone, and redone after a reload", async () => {
    (await ask(ana, "Plan dinner")).use("add_note", ["Rice", "Beans", "Limes"]);
    (await provider.nextCall()).finish("Planned.");
    await ana.sees("3 notes changed · Undo");
    await ana.press("Regenerate");
    await ana.sees("the new answer may repeat them");
    await ana.press("Cancel");
    await ana.press("Undo");
    await ana.sees("3 notes changed back · Redo");
    await ana.hasNotes();
    await ana.page.reload();
    await ana.sees("3 notes changed back · Redo");
    await ana.press("Redo");
    await ana.shows(".changes", ["3 notes changed · Undo"]);
    await ana.hasNotes("Rice", "Beans", "Limes");
  });

  await step("a note that was edited since is kept", async () => {
    await ana.page.getByLabel("Rice").click();
    await until(async () => (await server.rows("SELECT id FROM app.*.notes WHERE done")).length === 1, "the edit");
    await ana.press("Undo");
    await ana.sees("Some have been edited since.");
    await ana.press("Cancel");
    await ana.sees("3 notes changed · Undo");
    await ana.hasNotes("Rice", "Beans", "Limes");
    await ana.press("Undo");
    await ana.press("Undo only the others");
    await ana.sees("2 notes changed back, 1 note kept as edited · Redo");
    await ana.hasNotes("Rice");
    await ana.hasCredits(96);
    assert.deepEqual(provider.calls, []);
  });
});
