import { readFile } from "node:fs/promises";
import { KalamError, type Client } from "@kalamdb/client";

/** A service with OpenAI's API. `url` ends before `/chat/completions`. */
export interface Model {
  url: string;
  name: string;
  key: string;
}

const literal = (text: string) => `'${text.replaceAll("'", "''")}'`;

/** Creates or updates the flow that answers `@assistant`. */
export async function installAssistant(root: Client, model: Model): Promise<void> {
  const flow = (await readFile(new URL("assistant.sql", import.meta.url), "utf8"))
    .replace("{{url}}", () => literal(`${model.url.replace(/\/$/, "")}/chat/completions`))
    .replace("{{model}}", () => literal(model.name));
  await root.exec(flow).catch((error: unknown) => {
    if (!(error instanceof KalamError) || error.code !== "UNSUPPORTED") throw error;
    // Data from release 0.5 can't have this option until CLUSTER UPGRADE.
    return root.exec(flow.replace(/, stream_interval = '\w+'/, ""));
  });
  await root.exec(`ALTER FLOW chat.assistant SET (secret_key = ${literal(model.key)})`);
}
