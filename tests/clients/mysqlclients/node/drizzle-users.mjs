// Acts for two users through Drizzle. Only KalamDB can run this.
import assert from "node:assert/strict";
import { TransactionRollbackError } from "drizzle-orm";
import { asUser } from "./as-user.mjs";
import { db, notes } from "./notes.mjs";

for (const user of ["ana", "ben"]) {
  await asUser(db, user, (tx) => tx.insert(notes).values({ body: `of ${user}` }));
  assert.equal(await db.$count(notes), 0);
  await assert.rejects(asUser(db, user, async (tx) => {
    assert.deepEqual(await tx.select().from(notes), [{ id: 1, body: `of ${user}` }]);
    tx.rollback();
  }), TransactionRollbackError);
  assert.equal(await db.$count(notes), 0);
}
await db.$client.end();
