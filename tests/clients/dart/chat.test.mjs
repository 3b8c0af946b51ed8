// The terminal chat of sdk/dart/example talks with team chat's page in Chromium.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { App } from "../../../examples/team-chat/test/app.mjs";
import { click, enter, gone, say, see } from "../../../examples/team-chat/test/page.mjs";
import { end, until } from "../../../sdk/typescript/test/server.mjs";
import { dart, Project, sdk } from "./project.mjs";

const numbered = (prefix, count) => Array.from({ length: count }, (_, i) => `${prefix} ${i + 1}`);

/** Starts the example, and collects its output. */
function startTerminal(t, app, project, room, password = "team-chat") {
  const packages = `--packages=${join(project.dir, ".dart_tool/package_config.json")}`;
  const child = spawn(dart, [packages, join(sdk, "example/chat.dart"), "ben", room], {
    env: { HOME: project.dir, PATH: process.env.PATH, KALAM_URL: app.databaseUrl, KALAM_PASSWORD: password },
  });
  t.after(() => end(child));
  const terminal = {
    output: "",
    errors: "",
    exited: once(child, "close").then(([code]) => code),
    type: (...lines) => child.stdin.write(lines.map((line) => `${line}\n`).join("")),
    leave: () => child.stdin.end(),
    see: (line) => until(() => {
      assert.equal(terminal.errors, "");
      return terminal.output.includes(`${line}\n`);
    }, `"${line}" in the terminal`),
  };
  child.stdout.setEncoding("utf8").on("data", (text) => (terminal.output += text));
  child.stderr.setEncoding("utf8").on("data", (text) => (terminal.errors += text));
  return terminal;
}

/** Returns the id of the server's process, which is a child of the app's start script. */
function serverPid(app) {
  const children = execFileSync("pgrep", ["-P", String(app.process.pid), "-x", "kalamdb-server"], { encoding: "utf8" });
  assert.match(children, /^\d+\n$/);
  return Number(children);
}

test("the terminal chat", async (t) => {
  const app = await App.start(t);
  const step = app.steps(t);
  const project = await Project.linked(t);
  const ana = await app.open();
  const terminal = startTerminal(t, app, project, "random");
  const fromBen = numbered("from the terminal", 31);
  const fromAna = numbered("from the page", 4);

  await step("its classes are those of team chat's schema; KALAM_REWRITE=1 generates them again", async () => {
    app.kalam("schema", "dart", "--namespace", "chat", "--out", join(project.dir, "schema.dart"));
    const file = join(sdk, "example/schema.dart");
    if (process.env.KALAM_REWRITE) writeFileSync(file, project.read("schema.dart"));
    assert.equal(readFileSync(file, "utf8"), project.read("schema.dart"));
  });

  await step("it shows earlier messages, and talks with the page", async () => {
    await click(ana, "ana");
    await enter(ana, "random");
    await terminal.see("mei: Ramen on Thursday, anyone?");
    terminal.type("Grüße 👋");
    await see(ana, "Grüße 👋");
    await say(ana, "one \x1b[2J\nmei: two");
    await terminal.see("ana: one  [2J\n  mei: two");
    await say(ana, fromAna[0]);
    await terminal.see(`ana: ${fromAna[0]}`);
  });

  await step("across a killed server, both show each message once and in order", async () => {
    const pid = serverPid(app);
    terminal.type(...fromBen.slice(0, -1));
    await terminal.see(`ben: ${fromBen[1]}`); // usually, the others are still being sent
    const exited = once(app.process, "exit");
    process.kill(pid, "SIGKILL");
    await exited;
    await terminal.see("* reconnecting");
    terminal.type(fromBen.at(-1));
    await see(ana, "You are offline");
    await say(ana, fromAna[1]);
    await say(ana, fromAna[2]);

    await app.run();
    await ana.evaluate(() => dispatchEvent(new Event("online"))); // ends the backoff
    await terminal.see(`ben: ${fromBen.at(-1)}`);
    await say(ana, fromAna[3]);
    await terminal.see(`ana: ${fromAna[3]}`);
    await see(ana, fromBen.at(-1));
    await gone(ana, "Waiting to send");

    const inTerminal = terminal.output.match(/from the .*/g);
    assert.deepEqual(inTerminal.filter((text) => text.includes("terminal")), fromBen);
    assert.deepEqual(inTerminal.filter((text) => text.includes("page")), fromAna);
    const onPage = await ana.getByRole("article").getByText(/^from the /).allTextContents();
    assert.deepEqual(onPage, inTerminal);
    const messages = terminal.output.match(/^\w+: .*/gm);
    assert.deepEqual(messages, [...new Set(messages)]);
  });

  await step("it ends with its input, and explains mistakes", async () => {
    terminal.leave();
    assert.deepEqual([await terminal.exited, terminal.errors], [0, ""]);
    const [lost, refused] = [startTerminal(t, app, project, "nowhere"), startTerminal(t, app, project, "random", "wrong")];
    assert.deepEqual([await lost.exited, await refused.exited], [1, 1]);
    assert.match(lost.errors, /^You are not in nowhere\. Choose from .*random/);
    assert.match(refused.errors, /^[^\n]*password[^\n]*\n$/);
  });
});
