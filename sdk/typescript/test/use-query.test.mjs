import assert from "node:assert/strict";
import { test } from "node:test";
import { noBrowser } from "./browser.mjs";
import { secret } from "./device.mjs";
import { until } from "./server.mjs";
import { browserApp } from "./tabs.mjs";

test("useQuery shows only the answer for the current query, group and user", { skip: noBrowser }, async (t) => {
  const { server, open } = await browserApp(t, "use-query.page.mjs", "CREATE TABLE app.m (text TEXT PRIMARY KEY)");
  await server.sql("INSERT INTO app.m VALUES ('apple'), ('bean')", "ana");
  await server.sql("EXECUTE IN GROUP 'room' (INSERT INTO app.m VALUES ('acorn'))");
  const page = await open();
  const act = (name, ...args) => page.evaluate(([name, args]) => globalThis.search[name](...args), [name, args]);
  const shows = (text) => until(async () => await page.locator("#root").textContent() === text, text);
  let count = 0;
  const sent = async () => {
    count++;
    await until(async () => (await act("aborted")).length === count, `request ${count}`);
  };
  const loads = async (before, after) => {
    await sent();
    await shows(`${before} loading`);
    await act("release", count - 1);
    await shows(after);
  };

  await act("login", "ana", secret);
  await act("render", { word: "a", skip: true });
  await shows("[]");
  await act("render", { word: "x", debounceMs: 3_600_000 });
  await act("render", { word: "a" });
  await sent();
  await act("render", { word: "b" });
  await loads("[]", "[bean]");
  await act("release", 0);
  await act("render", { word: "b" });
  assert.deepEqual(await act("aborted"), [true, false]);
  await act("refetch");
  await loads("[bean]", "[bean]");
  await act("render", { word: "a", keepPrevious: true });
  await loads("[bean]", "[apple]");
  await act("render", { word: "a", keepPrevious: true, group: "room" });
  await loads("[]", "[acorn]");
  await act("login", "ben", secret);
  await loads("[]", "[acorn]");
  await act("render", { word: "a", table: "missing", group: "room" });
  await loads("[]", "[] TABLE_NOT_FOUND");
  await act("render", { word: "a", table: "missing", group: "room", skip: true });
  await shows("[]");
});
