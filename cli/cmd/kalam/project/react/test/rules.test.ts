// Tests the rules in schema.sql on a temporary server. Run it with npm test.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startTestServer } from "@kalamdb/client/testing";

const server = await startTestServer();
after(() => server.close());

const denied = { code: "PERMISSION_DENIED" };

/** Creates a list with one task by ana. `run` runs SQL in it as a user. */
async function newList() {
  const group = await server.group({ ana: "admin", ben: "writer", rita: "reader" });
  const run = (user: string, sql: string) => server.user(user).query(sql, [], { group });
  await run("ana", "INSERT INTO tasks (title) VALUES ('Buy milk')");
  return { group, run };
}

test("a stranger needs an invitation from an admin", async () => {
  const { group, run } = await newList();
  await assert.rejects(run("eve", "SELECT title FROM tasks"), { code: "GROUP_NOT_FOUND" });
  await assert.rejects(server.user("ben").groups.invite(group), denied);
  await server.user("eve").groups.joinByInvite(await server.user("ana").groups.invite(group));
  assert.deepEqual((await run("eve", "SELECT title FROM tasks")).rows, [{ title: "Buy milk" }]);
});

test("a writer can finish any task, and a reader can't", async () => {
  const { run } = await newList();
  await assert.rejects(run("rita", "UPDATE tasks SET done = TRUE"), denied);
  assert.equal((await run("ben", "UPDATE tasks SET done = TRUE")).rowCount, 1);
});

test("nobody can forge who added a task", async () => {
  const { run } = await newList();
  for (const user of ["ana", "ben"]) {
    await assert.rejects(run(user, "INSERT INTO tasks (title, added_by) VALUES ('Pay', 'rita')"), denied);
    await assert.rejects(run(user, "UPDATE tasks SET added_by = 'rita'"), denied);
  }
});

test("only an admin can delete the tasks of others", async () => {
  const { run } = await newList();
  await run("ben", "INSERT INTO tasks (title) VALUES ('Cook'), ('Clean')");
  await assert.rejects(run("ben", "DELETE FROM tasks WHERE title = 'Buy milk'"), denied);
  assert.equal((await run("ben", "DELETE FROM tasks WHERE title = 'Cook'")).rowCount, 1);
  assert.equal((await run("ana", "DELETE FROM tasks WHERE title = 'Clean'")).rowCount, 1);
});
