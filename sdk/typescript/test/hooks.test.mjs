/* global actions */
import assert from "node:assert/strict";
import { test } from "node:test";
import { noBrowser } from "./browser.mjs";
import { secret } from "./device.mjs";
import { until } from "./server.mjs";
import { browserApp } from "./tabs.mjs";

test("the hooks for logins, lists, writes and profiles", { skip: noBrowser }, async (t) => {
  const { server, context, open, setOnline } = await browserApp(t, "hooks.page.mjs", `
    CREATE TABLE app.m (id BIGINT AUTO_INCREMENT PRIMARY KEY, sender TEXT, text TEXT CHECK (text <> 'bad')) WITH (AUTHOR = 'sender');
    CREATE TABLE app.profiles (id INT PRIMARY KEY, name TEXT) WITH (READERS = 'users')`);
  for (const user of ["ana", "ben"]) {
    await server.sql(`INSERT INTO app.profiles VALUES (1, '${user.toUpperCase()}'); INSERT INTO app.m (text) VALUES ('of ${user}')`, user);
  }
  await server.sql("EXECUTE AS USER 'ben' IN GROUP 'room' (INSERT INTO app.m (text) VALUES ('1'), ('2'), ('3'))");
  const page = await open();
  const warnings = [];
  page.on("console", (message) => /KalamDB:|React|Warning/.test(message.text()) && message.type() !== "info" && warnings.push(message.text()));
  const act = (name, ...args) => page.evaluate(([name, args]) => void actions[name](...args), [name, args]);
  const shows = async (want) => {
    for (const [id, text] of Object.entries(want)) await until(async () => await page.locator(`#${id}`).textContent() === text, `${id} is ${text}`);
  };

  await shows({ user: "nobody", own: "[]", list: "", connected: "false" });
  await act("login", "ana", secret);
  await shows({ user: "ana", own: "[of ana]", connected: "true" });
  await act("choose", "room");
  await shows({ list: "BEN:2;BEN:3;", members: "ana=ANA,ben=BEN" });
  await act("older");
  await act("send", ["4"]);
  await shows({ list: "BEN:1;BEN:2;BEN:3;ANA:4;", writes: "false undefined 0 0" });
  const queries = await server.rows("SELECT * FROM system.live_queries");
  assert.equal(queries.filter((row) => JSON.stringify(row).includes("`ben`")).length, 1);

  await context.setOffline(true);
  await shows({ connected: "false" });
  await context.setOffline(false);
  await shows({ connected: "true" });
  setOnline(false);
  await act("send", ["bad"]);
  await shows({ connected: "false", list: "BEN:1;BEN:2;BEN:3;ANA:4;ANA:bad?;", writes: "true undefined 1 0" });
  setOnline(true);
  await shows({ list: "BEN:1;BEN:2;BEN:3;ANA:4;", writes: "false CHECK_VIOLATION 0 1" });
  await act("dismiss");
  await shows({ writes: "false CHECK_VIOLATION 0 0" });

  await act("logout");
  await shows({ user: "nobody", own: "[]", list: "loading", members: "" }); // the list waits for a login
  await act("login", "ben", secret);
  await shows({ own: "[of ben]", list: "BEN:3;ANA:4;" });
  assert.deepEqual(warnings, []);
});
