// Tries the provider with one embedding, so that a wrong key shows here and not as failed answers.
import { createClient } from "@kalamdb/client";

const { KALAM_URL: url, KALAM_PASSWORD: password } = process.env;
if (!url || !password) {
  console.error("Start the app with kalam dev, which also starts its database.");
  process.exit(1);
}

const db = createClient({ url, auth: { user: "root", password }, retryForMs: 0 });
try {
  await db.query("SELECT EMBED('embedder', 'hello')");
} catch (error) {
  console.error(`${error}\n\nA test call to the provider failed. Check the key in .env, and the models in schema.sql.`);
  process.exitCode = 1;
} finally {
  db.close();
}
