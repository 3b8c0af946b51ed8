// Checks the text of AGENTS.md against its schema. guide.test.mjs runs this file in the project.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startTestServer } from "@kalamdb/client/testing";

const server = await startTestServer({ seed: true });
after(() => server.close());
const group = await server.group({ ana: "admin", ben: "writer", rita: "reader" });
const run = async (user, sql) => (await server.user(user).query(sql, [], { group })).rows;
const refused = (user, sql, code = "PERMISSION_DENIED") => assert.rejects(run(user, sql), { code }, sql);
const firstRows = (sql, options) => new Promise((resolve, onError) => {
  server.user("ana").live(sql, (rows) => rows.length > 0 && resolve(rows), { ...options, onError });
});
const [{ id }] = await run("ana", "INSERT INTO cards (title) VALUES ('Plan') RETURNING id");

test("rules and flows", async () => {
  await server.root.exec(`CREATE TABLE alerts (note TEXT PRIMARY KEY);
    CREATE FLOW app.alert ON UPDATE OF app.cards DO (EXECUTE AS USER NEW.creator (INSERT INTO app.user.alerts VALUES (NEW.title)))`);
  const comment = `INSERT INTO comments (card, body) VALUES (${id}, 'Yes')`;
  await run("rita", comment);
  await run("rita", "UPDATE comments SET body = 'No'");
  await refused("ana", "UPDATE comments SET body = 'Yes'");
  await refused("ben", "DELETE FROM comments");
  await refused("ben", "DELETE FROM cards");
  await refused("ben", "INSERT INTO cards (title, state) VALUES ('Mine', 'approved')");
  await refused("ben", "INSERT INTO cards (title) VALUES ('')", "CHECK_VIOLATION");
  await refused("ben", "INSERT INTO comments (card, body) VALUES (1, 'Lost')", "FOREIGN_KEY_VIOLATION");
  await refused("ben", "UPDATE products SET price = 0");
  await refused("ben", "CALL buy('hat', 1)");
  await assert.rejects(server.user("ana").groups.addMember(group, "eve"), { code: "PERMISSION_DENIED" });
  await run("ana", "UPDATE cards SET state = 'approved'");
  await refused("rita", comment);
  assert.equal((await firstRows("SELECT id, note FROM activity", { group }))[0].note, "Plan is approved");
  assert.equal((await firstRows("SELECT note FROM alerts"))[0].note, "Plan");
});

test("a secret ballot, with one vote each", async () => {
  await server.root.exec(`
    CREATE TABLE votes (card BIGINT, author TEXT, PRIMARY KEY (card, author)) WITH (OWNERS = 'groups', AUTHOR = 'author');
    REVOKE ALL ON votes FROM reader, writer;
    CREATE PROCEDURE vote(choice BIGINT) COMMIT ON RETURN DO (
      INSERT INTO votes (card) VALUES (choice);
      INSERT INTO app.user.wallet VALUES (1, 1);
      INSERT INTO @user('ben').wallet VALUES (1, 2);
      SELECT COUNT(*) AS votes, SUM(1) AS total, GROUP_ROLE() AS role FROM votes);
    GRANT EXECUTE ON PROCEDURE vote TO reader`);
  assert.deepEqual(await run("rita", `CALL vote(${id})`), [{ votes: "1", total: "1", role: "reader" }]);
  await refused("rita", `CALL vote(${id})`, "DUPLICATE_KEY");
  await refused("rita", "SELECT * FROM votes");
  assert.deepEqual(await run("rita", "SELECT coins FROM app.user.wallet"), [{ coins: 1 }]);
  assert.deepEqual(await run("ben", "SELECT coins FROM app.user.wallet"), [{ coins: 2 }]);
});

test("the limits of live queries", async () => {
  await firstRows("SELECT _owner, id FROM app.groups.cards");
  for (const sql of [
    "SELECT id FROM cards WHERE MATCH (title) AGAINST ('plan')", "SELECT id, NOW() FROM cards", "SELECT id, FILE_URL(photo) FROM cards",
    "SELECT id FROM products", "SELECT _owner, id FROM app.groups.cards ORDER BY id LIMIT 1",
  ]) {
    await run("ana", sql);
    await assert.rejects(firstRows(sql, { group }), Error, sql);
  }
});

test("coins are spent once", async () => {
  const buyer = server.user("buyer");
  assert.deepEqual((await buyer.query("CALL buy('hat', 3)")).rows, [{ coins: 10 }]);
  await assert.rejects(buyer.query("CALL buy('hat', 1)"), { code: "RAISED" });
});

test("a FILE column holds the id of a file with the same owner", async () => {
  const file = await server.user("ana").files("app", { group }).upload(new File(["hi"], "a.txt"), { path: "a.txt" });
  await run("ana", `INSERT INTO cards (title, photo) VALUES ('Logo', '${file.id}')`);
  const link = await server.user("rita").files("app", { group }).url(file.id);
  assert.equal(await (await fetch(link)).text(), "hi");
});

test("a live call shows only the caller's card", async () => {
  const params = [group, id];
  assert.deepEqual(await firstRows("CALL my_card($1, $2)", { params }), [{ id, state: "approved" }]);
  assert.deepEqual((await server.user("eve").query("CALL my_card($1, $2)", params)).rows, []);
});
