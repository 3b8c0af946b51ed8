// The customer's page, at /widget?company=ID. A customer is a guest, and only calls procedures.
import { $, connect, onSubmit, report, showMessages } from "./common.js";

const company = new URLSearchParams(location.search).get("company");
const db = connect("customer");
const user = await db.signInAsGuest(); // keeps an existing login
let stopThread = () => {};

const stopWelcome = db.live("CALL welcome($1)", (/** @type {Record<string, any>[]} */ [desk]) => {
  $("h1").textContent = desk?.title ?? "This company does not exist.";
  $("#introduce").hidden = !desk || !!desk.conversation;
  $("#send").hidden = !desk?.conversation;
  stopThread();
  showMessages([]);
  if (desk?.conversation) {
    stopThread = db.live("CALL thread($1, $2)", showThread, { params: [company, desk.conversation], onError: report });
  }
}, { params: [company], onError: report });

/** @param {Record<string, any>[]} rows */
function showThread(rows) {
  showMessages(rows.map(({ id, by_agent, text, has_file }) => ({
    kind: by_agent ? "theirs" : "ours",
    author: by_agent ? "Support" : "You",
    text,
    link: has_file && (async () => String((await db.call("download", [company, id])).rows[0].path)),
  })));
}

onSubmit("#introduce", ({ name }) => db.call("introduce", [company, name]));

onSubmit("#send", async ({ text, file }) => {
  const upload = file.name ? await db.files.put(`${Date.now()}/${file.name}`, file) : undefined;
  await db.call("send", [company, text, upload?.id ?? null]);
});

$("#erase").onclick = async () => {
  if (!confirm("Delete your guest account? The company keeps what you have sent.")) return;
  await db.query("ERASE USER $1", [user.id]);
  stopWelcome();
  stopThread();
  await db.logout();
  document.body.textContent = "Your guest account is deleted.";
};
