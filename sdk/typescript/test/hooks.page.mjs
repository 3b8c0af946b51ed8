// Runs in the browser: a small app made of the hooks, which shows their state as text.
import { createElement as h, StrictMode, useState } from "react";
import { createRoot } from "react-dom/client";
import { createOfflineClient } from "../dist/offline/index.js";
import {
  KalamProvider, useAuth, useConnection, useList, useLive, useMutation, useProfile, useProfiles, useWrites,
} from "../dist/react.js";

const db = createOfflineClient({ url: new URLSearchParams(location.search).get("url"), namespace: "app", maxBackoffMs: 200 });
const actions = globalThis.actions = {};
const line = (id, text) => h("p", { id, key: id }, String(text));

function Name({ user }) {
  return useProfile("profiles", user).profile?.name ?? "";
}

function App() {
  const [group, choose] = useState();
  const { user, loading, login, logout } = useAuth();
  const skip = !group;
  const list = useList("SELECT id, sender, text FROM m", [], { group, skip, pageSize: 2 });
  const own = useLive("SELECT id, text FROM m", [], { skip: !user });
  const { profiles } = useProfiles("profiles", { group, skip });
  const send = useMutation("INSERT INTO m (text) VALUES (?)", { group, preview: { sender: user?.id } });
  const writes = useWrites();
  Object.assign(actions, { login, logout, choose, older: list.loadOlder, send: send.mutate, dismiss: () => writes.dismiss(writes.refused[0].id) });
  return [
    line("user", loading ? "loading" : user?.id ?? "nobody"),
    line("connected", useConnection().connected),
    line("own", own.loading ? "loading" : `[${own.rows.map((row) => row.text)}]`),
    line("members", [...profiles].map(([id, { name }]) => `${id}=${name}`)),
    line("writes", `${send.pending} ${send.error?.code} ${writes.pending.length} ${writes.refused.length}`),
    h("p", { id: "list", key: "list" }, list.loading ? "loading" : "",
      list.rows.map((row) => h("span", { key: row.id }, h(Name, { user: row.sender }), `:${row.text}${row._pending ? "?" : ""};`))),
  ];
}

createRoot(document.getElementById("root")).render(h(StrictMode, null, h(KalamProvider, { client: db }, h(App))));
