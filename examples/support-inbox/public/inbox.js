// The agents' page. Agents are members of the company's group, and query its tables directly.
import { $, connect, element, onSubmit, report, showMessages } from "./common.js";

/** @typedef {Record<string, any>} Row */

const INBOX = `
  SELECT c.id, c.name, c.assignee, m.text, m.by_agent
  FROM conversations c
  JOIN (SELECT conversation, MAX(id) AS id FROM messages WHERE NOT internal GROUP BY conversation) latest ON latest.conversation = c.id
  JOIN messages m ON m.id = latest.id
  ORDER BY m.id DESC LIMIT 100`;
const THREAD = "SELECT * FROM messages WHERE conversation = $1 ORDER BY id DESC LIMIT 100";

const db = connect("agent");
let me = "";
let group = "";
let selected = "";
/** @type {Row[]} */
let conversations = [];
/** @type {Row[]} */
let agents = [];
let stopThread = () => {};

/** @param {string} id */
function showScreen(id) {
  for (const screen of ["#login", "#found", "#app"]) $(screen).hidden = screen !== id;
}

async function start() {
  const user = await db.me();
  me = user.id;
  $("#logout").hidden = false;
  const invite = new URLSearchParams(location.hash.slice(1)).get("invite");
  if (invite) {
    history.replaceState(null, "", "/");
    group = await db.groups.joinByInvite(invite).catch((error) => (report(error), ""));
  }
  const { rows } = await db.query("SELECT _owner, title FROM support.groups.desk ORDER BY _owner = $1 DESC, _owner LIMIT 1", [group]);
  if (rows.length === 0) return showScreen("#found");

  group = String(rows[0]._owner);
  $("#company").textContent = rows[0].title;
  $("#widget").href = `/widget?${new URLSearchParams({ company: group })}`;
  showScreen("#app");
  db.live(INBOX, (now) => {
    conversations = now;
    render();
  }, { group, onError });
  db.live("SELECT user_id, role FROM system.group_members WHERE group_id = $1", (now) => {
    agents = now;
    render();
  }, { params: [group], onError });
}

/** @param {{ code?: string, message: string }} error */
function onError(error) {
  if (error.code !== "GROUP_NOT_FOUND") return report(error);
  $("#app").replaceChildren();
  report({ message: "You are no longer an agent of this company." });
}

function render() {
  if (!$("#conversations")) return; // the agent was removed
  $("#conversations").replaceChildren(...conversations.map(({ id, name, assignee, text, by_agent }) =>
    element("button", { className: by_agent ? "" : "waiting", ariaCurrent: String(id === selected), onclick: () => select(id, name) },
      element("b", {}, name), element("small", {}, assignee ?? "unassigned"), element("span", {}, text))));

  const isAdmin = agents.some(({ user_id, role }) => user_id === me && role === "admin");
  $("#invite").hidden = !isAdmin;
  $("#agents").replaceChildren(...agents.map(({ user_id }) => {
    const remove = element("button", { className: "plain", onclick: () => db.groups.removeMember(group, user_id) }, `Remove ${user_id}`);
    return element("li", {}, user_id, isAdmin && user_id !== me ? remove : "");
  }));

  const current = conversations.find(({ id }) => id === selected);
  $("#thread").hidden = !current;
  $("#customer").textContent = current?.name;
  $("#assignee").replaceChildren(new Option("Unassigned", ""), ...agents.map(({ user_id }) => new Option(user_id)));
  $("#assignee").value = current?.assignee ?? "";
}

/**
 * @param {string} id
 * @param {string} customer
 */
function select(id, customer) {
  selected = id;
  stopThread();
  showMessages([]);
  $("#send").reset();
  render();
  stopThread = db.live(THREAD, (/** @type {Row[]} */ rows) => showMessages(rows.map((row) => ({
    kind: row.internal ? "note" : row.by_agent ? "ours" : "theirs",
    author: row.internal ? `Note by ${row.sender}` : row.by_agent ? row.sender : customer,
    text: row.text,
    link: row.attachment && (() => db.files("support", { group }).url(row.attachment)),
  }))), { params: [id], group, onError });
}

onSubmit("#login", async ({ name, password, signUp }) => {
  await (signUp ? db.signup(name, password) : db.login(name, password));
  await start();
});

onSubmit("#found", async ({ title }) => {
  group ||= await db.groups.create({ name: title });
  await db.query("INSERT INTO desk (title) VALUES ($1)", [title], { group });
  await start();
});

onSubmit("#send", ({ text, file, internal }) => db.query(
  `INSERT INTO messages (conversation, internal, text, attachment) VALUES ($1, $2, $3, ${file.name ? "FILE('file')" : "NULL"})`,
  [selected, !!internal, text], { group, files: file.name ? { file } : undefined }));

$("#assignee").onchange = () =>
  db.query("UPDATE conversations SET assignee = $1 WHERE id = $2", [$("#assignee").value || null, selected], { group });

$("#invite").onclick = async () => {
  const invite = await db.groups.invite(group, { uses: 1, expires: "1d" });
  $("#invitation").textContent = `${location.origin}/#${new URLSearchParams({ invite })}`;
};

$("#logout").onclick = () => db.logout().finally(() => location.reload());

if (JSON.parse(localStorage.getItem("agent") ?? "null")) await start();
else showScreen("#login");
