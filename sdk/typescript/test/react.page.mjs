// Runs in the browser, bundled with React: drives useLive and reports what it saw.
import { createClient } from "@kalamdb/client";
import { configureQueries } from "@kalamdb/client/queries";
import { createElement } from "react";
import { createRoot, hydrateRoot } from "react-dom/client";
import { App } from "./react.app.mjs";
import { patience } from "./patience.mjs";

const { url, token } = Object.fromEntries(new URLSearchParams(location.search));
const report = (what) => fetch("/report", { method: "POST", body: JSON.stringify(what) });
const sent = [];
const problems = [];

class Recorded extends WebSocket {
  send(text) {
    const { type, subscription } = JSON.parse(text);
    if (type.endsWith("subscribe")) sent.push(subscription ? `${type} ${subscription.params}` : type);
    super.send(text);
  }
}

/** Waits until the page shows a text and no more than that, or for something else. */
async function until(what) {
  const is = typeof what === "string" ? () => document.body.innerText.trim() === what : what;
  const end = Date.now() + patience;
  while (!is()) {
    if (Date.now() > end) throw new Error(`not ${what} but "${document.body.innerText}"; sent ${sent}`);
    await new Promise((done) => setTimeout(done, 5));
  }
}

try {
  console.error = (...args) => problems.push(args.join(" "));
  const db = createClient({ url, auth: { token }, WebSocket: Recorded });
  configureQueries(db, { keepMs: 0 });
  const app = (room) => createElement(App, { client: db, room });
  await until("loading"); // as the server rendered it
  const root = hydrateRoot(document.getElementById("root"), app("a"), {
    onRecoverableError: (e) => problems.push(String(e)),
  });
  await until("a1");
  await db.query("INSERT INTO app.t (id, room, text) VALUES (3, 'a', 'a2')");
  await until("a1 a2");
  for (let i = 0; i < 5; i++) {
    root.render(app("a"));
    await new Promise((done) => setTimeout(done, 10));
  }
  root.render(app("b"));
  await until("b1");
  root.render(app("none"));
  await until("TABLE_NOT_FOUND");
  root.render(app("a"));
  await until("a1 a2");
  // StrictMode subscribes twice to what is new: on an open connection each message would be sent.
  const second = createRoot(document.body.appendChild(document.createElement("div")));
  second.render(app("b"));
  await until("a1 a2\nb1");
  second.unmount();
  await until(() => sent.at(-1) === "unsubscribe");
  root.unmount();
  await until("");
  await until(() => sent.at(-2) === "unsubscribe");
  await report({ sent, problems });
} catch (e) {
  await report({ error: `${e}\n${e.stack}`, problems });
}
