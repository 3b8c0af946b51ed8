// Recognizes the queries and writes that are simple enough for optimistic rows.
import { columnOf, compile, type Expression } from "./expression.js";
import { clause, dottedName, find, is, split, tokenize, type Token } from "./tokens.js";

/** What plain table names mean in a statement. */
export interface Context {
  namespace: string | undefined;
  group: string | undefined;
  /** The user who acts. */
  user: string;
}

/** The rows that a statement is about. */
interface Target {
  table: string;
  /** Undefined for a query over all groups or all members, whose rows have `_owner`. */
  owner: string | undefined;
  /** Whether the owners are groups. */
  grouped: boolean;
}

export interface Query extends Target {
  where: Expression;
  /** The table's column behind each name in the select list; undefined for a computed one. */
  sources: Map<string, string | undefined>;
  /** Whether the select list has `*`. */
  all: boolean;
  order: { column: string; descending: boolean }[];
  limit: Expression | undefined;
}

/** Values by column name. */
export type Assignments = Map<string, Expression>;

export type Effect = Target & (
  /** `end` is where a RETURNING clause can be added. */
  | { kind: "insert" | "replace"; rows: Assignments[]; end: number | undefined }
  | { kind: "update"; set: Assignments; where: Expression }
  | { kind: "delete"; where: Expression });

const always: Expression = () => true;

/** Reads a table's name, and returns it with the name that qualifies its columns and the tokens after it. */
function readTable(tokens: Token[], context: Context): [Target, string, Token[]] | undefined {
  const parts = dottedName(tokens);
  const name = parts.at(-1)?.toLowerCase();
  if (!name) return undefined;
  const table = `${(parts.length > 1 ? parts[0] : context.namespace)?.toLowerCase()}.${name}`;
  let target: Target = { table, owner: context.group ?? context.user, grouped: context.group !== undefined };
  if (parts.length === 3) {
    const whose = tokens[2];
    if (is(whose, "groups", "@members")) target = { table, owner: undefined, grouped: is(whose, "groups") };
    else target = { table, owner: is(whose, "user") ? context.user : parts[1], grouped: false };
  }
  const rest = tokens.slice(2 * parts.length - 1);
  if (is(rest[0], "as")) rest.shift();
  const aliased = dottedName(rest).length === 1 && !is(rest[0], "where", "order", "limit", "left", "set", "values", "value", "returning");
  return [target, aliased ? rest.shift()!.text.toLowerCase() : name, rest];
}

export function parseQuery(sql: string, context: Context): Query | undefined {
  const tokens = tokenize(sql);
  if (!is(tokens[0], "select") || find(tokens, "distinct", "group", "having", "union", "offset", "over", ";") < tokens.length) return undefined;
  const from = readTable(clause(tokens, "from") ?? [], context);
  if (!from) return undefined;
  const [target, alias, rest] = from;
  const joins = rest.slice(0, find(rest, "where", "order", "limit"));
  if (joins.length > 0 && (!is(joins[0], "left") ||
      joins.some((token, i) => is(token, ",") || is(token, "join") && !is(joins[i - 1], "left", "outer")))) return undefined;
  const sources = new Map<string, string | undefined>();
  let all = false;
  for (const item of split(clause(tokens, "select", "from")!, ",")) {
    const last = item.at(-1);
    if (is(last, "*")) all ||= item.length === 1 || item.at(-3)?.text.toLowerCase() === alias;
    else if (last) {
      const named = item.length > 1 && !is(item.at(-2), ".");
      sources.set(last.text.toLowerCase(), columnOf(named ? item.slice(0, is(item.at(-2), "as") ? -2 : -1) : item, alias));
    }
  }
  const order: Query["order"] = [];
  const sorting = clause(rest, "order", "limit")?.slice(1);
  for (const item of sorting ? split(sorting, ",") : []) {
    const column = columnOf(is(item.at(-1), "asc", "desc") ? item.slice(0, -1) : item, alias);
    if (column === undefined) return undefined;
    order.push({ column: sources.get(column) ?? column, descending: is(item.at(-1), "desc") });
  }
  const where = clause(rest, "where", "order", "limit");
  const limit = clause(rest, "limit");
  if (limit && limit.length !== 1) return undefined;
  return { ...target, where: where ? compile(where, alias) : always, sources, all, order, limit: limit && compile(limit, alias) };
}

export function parseWrite(sql: string, context: Context): Effect | undefined {
  const tokens = tokenize(sql);
  const verb = tokens[0]?.text;
  const table = readTable(clause(tokens, verb === "update" ? "update" : verb === "delete" ? "from" : "into") ?? [], context);
  if (!table || find(tokens, "limit", ";") < tokens.length) return undefined;
  const [target, alias, rest] = table;
  const condition = clause(rest, "where", "returning");
  const where = condition ? compile(condition, alias) : always;
  if (verb === "delete") return rest.length === 0 || is(rest[0], "where", "returning") ? { ...target, kind: verb, where } : undefined;
  if (verb === "update" && is(rest[0], "set")) {
    const set: Assignments = new Map();
    for (const item of split(clause(rest, "set", "where", "returning")!, ",")) {
      const at = find(item, "=");
      set.set(columnOf(item.slice(0, at), alias) ?? "", compile(item.slice(at + 1), alias));
    }
    return { ...target, kind: verb, set, where };
  }
  if ((verb !== "insert" && verb !== "replace") || rest[0]?.kind !== "group" || !is(rest[1], "values", "value")) return undefined;
  const columns = split(rest[0].inner, ",").map((item) => columnOf(item, alias) ?? "");
  const rows = rest.slice(2, find(rest, "on", "as", "returning")).filter(({ kind }) => kind === "group")
    .map(({ inner }) => new Map(split(inner, ",").map((item, i) => [columns[i] ?? "", compile(item, alias)])));
  return { ...target, kind: verb, rows, end: find(rest, "returning") < rest.length ? undefined : rest.at(-1)!.end };
}

/** Reports whether a write may change a query's rows. */
export function affects(effect: Effect, query: Query): boolean {
  return effect.table === query.table && (query.owner === undefined ? effect.grouped === query.grouped : effect.owner === query.owner);
}
