// Lets the conformance suite drive this client. See tests/conformance/README.md.
import { exit, stdin, stdout } from "node:process";
import { createInterface } from "node:readline";
import { createClient, KalamError, type Client, type Json, type Param, type Result, type Stop } from "../../dist/index.js";

interface Statement {
  sql: string;
  params: Json[];
}

type Command = { id: string; client: string } & (
  | ({ op: "open"; url: string } & ({ user: string; password: string } | { token: string }))
  | ({ op: "query" | "live"; group?: string } & Statement)
  | { op: "transaction"; statements: Statement[] }
  | { op: "load_older"; live: string; count: number }
  | { op: "stop"; live: string }
  | { op: "close" }
);

const clients = new Map<string, Client>();
const liveQueries = new Map<string, Stop>();

function emit(event: object): void {
  stdout.write(`${JSON.stringify(event)}\n`);
}

function emitError(id: string, error: unknown): void {
  emit({ id, error: { code: error instanceof KalamError ? error.code : "ADAPTER", message: String(error) } });
}

/** Converts a tagged value to the type that the manual recommends. */
function paramOf(value: Json): Param {
  const [tag, content] = Object.entries(value ?? {})[0] ?? [];
  const text = String(content);
  switch (tag) {
    case "$int":
      return Number.isSafeInteger(Number(text)) ? Number(text) : BigInt(text);
    case "$bytes":
      return Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
    case "$timestamp":
      return /\.\d{3}0*[1-9]/.test(text) ? text : new Date(text); // a Date has no microseconds
    case "$time":
      return timeOf(Number(text));
    case "$json":
      return JSON.stringify(content);
    case "$decimal":
    case "$date":
    case "$uuid":
      return text;
    default:
      return value;
  }
}

function timeOf(microseconds: number): string {
  const size = Math.abs(microseconds);
  const part = (unit: number, limit: number, digits = 2): string => String(Math.floor(size / unit) % limit).padStart(digits, "0");
  return `${microseconds < 0 ? "-" : ""}${part(3600e6, Infinity)}:${part(60e6, 60)}:${part(1e6, 60)}.${part(1, 1e6, 6)}`;
}

function resultsEvent(results: Result[]): object {
  return { results: results.map(({ rows, rowCount }) => ({ rows, row_count: rowCount })) };
}

/** Runs a command, and returns its event. A live query emits its own. */
async function run(command: Command): Promise<object | undefined> {
  const { id } = command;
  if (command.op === "open") {
    const auth = "token" in command ? { token: command.token } : { user: command.user, password: command.password };
    clients.set(command.client, createClient({ url: command.url, auth, minBackoffMs: 1 }));
    return { done: true };
  }
  const db = clients.get(command.client)!;
  const group = "group" in command ? { group: command.group } : {};
  switch (command.op) {
    case "query":
      return resultsEvent([await db.query(command.sql, command.params.map(paramOf), group)]);
    case "transaction":
      return resultsEvent(await db.transaction(command.statements.map(({ sql, params }) => ({ sql, params: params.map(paramOf) }))));
    case "live":
      liveQueries.set(id, db.live(command.sql, (rows) => emit({ id, rows }),
        { params: command.params.map(paramOf), onError: (error) => emitError(id, error), ...group }));
      return undefined;
    case "load_older":
      return { more: await liveQueries.get(command.live)!.loadOlder(command.count) };
    case "stop":
      liveQueries.get(command.live)!();
      return { done: true };
    case "close":
      db.close();
      return { done: true };
  }
}

emit({ adapter: "typescript", lacks: ["json_null"] });
for await (const line of createInterface({ input: stdin })) {
  const command = JSON.parse(line) as Command;
  run(command).then((event) => event && emit({ id: command.id, ...event }), (error) => emitError(command.id, error));
}
exit(); // a closed client may still be retrying a request
