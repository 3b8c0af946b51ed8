import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { browse, noBrowser, pages } from "./browser.mjs";
import { block, Consumer } from "./consumer.mjs";
import { end, Server, tokenOf, until } from "./server.mjs";

/** Has a page tell what it shows each time that this changes. */
const watched = `<script>new MutationObserver(() => fetch("/shown", { method: "POST", body: document.body.innerText }))
  .observe(document, { subtree: true, childList: true, characterData: true })</script>`;

test("the package, installed elsewhere", async (t) => {
  const served = new Map();
  const shown = [];
  let report;
  const origin = await pages(t, (path) => served.get(path), (path, body) => {
    if (path === "/shown") shown.push(body);
    else report = JSON.parse(body);
  });
  const server = await Server.start(t, { KALAMDB_AUTH_ALLOWED_ORIGINS: origin });
  await server.sql("CREATE NAMESPACE app; CREATE USER TABLE app.t (id BIGINT PRIMARY KEY, room TEXT, text TEXT)");
  const write = (text) => server.sql(`INSERT INTO chat.messages (content) VALUES ('${text}')`, "alice");
  const consumer = await Consumer.make(t);
  await consumer.kalam(server, block("table"));
  /** Writes a program of the README for this server. */
  const example = (name) => consumer.write(name, block(name).replaceAll("http://localhost:8080", server.url));
  /** Opens a page, and waits until it shows one text and, once that is written, another one. */
  const follow = async (t, page) => {
    shown.length = 0;
    browse(t, `${origin}${page}`);
    await until(() => shown.some((text) => text.includes("and there it is")), `rows in ${page}`);
    const text = `hello ${page}`;
    await write(text);
    await until(() => shown.at(-1).includes(text), `a row that was inserted later in ${page}`);
  };

  await t.test("has code, types, licence and README, and nothing to install beside it", async () => {
    const files = await consumer.run("find", "node_modules", "-type", "f", "-not", "-name", "*.map");
    for (const name of ["LICENSE", "README.md", "dist/index.js", "dist/index.d.ts", "dist/react.js",
      "dist/react.d.ts", "dist/offline/index.js", "dist/offline/index.d.ts", "dist/ai/index.js", "dist/ai/index.d.ts",
      "dist/kysely/index.js", "dist/kysely/index.d.ts", "dist/cluster.js", "dist/cluster.d.ts", "dist/history.js",
      "dist/kalamdb.min.js"]) {
      assert.match(files, new RegExp(`^node_modules/@kalamdb/client/${name}$`, "m"));
    }
    assert.doesNotMatch(files, /^node_modules\/(?!@kalamdb\/client\/|\.package-lock)/m);
    assert.match(consumer.read("node_modules/@kalamdb/client/LICENSE"), /Apache License/);
  });

  await t.test("runs the README's queries in Node, without React", async (t) => {
    example("query.mjs");
    assert.match(await consumer.run(process.execPath, "query.mjs"), /content: 'hello'/);
    example("files.mjs");
    assert.match(await consumer.run(process.execPath, "files.mjs"), /12 of 12 bytes\nit was sunny\n.*notes\/today.txt/s);
    example("live.mjs");
    const live = spawn(process.execPath, ["live.mjs"],
      { cwd: consumer.dir, stdio: ["ignore", "pipe", "inherit"] });
    t.after(() => end(live));
    let out = "";
    live.stdout.on("data", (text) => (out += text));
    await until(() => out.includes("[ 'hello', 'and there it is' ]"), "both rows");
  });

  await t.test("is one file for a page", { skip: noBrowser }, async (t) => {
    served.set("/kalamdb.min.js", consumer.read("node_modules/@kalamdb/client/dist/kalamdb.min.js"));
    example("index.html");
    served.set("/index.html", watched + consumer.read("index.html"));
    await follow(t, "/index.html");
  });

  await consumer.install("react", "react-dom", "@types/react", "@types/react-dom");
  example("app.tsx");
  await consumer.kalam(server, block("presence"));
  example("presence.tsx");
  example("inbox.tsx");

  await t.test("runs the README's component", { skip: noBrowser }, async (t) => {
    served.set("/bundle.js", await consumer.bundle("app.tsx"));
    served.set("/react.html", `<!doctype html>${watched}<div id=root></div><script type=module src=bundle.js></script>`);
    await follow(t, "/react.html");
  });

  await t.test("has a hook that subscribes as often as it must", { skip: noBrowser }, async (t) => {
    await server.sql("INSERT INTO app.t (id, room, text) VALUES (1, 'a', 'a1'), (2, 'b', 'b1')", "alice");
    for (const name of ["patience.mjs", "react.app.mjs", "react.page.mjs"]) {
      copyFileSync(join(import.meta.dirname, name), join(consumer.dir, name));
    }
    consumer.write("render.mjs", `import { createClient } from "@kalamdb/client";
      import { createElement } from "react";
      import { renderToString } from "react-dom/server";
      import { App } from "./react.app.mjs";
      console.log(renderToString(createElement(App, { client: createClient({ url: "${server.url}" }), room: "a" })));`);
    const html = (await consumer.run(process.execPath, "render.mjs")).trim();
    assert.equal(html, "loading");
    served.set("/hook.js", await consumer.bundle("react.page.mjs"));
    served.set("/hook.html", `<!doctype html><div id=root>${html}</div><script type=module src=hook.js></script>`);
    report = undefined;
    browse(t, `${origin}/hook.html?${new URLSearchParams({ url: server.url, token: tokenOf("alice") })}`);
    await until(() => report, "a report of the page");
    assert.deepEqual(report, { problems: [], sent: ["subscribe a", "subscribe b", "unsubscribe",
      "subscribe none", "unsubscribe", "subscribe a", "subscribe b", "unsubscribe", "unsubscribe"] });
    await until(async () => (await server.rows("SELECT id FROM system.live_queries")).length === 0,
      "no live query after the component is gone");
  });

  await t.test("takes the types of tables", async () => {
    await consumer.kalam(server, block("types"));
    example("typed.ts");
    consumer.write("typed.js", await consumer.bundle("typed.ts"));
    assert.match(await consumer.run(process.execPath, "typed.js"), /^\[\s+'\d+',/);
  });

  for (const resolution of ["node16", "bundler"]) {
    await t.test(`has types under moduleResolution ${resolution}`, async () => {
      consumer.write("types.ts", `import { createClient, type Result } from "@kalamdb/client";
        interface Message { id: string }
        const r: Promise<Result<Message>> = createClient({ url: "" }).query<Message>("");
        export const id: Promise<string> = r.then((x) => x.rows[0]!.id);
        // @ts-expect-error: what has no types would be any, and take this
        createClient({ url: 5 });`);
      await consumer.check(resolution, "types.ts", "typed.ts", "app.tsx", "presence.tsx", "inbox.tsx");
    });
  }
});
