// Loads the first result of a live query or list over HTTP, for server-side rendering.
import type { Client } from "../client.js";
import { KalamError, LoginChanged } from "../errors.js";
import { quoted } from "../names.js";
import { RangeQuery } from "../offline/ranges.js";
import { clause, dottedName, find, is, split, tokenize, type Token } from "../offline/sql/tokens.js";
import { ownerColumn } from "../place.js";
import type { Result } from "../requests.js";
import type { TypedQuery } from "../typed.js";
import type { Param, Row } from "../values.js";
import type { Json } from "../wire.js";
import type { ListQueryOptions } from "./list.js";
import type { LiveQueryOptions } from "./live.js";
import { accountOf } from "./observer.js";
import { preloadedVersion, rowsKey, type Preloaded } from "./preloaded.js";
import { requestOf, type Request, type Target } from "./request.js";

type Loaded = Pick<Result, "rows" | "columns"> & Pick<Preloaded, "hasOlder" | "hasNewer">;
type Run = (sql: string) => Promise<Result>;

const aggregates = /^(count|sum|avg|min|max|group_concat|json_(array|object)agg|bit_(and|or|xor)|std\w*|var_\w+|variance|any_value)$/;

/**
 * Loads the rows with which a live query starts, without a WebSocket. Give it a client with the
 * credentials of the current request, and the same arguments as the hook.
 */
export function preloadLive(client: Client, sql: string, params?: Param[], options?: LiveQueryOptions): Promise<Preloaded>;
export function preloadLive(client: Client, query: TypedQuery<unknown>, options?: LiveQueryOptions): Promise<Preloaded>;
export async function preloadLive(client: Client, ...args: unknown[]): Promise<Preloaded> {
  const request = requestOf<LiveQueryOptions>(args);
  return preload(client, "live", request, (run) => firstRows(client, request, run));
}

/** Like {@link preloadLive}, for the first page of a list. It works with the plain client too. */
export function preloadList(client: Client, sql: string, params?: Param[], options?: ListQueryOptions): Promise<Preloaded>;
export function preloadList(client: Client, query: TypedQuery<unknown>, options?: ListQueryOptions): Promise<Preloaded>;
export async function preloadList(client: Client, ...args: unknown[]): Promise<Preloaded> {
  const request = requestOf<ListQueryOptions>(args);
  return preload(client, "list", request, (run) => firstPage(request, run));
}

async function preload(
  client: Client, kind: "live" | "list", request: Request<LiveQueryOptions | ListQueryOptions>, load: (run: Run) => Promise<Loaded>,
): Promise<Preloaded> {
  const { sql, params, options } = request;
  const tokens = tokenize(sql);
  const verb = tokens[is(tokens[0], "with") ? find(tokens, "select", "insert", "update", "delete") : 0];
  if (!is(verb, "select", "call") || find(tokens, ";") < tokens.length) {
    throw new KalamError("INVALID_PARAMETER", "only a single SELECT or CALL can be preloaded");
  }
  const { auth } = client;
  await auth.loading;
  const epoch = await auth.bind();
  const run: Run = (text) => client.query(text, params, targetOf(options));
  const [user, loaded] = await Promise.all([
    auth.auth && (auth.state?.user ?? client.me()),
    options.skip ? { rows: [], columns: [] } : load(run),
  ]);
  if (epoch !== auth.epoch) throw new LoginChanged();
  return {
    ...loaded, version: preloadedVersion, query: options.skip ? "" : rowsKey(client, kind, request),
    account: accountOf(user), loadedAt: Date.now(), rows: loaded.rows.map(plainRow),
  };
}

