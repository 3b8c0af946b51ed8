import assert from "node:assert/strict";
import { test } from "node:test";
import { noBrowser } from "./browser.mjs";
import { browserApp } from "./tabs.mjs";

test("useSmoothText reveals only what is appended to a streaming text", { skip: noBrowser }, async (t) => {
  const { open } = await browserApp(t, "smooth.page.mjs", "CREATE TABLE app.m (text TEXT PRIMARY KEY)");
  const page = await open();
  const reveal = (...args) => page.evaluate((args) => globalThis.reveal(...args), args);
  const showsAtOnce = async (text, streaming) => assert.deepEqual(await reveal(text, streaming), [text]);

  await showsAtOnce("reloaded", true);
  await showsAtOnce("another attempt", true);
  await showsAtOnce("", true);
  await showsAtOnce("first", true);
  const steps = await reveal("first😀😀😀", true);
  assert.ok(steps.length > 1 && steps.every((text) => text.isWellFormed()), JSON.stringify(steps));
  await showsAtOnce("first😀😀😀 and done", false);
  await page.emulateMedia({ reducedMotion: "reduce" });
  await showsAtOnce("first😀😀😀 and done, without motion", true);
});
