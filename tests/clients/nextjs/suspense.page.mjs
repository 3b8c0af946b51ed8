// Runs in the browser, with React 18 or 19: shows what the test asks for, and records each commit.
import { Component, createElement as h, startTransition, StrictMode, Suspense, useLayoutEffect, version } from "react";
import { createRoot } from "react-dom/client";
import { createOfflineClient } from "../../../sdk/typescript/dist/offline/index.js";
import { configureQueries, retryQueries } from "../../../sdk/typescript/dist/queries/index.js";
import { KalamProvider, useAuth, useLive, useMutation, useSuspenseList, useSuspenseLive } from "../../../sdk/typescript/dist/react.js";

const db = createOfflineClient({ url: new URLSearchParams(location.search).get("url"), namespace: "app", store: false });
const commits = [];
const never = new Promise(() => undefined);
const app = globalThis.app = { version, db, commits, keep: (keepMs) => configureQueries(db, { keepMs }) };
const typed = (sql, ...parameters) => ({ compile: () => ({ sql, parameters }) });

function Rows({ rows }) {
  const text = `${useAuth().user?.id}:${rows.map((row) => row.text)};`;
  useLayoutEffect(() => void commits.push(text));
  return text;
}

function Fallback() {
  useLayoutEffect(() => void commits.push("fallback"));
  return "fallback";
}

const views = {
  live: ({ id }) => h(Rows, useLive(typed("SELECT id, text FROM m WHERE id = ?", id))),
  suspended: ({ id, table = "m" }) => h(Rows, useSuspenseLive(`SELECT id, text FROM ${table} WHERE id = ?`, [id])),
  list: () => h(Rows, useSuspenseList(typed("SELECT id, text FROM m"), { pageSize: 2 })),
  stuck: function Stuck() {
    useSuspenseLive("SELECT id FROM m");
    throw never;
  },
  writer: function Writer() {
    app.mutate = useMutation((...texts) => texts.map((text, i) => typed("UPDATE m SET text = ? WHERE id = ?", text, i + 1))).mutate;
    return null;
  },
};

class Boundary extends Component {
  state = {};

  static getDerivedStateFromError(error) {
    return { error };
  }

  render() {
    app.reset = (retry) => {
      if (retry) retryQueries(db);
      this.setState({ error: undefined });
    };
    return this.state.error?.code ?? this.props.children;
  }
}

const root = createRoot(document.getElementById("root"));
app.show = (...wanted) => root.render(h(StrictMode, null, h(KalamProvider, { client: db }, h(Boundary, null,
  h(Suspense, { fallback: h(Fallback) }, ...wanted.map(({ view, ...props }) => h(views[view], props)))))));
app.showLater = (...wanted) => startTransition(() => app.show(...wanted));
