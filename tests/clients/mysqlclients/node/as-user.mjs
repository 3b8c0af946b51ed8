import { sql } from "drizzle-orm";

export function asUser(db, user, work) {
  return db.transaction(async (tx) => {
    await tx.execute(sql`SET kalam_user = ${user}`);
    return work(tx);
  });
}
