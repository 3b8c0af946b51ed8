// Tests the assistant template's start-up check under kalam dev, in a project that has only the models.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../../sdk/typescript/test/server.mjs";
import { Project } from "../templates/project.mjs";
import { apiKey, startProvider } from "./provider.mjs";

const repository = join(import.meta.dirname, "../../..");
const template = (path) => readFileSync(join(repository, "cli/cmd/kalam/project/assistant", path), "utf8");
const hasToolResult = (call) => call.texts.at(-1).includes("pong");

test("the start-up check tries the chat model with a tool", async (t) => {
  const provider = await startProvider(t);
  const project = new Project(t);
  const models = template("schema.sql").match(/^CREATE MODEL[^;]+;/gm).join("\n")
    .replaceAll("https://api.openai.com", `http://${provider.host}`);
  project.write(".env", `KALAM_MODEL_CHAT_SECRET=${apiKey}\nKALAM_MODEL_EMBEDDER_SECRET=${apiKey}\n`);
  project.write("schema.sql", `CREATE NAMESPACE app STRICT; CREATE TABLE app.notes (id INT PRIMARY KEY);\n${models}`);
  project.write("kalamdb.toml", `[flows]\nhosts = ["${provider.host}"]\n`);
  project.write("check.js", template("scripts/check-provider.js").replaceAll("ping", "probe")); // the mock answers ping by itself
  project.write("package.json", JSON.stringify({ type: "module", scripts: { dev: "node check.js; echo status $?" } }));
  mkdirSync(join(project.dir, "node_modules/@kalamdb"), { recursive: true });
  symlinkSync(join(repository, "sdk/typescript"), join(project.dir, "node_modules/@kalamdb/client"));

  /** Starts the app, lets `reply` answer each request until the check ends, and returns the output. */
  async function check(reply) {
    const dev = await project.dev();
    await until(() => {
      provider.calls.splice(0).forEach(reply);
      return /status \d/.test(dev.output);
    }, "the end of the check");
    const left = await project.run(0, "kalam", "-c", "SHOW FLOWS; SHOW PROCEDURES; SELECT name FROM system.tables");
    assert.doesNotMatch(left, /check_provider|probe|test_answer/);
    await dev.stop();
    return dev.output;
  }

  await t.test("a model that was shut down stops the start, with the reason and the remedy", async () => {
    const output = await check((call) => call.refuse(404, "model_not_found", "It was retired."));
    assert.match(output, /It was retired; .*ALTER MODEL chat SET \(name[^]*status 1/);
  });

  await t.test("a refusal of the tool's result stops it too", async () => {
    const output = await check((call) => (hasToolResult(call) ? call.refuse(400, "odd", "No such result.") : call.use("probe", [undefined])));
    assert.match(output, /refused the request: .*No such result[^]*status 1/);
  });

  await t.test("a model that ignores the tool, or runs out of tokens, gets a warning", async () => {
    assert.match(await check((call) => call.finish("OK")), /did not call[^]*status 0/);
    assert.match(await check((call) => call.finish("", 100, "max_output_tokens")), /raise max_tokens[^]*status 0/);
  });

  await t.test("after an interrupted check, the next one passes", async () => {
    const interrupted = await project.dev();
    await provider.nextCall();
    await interrupted.stop();
    const output = await check((call) => (hasToolResult(call) ? call.finish("OK") : call.use("probe", [undefined])));
    assert.match(output, /status 0/);
    assert.doesNotMatch(output, /warning|kalam_migrate/i);
  });
});
