// Runs in the browser: shows the signed-in user's rows, and gives the test the client.
import { createOfflineClient } from "../dist/offline/index.js";

const db = globalThis.db = createOfflineClient({ url: new URLSearchParams(location.search).get("url"), namespace: "app", maxBackoffMs: 500 });
const app = globalThis.app = { rows: undefined };
let stop;

db.onWrites((writes) => Object.assign(app, writes));
db.onAuth((user) => {
  Object.assign(app, { user: user?.id, rows: undefined });
  stop?.();
  document.body.textContent = "";
  stop = user && db.live("SELECT id, tab, n, text FROM m", (rows, { stored }) => {
    Object.assign(app, { rows, stored });
    document.body.textContent = rows.slice(-50).map((row) => row.text).join("\n");
    requestAnimationFrame(() => setTimeout(() => (app.paintedAt ??= performance.now())));
  }, { onError: (error) => (app.error = error.code) });
});
