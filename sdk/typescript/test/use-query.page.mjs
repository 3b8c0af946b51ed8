// Runs in the browser: useQuery, with answers that wait until the test releases them, even after an abort.
import { createElement as h, StrictMode } from "react";
import { flushSync } from "react-dom";
import { createRoot } from "react-dom/client";
import { createClient } from "../dist/index.js";
import { KalamProvider, useQuery } from "../dist/react.js";

const db = createClient({ url: new URLSearchParams(location.search).get("url"), namespace: "app" });
const root = createRoot(document.getElementById("root"));
const query = db.query.bind(db);
const requests = [];

db.query = (sql, params, { signal, ...options }) => new Promise((resolve, reject) => {
  requests.push({ signal, release: () => query(sql, params, options).then(resolve, reject) });
});

function Search({ word, table = "m", ...options }) {
  const { rows, loading, error, refetch } = useQuery(`SELECT text FROM ${table} WHERE text LIKE ?`, [`${word}%`], options);
  globalThis.search.refetch = () => flushSync(refetch);
  return `[${rows.map((row) => row.text)}]${loading ? " loading" : ""}${error ? ` ${error.code}` : ""}`;
}

globalThis.search = {
  login: (...args) => db.login(...args),
  render: (props) => flushSync(() => root.render(h(StrictMode, null, h(KalamProvider, { client: db }, h(Search, props))))),
  aborted: () => requests.map(({ signal }) => signal.aborted),
  release: (i) => requests[i].release(),
};
