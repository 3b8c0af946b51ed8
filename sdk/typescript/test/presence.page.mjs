// Runs in the browser, bundled with React: drives usePresence and reports what it saw.
import { createClient } from "@kalamdb/client";
import { usePresence } from "@kalamdb/client/react";
import { createElement, StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { patience } from "./patience.mjs";

const { url, ...tokens } = Object.fromEntries(new URLSearchParams(location.search));
const report = (what) => fetch("/report", { method: "POST", body: JSON.stringify(what) });
const sent = [];

class Recorded extends WebSocket {
  send(text) {
    const { sql } = JSON.parse(text);
    if (sql && !sql.includes("system.")) sent.push(sql.split(" ")[0]);
    super.send(text);
  }
}

const connect = (token, WebSocket) => createClient({ url, auth: { token }, ...(WebSocket && { WebSocket }) });

function Room({ client, row }) {
  const { rows, error } = usePresence(client, "app.online", row);
  return error?.code ?? rows.map((r) => `${r.who} ${r.state}`).join(", ");
}

/** Shows a component in a place of its own. */
function show(client) {
  const place = document.body.appendChild(document.createElement("p"));
  const root = createRoot(place);
  return {
    render: (row) => root.render(createElement(StrictMode, null, createElement(Room, { client, row }))),
    unmount: () => root.unmount(),
    async until(text) {
      const end = Date.now() + patience;
      while (place.innerText !== text) {
        if (Date.now() > end) throw new Error(`not "${text}" but "${place.innerText}"; sent ${sent}`);
        await new Promise((done) => setTimeout(done, 5));
      }
    },
  };
}

try {
  const first = connect(tokens.first, Recorded);
  const one = show(first);
  const second = connect(tokens.second);
  const two = show(second);
  two.render();
  one.render({ who: "a", state: "here" });
  await one.until("a here");
  await two.until("a here");
  two.render({ who: "b", state: "here" });
  await one.until("a here, b here");
  one.render({ who: "a", state: "away" });
  await two.until("a away, b here");
  two.render(undefined);
  await one.until("a away");
  const third = connect(tokens.second); // another page of the first one's user
  const three = show(third);
  three.render({ who: "a", state: "twice" });
  await two.until("a twice");
  third.close();
  await two.until("a away");
  two.render({ who: "c", stat: "x" });
  await two.until("COLUMN_NOT_FOUND");
  two.render(undefined);
  await two.until("a away");
  one.unmount();
  await two.until("");
  await report({ sent });
} catch (e) {
  await report({ error: `${e}\n${e.stack}` });
}
