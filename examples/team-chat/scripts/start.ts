// Starts everything for local use: KalamDB with the schema and sample data, and the app.
// The app talks only to KalamDB, so in production it is just static files.
import { resolve } from "node:path";
import { build, createServer, preview } from "vite";
import { installAssistant } from "./assistant.ts";
import { startDatabase } from "./database.ts";
import { startMailbox } from "./mailbox.ts";
import { addSampleData, samplePassword } from "./sample-data.ts";
import { startStandIn } from "./stand-in.ts";

const { env } = process;
const listen = { port: Number(env.PORT ?? 3000), strictPort: true };
const port = Number(env.KALAM_PORT ?? 8090);
const appOrigin = `http://localhost:${listen.port}`;
const model = {
  url: env.OPENAI_BASE_URL || (await startStandIn()),
  name: env.OPENAI_MODEL || "gpt-6-luna",
  key: env.OPENAI_API_KEY || "no-key-needed",
};

const dataDir = resolve(env.DATA_DIR ?? "data");
const mailUrl = env.KALAMDB_MAIL_URL ?? (await startMailbox());
const root = await startDatabase({ port, dataDir, appOrigin, modelHost: new URL(model.url).host, mailUrl });
await addSampleData(root); // first, so that the model is not asked about sample messages
await installAssistant(root, model);

env.VITE_KALAM_URL = `http://127.0.0.1:${port}`;
env.VITE_SAMPLE_PASSWORD = samplePassword;
if (env.KALAMDB_MAIL_URL === undefined) env.VITE_MAILBOX = "true";
if (process.argv.includes("--dev")) {
  await (await createServer({ server: listen })).listen();
} else {
  await build({ logLevel: "warn" });
  await preview({ preview: listen });
}
console.log(`\nOpen ${appOrigin} and sign up, or sign in as ana, ben or mei with the password ${samplePassword}`);