/** A live query orders its rows by the primary key, after its own ORDER BY. A SELECT might use the order of an index. */
async function firstRows(client: Client, { sql, options }: Request<LiveQueryOptions>, run: Run): Promise<Loaded> {
  const { lastRows } = options;
  const tokens = tokenize(sql);
  if (is(tokens[0], "call")) await run(`SUBSCRIBE TO ${sql}`); // over HTTP, this only checks that it can be live, and so does not write
  const table = singleTable(tokens);
  const key = table ? await primaryKey(client, table, options) : [];
  const ordered = find(tokens, "order") < tokens.length;
  const limitAt = find(tokens, "limit");
  const head = sql.slice(0, tokens[limitAt - 1]!.end);
  const owner = table?.length === 3 && /^(groups|@members)$/.test(table[1]!) ? [ownerColumn] : [];
  const order = [...owner, ...key].join(", ");
  if (lastRows === undefined) {
    const { rows, columns } = await run(key.length === 0 ? sql : `${head}${ordered ? "," : " ORDER BY"} ${order}${sql.slice(head.length)}`);
    return { rows, columns };
  }
  if (!Number.isInteger(lastRows) || lastRows < 0 || key.length === 0 || ordered || limitAt < tokens.length) {
    throw new KalamError("INVALID_PARAMETER",
      `option "lastRows" must be an integer from 0, got ${lastRows}, and needs a query over one table without ORDER BY, LIMIT or aggregates`);
  }
  const descending = key.map((name) => `${name} DESC`).join(", ");
  if (owner.length === 0) {
    const { rows, columns } = await run(`${head} ORDER BY ${descending} LIMIT ${lastRows}`);
    return { rows: rows.reverse(), columns };
  }
  const { rows, columns } = await run(`SELECT * FROM (SELECT q.*, ROW_NUMBER() OVER (PARTITION BY ${ownerColumn} ORDER BY ${descending}) ` +
    `AS _from_end FROM (${head}) AS q) AS numbered WHERE _from_end <= ${lastRows} ORDER BY ${order}`);
  for (const row of rows) delete row["_from_end"];
  return { rows, columns: columns.slice(0, -1) };
}

/** Returns the name of the table, if each row of the result is one of its rows. */
function singleTable(tokens: Token[]): string[] | undefined {
  const from = clause(tokens, "from", "where", "order", "limit");
  if (!from || !is(tokens[0], "select") || find(tokens, "join", "group", "having", "union", "distinct") < tokens.length) return undefined;
  const name = dottedName(from);
  return name.length > 0 && split(from, ",").length === 1 && !hasAggregate(clause(tokens, "select", "from")!) ? name : undefined;
}

function hasAggregate(tokens: Token[]): boolean {
  return tokens.some((token, i) => (token.kind === "group"
    ? !is(token.inner[0], "select") && hasAggregate(token.inner)
    : token.kind === "word" && aggregates.test(token.text) && tokens[i + 1]?.kind === "group"));
}

/** Returns the quoted names of a table's key columns. A view has none. */
async function primaryKey(client: Client, table: string[], options: Target): Promise<string[]> {
  const namespace = table.length > 1 ? table[0] : options.namespace ?? client.settings.namespace;
  const { rows } = await client.query<{ name: string }>(
    "SELECT name FROM system.columns WHERE namespace = ? AND table_name = ? AND key_position IS NOT NULL ORDER BY key_position",
    [namespace?.toLowerCase(), table.at(-1)!.toLowerCase()], { group: "" });
  return rows.map(({ name }) => quoted(name));
}

async function firstPage({ sql, options }: Request<ListQueryOptions>, run: Run): Promise<Loaded> {
  const { key = "id", pageSize = 50, around } = options;
  if (!Number.isInteger(pageSize) || pageSize < 1) {
    throw new KalamError("INVALID_PARAMETER", `option "pageSize" must be a positive integer, got ${pageSize}`);
  }
  const query = new RangeQuery(sql, key, run);
  const middle = around === undefined ? null : await query.boundAt(around);
  const half = Math.ceil(pageSize / 2);
  const [from, to] = await Promise.all(middle === null
    ? [query.before(null, pageSize), null] as const : [query.before(middle, half), query.after(middle, half + 1)] as const);
  const { rows, columns } = await run(query.between(from, to));
  return { rows: query.sorted(rows, columns), columns, hasOlder: from !== null, hasNewer: to !== null };
}

function targetOf({ namespace, as, group }: Target): Target {
  return { ...(namespace !== undefined && { namespace }), ...(as !== undefined && { as }), ...(group !== undefined && { group }) };
}

function plainRow(row: Row): Record<string, Json> {
  return Object.fromEntries(Object.entries(row).map(([name, value]) => [name, typeof value === "bigint" ? String(value) : value]));
}
