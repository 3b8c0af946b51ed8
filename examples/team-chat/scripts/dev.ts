// `kalam dev` runs this once its database is ready. Without `kalam dev`, start.ts provides the database.
import { createClient } from "@kalamdb/client";
import { createServer } from "vite";
import { addSampleData, samplePassword } from "./sample-data.ts";

const { env } = process;
if (env.KALAM_DEV_PROJECT) {
  const auth = { user: "root", password: env.KALAM_PASSWORD! };
  await addSampleData(createClient({ url: env.KALAM_URL!, namespace: "chat", auth }));
  env.VITE_SAMPLE_PASSWORD = samplePassword;
  const vite = await createServer({ server: { port: Number(env.PORT ?? 3000) } });
  (await vite.listen()).printUrls();
} else {
  await import("./start");
}
