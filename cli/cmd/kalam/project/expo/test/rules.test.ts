// Tests the rules in schema.sql on a temporary server. Run it with npm test.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startTestServer } from "@kalamdb/client/testing";

const server = await startTestServer();
after(() => server.close());

const denied = { code: "PERMISSION_DENIED" };

/** Creates a room with one message and photo by ben. `run` runs SQL in it as a user. */
async function newRoom() {
  const group = await server.group({ ana: "admin", ben: "writer", eve: "writer" });
  const run = (user: string, sql: string) => server.user(user).query(sql, [], { group });
  const { rows } = await server.user("ben").query<{ id: string }>(
    "INSERT INTO messages (text, photo) VALUES ('Hello', FILE('photo')) RETURNING id", [], { group, files: { photo: new Blob(["pixels"]) } });
  return { group, run, id: rows[0]!.id };
}

test("a stranger needs an invitation from an admin", async () => {
  const { group, run } = await newRoom();
  await assert.rejects(run("sam", "SELECT text FROM messages"), { code: "GROUP_NOT_FOUND" });
  await assert.rejects(server.user("ben").groups.invite(group), denied);
  await server.user("sam").groups.joinByInvite(await server.user("ana").groups.invite(group));
  assert.deepEqual((await run("sam", "SELECT text FROM messages")).rows, [{ text: "Hello" }]);
});

test("nobody can forge or edit a message", async () => {
  const { run } = await newRoom();
  for (const user of ["ana", "ben", "eve"]) {
    await assert.rejects(run(user, "INSERT INTO messages (text, sender) VALUES ('Pay me', 'sam')"), denied);
    await assert.rejects(run(user, "INSERT INTO messages (id, text) VALUES (9000000000000000000, 'Always last')"), denied);
    await assert.rejects(run(user, "INSERT INTO messages (sent_at) VALUES ('2000-01-01')"), denied);
    await assert.rejects(run(user, "UPDATE messages SET text = 'Goodbye'"), denied);
    await assert.rejects(run(user, "UPDATE user_files SET path = 'other'"), denied);
    await assert.rejects(run(user, "INSERT INTO messages (text) VALUES (REPEAT('a', 4001))"), /text/);
  }
});

test("only the sender or an admin can delete a message", async () => {
  const { run } = await newRoom();
  await assert.rejects(run("eve", "DELETE FROM messages"), denied);
  await assert.rejects(run("eve", "DELETE FROM user_files"), denied);
  await run("eve", "INSERT INTO messages (text) VALUES ('Oops')");
  assert.equal((await run("eve", "DELETE FROM messages WHERE text = 'Oops'")).rowCount, 1);
  assert.equal((await run("ana", "DELETE FROM messages")).rowCount, 1);
});

test("a report can't be forged, and outlasts its message", async () => {
  const { run, id } = await newRoom();
  await assert.rejects(server.user("eve").query("INSERT INTO reports (message, sender, text) VALUES (1, 'ana', 'Made up')"), denied);
  await assert.rejects(run("tom", `CALL report(${id})`), { code: "GROUP_NOT_FOUND" });
  await run("eve", `CALL report(${id})`);
  await run("eve", `CALL report(${id})`);
  await run("ben", "DELETE FROM messages");
  await assert.rejects(run("ana", `CALL report(${id})`), { code: "RAISED" });
  const { rows } = await server.root.query("SELECT _owner, sender, text FROM app.*.reports");
  assert.deepEqual(rows, [{ _owner: "eve", sender: "ben", text: "Hello" }]);
});

test("a member can't attach another's photo", async () => {
  const { run } = await newRoom();
  await assert.rejects(run("eve", "INSERT INTO messages (photo) SELECT photo FROM messages"), /own_photo/);
});

test("a member can add only so much in a day", async () => {
  const { group, run } = await newRoom();
  await run("eve", `INSERT INTO messages (text) VALUES ${Array(1000).fill("('Spam')")}`);
  await assert.rejects(run("eve", "INSERT INTO messages (text) VALUES ('More')"), /daily_messages/);
  await run("ben", "INSERT INTO messages (text) VALUES ('Still here')");

  const put = (user: string, path: string, size: number) => server.user(user).files("app", { group }).put(path, new Blob([new Uint8Array(size)]));
  await put("eve", "large", 49_000_000);
  await assert.rejects(put("eve", "more", 2_000_000), /daily_files/);
  await put("eve", "rest", 1_000_000);
  await assert.rejects(put("eve", "byte", 1), /daily_files/);
  await put("ben", "other", 2_000_000);
});

test("an admin can delete all that a member has posted, except a reported photo", async () => {
  const { group, run, id } = await newRoom();
  await server.user("ben").files("app", { group }).put("junk", new Blob(["junk"]));
  await run("eve", "INSERT INTO messages (text) VALUES ('Stop it')");
  await assert.rejects(run("ben", `CALL report(${id})`), { code: "RAISED" });
  await run("eve", `CALL report(${id})`);
  await assert.rejects(run("eve", "CALL delete_posts('ben')"), denied);
  await run("ana", "CALL delete_posts('ben')");
  assert.deepEqual((await run("ana", "SELECT text FROM messages")).rows, [{ text: "Stop it" }]);
  await assert.rejects(run("ana", "DELETE FROM reported_photos"), denied);
  await assert.rejects(run("ana", "SELECT recipient FROM notifications"), denied); // it could name an erased user
  await assert.rejects(run("ana", "DELETE FROM user_files"));
  assert.deepEqual((await run("ana", "SELECT name FROM user_files")).rows, [{ name: "photo" }]);
});

test("nobody can see whom another user has blocked or reported", async () => {
  await server.user("ana").query("INSERT INTO blocks VALUES ('eve')");
  for (const table of ["blocks", "reports"]) await assert.rejects(server.user("eve").query(`SELECT * FROM app."ana".${table}`), denied);
});
