// Runs `kalam test-server`, which prints one line of JSON, and stops its server when its input ends.
import { spawn } from "node:child_process";
import { env } from "node:process";
import { KalamError } from "../errors.js";

export interface ServerProcess {
  url: string;
  /** Root's password. */
  password: string;
  namespaces: string[] | null;
  stop(): Promise<void>;
}

export async function startProcess(args: string[]): Promise<ServerProcess> {
  const program = env["KALAM_BIN"] ? `${env["KALAM_BIN"]}/kalam` : "kalam";
  const child = spawn(program, ["test-server", ...args]);
  let [output, errors] = ["", ""];
  child.stderr.setEncoding("utf8").on("data", (text) => (errors += text));
  const exit = new Promise<number | null>((resolve) => child.on("close", resolve));
  const failure = (): KalamError => new KalamError("INTERNAL", errors.includes('unknown command "test-server"')
    ? `${program} is too old for startTestServer; install release 0.5 or newer`
    : `the test server has failed: ${errors.trim() || "kalam was stopped"}`);

  await new Promise<void>((resolve, reject) => {
    child.on("error", (cause) => reject(new KalamError("NOT_FOUND",
      `can't run ${program}; put kalam and kalamdb-server on the PATH, or set KALAM_BIN to their folder`, { cause })));
    child.stdout.setEncoding("utf8").on("data", (text) => (output += text).endsWith("\n") && resolve());
    void exit.then(() => reject(failure()));
  });
  // A test that forgets to close the server still ends, which closes the pipe.
  const handles = [child, child.stdin, child.stdout, child.stderr];
  for (const each of handles) each.unref();
  return {
    ...JSON.parse(output) as Omit<ServerProcess, "stop">,
    async stop() {
      for (const each of handles) each.ref();
      child.stdin.destroy();
      if (await exit !== 0) throw failure();
    },
  };
}
