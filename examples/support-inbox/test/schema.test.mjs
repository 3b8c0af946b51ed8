// Tests the rules of schema.sql with the SQL that any user can send.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { createClient } from "../../../sdk/typescript/dist/index.js";
import { until } from "../../../sdk/typescript/test/server.mjs";
import { read, startApp } from "./app.mjs";

const schema = read("schema.sql");
const denied = { code: "PERMISSION_DENIED" };

test("the schema has under 80 lines", () => {
  const lines = schema.trimEnd().split("\n");
  assert.ok(lines.length < 80, `${lines.length} lines`);
  assert.deepEqual(lines.filter((line) => line.length > 125), []);
});

test("the guide shows the example's code", () => {
  const blocks = [...read("../../docs/start/organizations.md").matchAll(/^```(?:sql|js) ?(.*)\n([^]*?)^```$/gm)];
  assert.ok(blocks.length > 0);
  for (const [, path, code] of blocks) assert.ok(read(path).includes(code.trim()), `${path} lacks:\n${code}`);
});

test("the rules", async (t) => {
  const server = await startApp(t, { KALAMDB_LIMITS_USER_ROWS: "300", KALAMDB_AUTH_SIGNUP_RATE: "100" });
  assert.doesNotMatch(server.output, /warning/i);

  /** Signs up an agent, or without a name a guest. */
  async function signIn(name) {
    const db = createClient({ url: server.url, namespace: "support" });
    t.after(() => db.close());
    await (name ? db.signup(name, `password of ${name}`) : db.signInAsGuest());
    return db;
  }
  async function found(db, title) {
    const id = await db.groups.create({ name: title });
    await db.query("INSERT INTO desk (title) VALUES ($1)", [title], { group: id });
    return id;
  }
  const [ana, ben, zoe] = [await signIn("ana"), await signIn("ben"), await signIn("zoe")];
  const group = await found(ana, "Acme"), other = await found(zoe, "Zenith");
  await ben.groups.joinByInvite(await ana.groups.invite(group));
  const rows = async (db, sql, ...params) => (await db.query(sql, params, { group })).rows;
  const call = async (db, name, ...args) => (await db.call(name, [group, ...args])).rows;
  async function newCustomer() {
    const db = await signIn();
    await call(db, "introduce", "A customer");
    return [db, (await call(db, "welcome"))[0].conversation];
  }
  const [gil, conversation] = await newCustomer(), [eve] = await newCustomer();
  const download = async (db, id) => (await fetch(server.url + (await call(db, "download", id))[0].path)).text();

  await t.test("a message is stored once, and only its customer sees it", async () => {
    await call(gil, "send", "Hello");
    assert.deepEqual(await server.rows("SELECT _owner, text, by_agent FROM support.*.messages"), [{ _owner: group, text: "Hello", by_agent: false }]);
    assert.equal((await call(gil, "thread", conversation)).length, 1);
    for (const db of [eve, zoe]) {
      assert.deepEqual(await call(db, "thread", conversation), []);
      await assert.rejects(rows(db, "SELECT * FROM messages"), { code: "GROUP_NOT_FOUND" });
      assert.deepEqual((await db.query("SELECT * FROM support.groups.messages")).rows, []);
    }
    assert.deepEqual((await gil.call("thread", [other, conversation])).rows, []);
  });

  await t.test("a message wakes only its own conversation's call", async () => {
    const plan = await server.rows(`EXPLAIN LIVE CALL support.thread('${group}', ${conversation})`);
    const { value } = plan.find(({ property }) => property === "woken by");
    assert.match(value, /support\.conversations with the same id/);
    assert.match(value, /support\.messages with the same conversation/);
  });

  await t.test("a live call shows neither notes nor another customer's conversation", async () => {
    const [db, id] = await newCustomer(), own = [], others = [];
    const watch = (client, versions) => client.live("CALL thread($1, $2)", (now) => versions.push(now.map(({ text }) => text)), { params: [group, id] });
    const stops = [watch(db, own), watch(eve, others)];
    await until(() => own.length > 0 && others.length > 0, "the first results");
    await rows(ana, "INSERT INTO messages (conversation, internal, text) VALUES ($1, TRUE, 'Note'), ($1, FALSE, 'Reply')", id);
    await until(() => own.at(-1).length > 0, "the reply");
    await rows(ana, "DELETE FROM conversations WHERE id = $1", id);
    await until(() => own.at(-1).length === 0, "an empty result");
    for (const stop of stops) stop();
    assert.deepEqual([new Set(own.flat()), others.flat()], [new Set(["Reply"]), []]);
  });

  await t.test("a customer can't write as an agent, nor an agent as a customer", async () => {
    await assert.rejects(rows(gil, "INSERT INTO messages (conversation, text) VALUES ($1, 'Refund')", conversation), { code: "GROUP_NOT_FOUND" });
    for (const [column, value] of [["by_agent", false], ["upload", "a file's id"]]) {
      await assert.rejects(rows(ana, `INSERT INTO messages (conversation, text, ${column}) VALUES ($1, 'Hi', $2)`, conversation, value), denied);
    }
    await assert.rejects(rows(ana, "UPDATE conversations SET customer = 'zoe' WHERE id = $1", conversation), denied);
    await assert.rejects(rows(ana, "UPDATE messages SET text = 'Changed'"), denied);
  });

  await t.test("only a company has customers, and a guest can't have a company", async () => {
    await assert.rejects(gil.call("introduce", [await ben.groups.create({ name: "Private" }), "Gil"]), /does not exist/);
    await assert.rejects(gil.call("send", [other, "Hello"]), /Start a conversation/);
    await assert.rejects(found(eve, "Fake"), denied);
  });

  await t.test("only agents can be assigned", async () => {
    const assign = (who) => rows(ben, "UPDATE conversations SET assignee = $1 WHERE id = $2 RETURNING assignee", who, conversation);
    await assert.rejects(assign("zoe"), denied);
    assert.deepEqual(await assign("ana"), [{ assignee: "ana" }]);
  });

  await t.test("a customer gets no note, and no file of somebody else", async () => {
    const file = await ben.files("support", { group }).put("reply.txt", "for Gil");
    const write = async (internal) => (await rows(ben,
      "INSERT INTO messages (conversation, internal, text, attachment) VALUES ($1, $2, 'File', $3) RETURNING id", conversation, internal, file.id))[0].id;
    const note = await write(true), reply = await write(false);
    assert.equal(await download(gil, reply), "for Gil");
    assert.deepEqual(await call(gil, "download", note), []);
    assert.deepEqual(await call(eve, "download", reply), []);
    assert.ok(!(await call(gil, "thread", conversation)).some(({ id }) => id === note));
    for (const { id } of [file, await gil.files.put("private.txt", "Gil's")]) await assert.rejects(call(eve, "send", "Mine", id), /Upload the file/);
  });

  await t.test("a customer's attachment outlives the customer", async () => {
    const [db, id] = await newCustomer();
    await call(db, "send", "A log", (await db.files.put("log.txt", "it broke")).id);
    const [{ attachment }] = await until(async () => {
      const copied = await rows(ana, "SELECT attachment FROM messages WHERE conversation = $1 AND attachment IS NOT NULL", id);
      return copied.length > 0 && copied;
    }, "the copy");
    await db.query("ERASE USER $1", [(await db.me()).id]);
    await until(async () => (await server.rows("SELECT status FROM system.erasures"))[0]?.status === "completed", "the erasure");
    assert.equal(await (await ana.files("support", { group }).get({ id: attachment })).text(), "it broke");
  });

  await t.test("deleted uploads don't delay other attachments", async () => {
    const [db, id] = await newCustomer();
    await server.sql("ALTER FLOW support.keep_upload PAUSE");
    const deleted = await db.files.put("deleted.txt", "deleted");
    for (let i = 0; i < 9; i++) await call(db, "send", "Deleted", deleted.id);
    await db.query("DELETE FROM user_files");
    await call(db, "send", "Kept", (await db.files.put("kept.txt", "kept")).id);
    await server.sql("ALTER FLOW support.keep_upload RESUME");
    await until(async () => (await call(db, "thread", id))[0].has_file, "the copy");
    await until(async () => (await server.rows("SELECT * FROM system.flow_dead_letters")).length === 9, "nine dead letters");
    assert.equal((await rows(ana, "SELECT id FROM messages WHERE conversation = $1 AND attachment IS NULL", id)).length, 9);
  });

  await t.test("restoring a company doesn't copy its attachments again", async () => {
    const complete = async (sql) => {
      const [{ job_id }] = await server.rows(sql);
      assert.equal((await server.rows(`WAIT FOR JOB '${job_id}'`))[0].status, "completed");
    };
    const db = await signIn(), inOther = async (sql) => (await zoe.query(sql, [], { group: other })).rows;
    const attachments = () => inOther("SELECT attachment FROM messages WHERE upload IS NOT NULL ORDER BY id");
    async function sendFile(name) {
      await db.call("send", [other, name, (await db.files.put(name, name)).id]);
      const unfinished = "SELECT 1 FROM system.flow_runs WHERE flow = 'support.keep_upload' AND ended_at IS NULL";
      await until(async () => (await attachments()).at(-1).attachment && (await server.rows(unfinished)).length === 0, "the copy");
    }
    await db.call("introduce", [other, "Ida"]);
    await sendFile("first.txt");
    const [before] = await attachments();
    await server.sql(`CREATE STORAGE safe TYPE filesystem WITH (uri = '${join(server.dir, "backups")}')`);
    await complete(`BACKUP USER '${other}' TO STORAGE safe`);
    await server.sql(`DELETE FROM support."${other}".messages`);
    await complete(`RESTORE USER '${other}' FROM STORAGE safe`);
    await sendFile("second.txt"); // its run starts after any for the restored message
    assert.deepEqual((await attachments())[0], before);
    assert.deepEqual(await inOther("SELECT name FROM user_files ORDER BY name"), [{ name: "first.txt" }, { name: "second.txt" }]);
  });

  await t.test("one customer can't fill the company's quota", async () => {
    const [db] = await newCustomer();
    await assert.rejects(call(db, "introduce", "Again"), { code: "DUPLICATE_KEY" });
    await assert.rejects(call(db, "send", "x".repeat(2001)), { code: "VALUE_OUT_OF_RANGE" });
    const { id } = await db.files.put("small.txt", "small");
    for (const path of ["large.txt", "small.txt"]) await assert.rejects(db.files.put(path, "x".repeat(2_000_001)), denied);
    for (let i = 0; i < 10; i++) await call(db, "send", "File", id);
    await assert.rejects(call(db, "send", "File", id), /up to 10 files/);
    for (let i = 10; i < 200; i++) await call(db, "send", "Text");
    await assert.rejects(call(db, "send", "Text"), /up to 200 messages/);
    await call(gil, "send", "I can still write");
  });

  await t.test("the founder's quota doesn't stop the company", async () => {
    await server.sql("CREATE TABLE support.filler (id INT PRIMARY KEY)");
    await ana.query(`INSERT INTO filler VALUES ${Array.from({ length: 300 }, (_, i) => `(${i})`)}`);
    await assert.rejects(ana.query("INSERT INTO filler VALUES (300)"), { code: "QUOTA_EXCEEDED" });
    await call(gil, "send", "Still there?");
    await rows(ana, "INSERT INTO messages (conversation, text) VALUES ($1, 'Yes')", conversation);
    assert.equal((await call(gil, "thread", conversation))[0].text, "Yes");
  });
});
