// Tries both models, so that a wrong key or a retired model shows here and not as failed answers.
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "@kalamdb/client";

const { KALAM_URL: url, KALAM_PASSWORD: password } = process.env;
if (!url || !password) {
  console.error("Start the app with kalam dev, which also starts its database.");
  process.exit(1);
}

const db = createClient({ url, auth: { user: "root", password }, retryForMs: 0 });

// kalam_migrate is kalam's own namespace. It is never compared with schema.sql, so an interrupted check does no harm.
const setUp = `CREATE NAMESPACE IF NOT EXISTS kalam_migrate;
  REVOKE INSERT, UPDATE, DELETE ON kalam_migrate.user_files FROM user, writer, admin`;
const cleanUp = `DROP FLOW IF EXISTS kalam_migrate.check_provider;
  DROP PROCEDURE IF EXISTS kalam_migrate.ping; DROP TABLE IF EXISTS kalam_migrate.test_answer`;
const askWithTool = `
  CREATE USER TABLE kalam_migrate.test_answer (id INT PRIMARY KEY, answer TEXT, finish TEXT, calls INT, problem TEXT);
  CREATE PROCEDURE kalam_migrate.ping() COMMENT 'Tests the connection.' DO (SELECT 'pong' AS result);
  GRANT EXECUTE ON PROCEDURE kalam_migrate.ping TO user;
  CREATE FLOW kalam_migrate.check_provider ON INSERT OF kalam_migrate.test_answer DO (
    STEP reply GENERATE USING chat MESSAGES (SELECT 'user' AS role, 'Call the tool ping once, then say OK.' AS content)
      TOOLS (ping) ROUNDS 2 INTO test_answer.answer WHERE id = 1 ON ERROR CONTINUE;
    UPDATE test_answer SET finish = STEP.reply.finish_reason, calls = STEP.reply.tool_calls, problem = STEP.reply.error
  ) WITH (retries = 1, timeout = '2m');
  EXECUTE AS USER 'root' (INSERT INTO kalam_migrate.test_answer (id) VALUES (1))`;

async function waitForAnswer() {
  for (const deadline = Date.now() + 180_000; Date.now() < deadline; await sleep(100)) {
    const { rows: [row] } = await db.query("SELECT finish, calls, problem FROM kalam_migrate.test_answer WHERE finish IS NOT NULL");
    if (row) return row;
  }
  throw new Error("The model chat gave no answer within 3 minutes.");
}

async function checkChat() {
  console.log("Trying the model chat with a tool...");
  await db.exec(`${setUp}; ${cleanUp}`);
  try {
    await db.exec(askWithTool);
    const { finish, calls, problem } = await waitForAnswer();
    if (finish === "error") throw new Error(String(problem));
    if (finish === "length") console.warn("Warning: the test answer was cut short. Reasoning counts too, so raise max_tokens in schema.sql.");
    else if (!calls) console.warn("Warning: the model chat did not call the test tool, so it may not use the app's tools either.");
  } finally {
    await db.exec(cleanUp);
  }
}

try {
  await db.query("SELECT EMBED('embedder', 'hello')");
  await checkChat();
} catch (error) {
  console.error(`${error}\n\nA test call to the provider failed. Check the key in .env, and the models in schema.sql.`);
  process.exitCode = 1;
} finally {
  db.close();
}
