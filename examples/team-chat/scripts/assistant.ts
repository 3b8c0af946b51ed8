import { readFile } from "node:fs/promises";
import type { Client } from "@kalamdb/client";

/** A service with OpenAI's API. `url` ends before `/chat/completions`. */
export interface Model {
  url: string;
  name: string;
  key: string;
}

const literal = (text: string) => `'${text.replaceAll("'", "''")}'`;

/** Creates or updates the flow that answers `@assistant`. */
export async function installAssistant(root: Client, model: Model): Promise<void> {
  const flow = await readFile(new URL("assistant.sql", import.meta.url), "utf8");
  await root.exec(
    flow
      .replace("{{url}}", () => literal(`${model.url.replace(/\/$/, "")}/chat/completions`))
      .replace("{{model}}", () => literal(model.name)),
  );
  await root.exec(`ALTER FLOW chat.assistant SET (secret_key = ${literal(model.key)})`);
}
