// Recognizes the queries and writes that are simple enough for optimistic rows.
import { columnOf, compile, unknown, type Expression } from "./expression.js";
import { clause, dottedName, find, is, split, tokenize, type Token } from "./tokens.js";
import { typed } from "./types.js";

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

/** An entry of a select list. */
export interface Item {
  /** Undefined for `*`. */
  name: string | undefined;
  /** Set if it is just a column of the table. */
  column: string | undefined;
  expression: Expression;
  /** The expression's SQL, without an alias. */
  tokens: Token[];
}

export interface Query extends Target {
  /** The name that qualifies the table's columns. */
  alias: string;
  where: Expression;
  items: Item[];
  /** The table's column behind each name in the select list; undefined for a computed one. */
  sources: Map<string, string | undefined>;
  /** Whether the select list has `*`. */
  all: boolean;
  /** `column` is "" for other expressions. */
  order: { column: string; expression: Expression; descending: boolean }[];
  limit: Expression | undefined;
  offset: Expression | undefined;
  /** Whether it has a LEFT JOIN. */
  joins: boolean;
  /** Whether it selects only COUNT(*). */
  counts: boolean;
}

/** Values by column name. For a row of an insert, `givenValues` finds the names if there is no column list. */
export type Assignments = Map<string, Expression>;

interface Insert {
  kind: "insert" | "replace";
  rows: Assignments[];
  /** What happens to a row with the same key: INSERT IGNORE, ON DUPLICATE KEY UPDATE, or ON CONFLICT, which is "unknown". */
  onDuplicate: "ignore" | Assignments | "unknown" | undefined;
  /** The parentheses of the column list and of each row, with their offsets in the SQL. */
  list: Token | undefined;
  tuples: Token[];
  /** Where a RETURNING clause can be added. */
  end: number | undefined;
}

export type Effect = Target & (
  | Insert
  | { kind: "update"; set: Assignments; where: Expression }
  | { kind: "delete"; where: Expression });

const always: Expression = () => typed(true);
/** Stands for the keyword DEFAULT. */
export const useDefault: Expression = () => undefined;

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

/** Returns the full name of the procedure, if the statement is a CALL. */
export function calledProcedure(sql: string, namespace: string | undefined): string | undefined {
  const [verb, ...rest] = tokenize(sql);
  if (!is(verb, "call")) return undefined;
  const parts = dottedName(rest);
  return `${parts.length > 1 ? parts[0] : namespace}.${parts.at(-1)}`.toLowerCase();
}

export function parseQuery(sql: string, context: Context): Query | undefined {
  const tokens = tokenize(sql);
  if (!is(tokens[0], "select") || find(tokens, "distinct", "group", "having", "union", "intersect", "except", "over", ";") < tokens.length) return undefined;
  const from = readTable(clause(tokens, "from") ?? [], context);
  if (!from) return undefined;
  const [target, alias, rest] = from;
  const joins = rest.slice(0, find(rest, "where", "order", "limit"));
  if (joins.length > 0 && (!is(joins[0], "left") ||
      joins.some((token, i) => is(token, ",") || is(token, "join") && !is(joins[i - 1], "left", "outer")))) return undefined;
  const list = split(clause(tokens, "select", "from")!, ",");
  const items = list.map((item) => readItem(item, alias, sql));
  const sources = new Map(items.flatMap(({ name, column }) => (name === undefined ? [] : [[name.toLowerCase(), column] as const])));
  const order: Query["order"] = [];
  const sorting = clause(rest, "order", "limit")?.slice(1);
  for (const item of sorting ? split(sorting, ",") : []) {
    const key = is(item.at(-1), "asc", "desc") ? item.slice(0, -1) : item;
    const name = columnOf(key, alias);
    if (name === undefined && (joins.length > 0 || key.length === 1)) return undefined;
    const { column = "", expression } = (key.length === 1 ? items.find((each) => each.name?.toLowerCase() === name) : undefined) ??
      { column: name, expression: compile(key, alias) };
    order.push({ column, expression, descending: is(item.at(-1), "desc") });
  }
  const where = clause(rest, "where", "order", "limit");
  const range = clause(rest, "limit") ?? [];
  if (range.length > 1 && !(range.length === 3 && is(range[1], ",", "offset"))) return undefined;
  const [limit, , offset] = (is(range[1], ",") ? range.reverse() : range).map((token) => compile([token], alias));
  const [first, argument, ...after] = list[0]!;
  return {
    ...target, where: where ? compile(where, alias) : always, items, sources, all: items.some(({ name }) => name === undefined), order, limit, offset,
    alias, joins: joins.length > 0,
    counts: list.length === 1 && is(first, "count") && is(argument?.inner[0], "*") && after.length === Number(is(after[0], "as")) + Number(isName(after.at(-1))),
  };
}

function isName(token: Token | undefined): boolean {
  return token?.kind === "word" || token?.kind === "name";
}

function readItem(tokens: Token[], table: string, sql: string): Item {
  const [before, last] = [tokens.at(-2), tokens.at(-1)];
  if (is(last, "*") && (!before || tokens.at(-3)?.text.toLowerCase() === table)) return { name: undefined, column: undefined, expression: unknown, tokens };
  const named = is(before, "as") || (isName(last) && (before?.kind === "group" || columnOf(tokens.slice(0, -1), table) !== undefined));
  const value = named ? tokens.slice(0, is(before, "as") ? -2 : -1) : tokens;
  const column = columnOf(value, table);
  const [start, end] = [(named || dottedName(tokens).length * 2 - 1 === tokens.length ? last : tokens[0])?.start, last?.end];
  const name = start === last?.start && last?.kind !== "word" ? last?.text ?? "" : sql.slice(start, end);
  return { name, column, expression: compile(value, table), tokens: value };
}

function readValue(tokens: Token[], table: string, inserted?: string): Expression {
  return tokens.length === 1 && is(tokens[0], "default") ? useDefault : compile(tokens, table, inserted);
}

function readAssignments(tokens: Token[], table: string, inserted?: string): Assignments {
  const set: Assignments = new Map();
  for (const item of split(tokens, ",")) {
    const at = find(item, "=");
    const name = columnOf(item.slice(0, at), table) ?? "";
    // A map can't hold the order of two assignments to one column.
    if (set.has(name)) return new Map(split(tokens, ",").map((each) => [columnOf(each.slice(0, find(each, "=")), table) ?? "", unknown]));
    set.set(name, readValue(item.slice(at + 1), table, inserted));
  }
  return set;
}

export function parseWrite(sql: string, context: Context): Effect | undefined {
  const tokens = tokenize(sql);
  const verb = tokens[0]?.text;
  if (verb === "delete" && !is(tokens[1], "from")) return undefined;
  const table = readTable(clause(tokens, verb === "update" ? "update" : verb === "delete" ? "from" : "into") ?? [], context);
  if (!table || find(tokens, "limit", ";") < tokens.length) return undefined;
  const [target, alias, rest] = table;
  const condition = clause(rest, "where", "order", "returning");
  const where = condition ? compile(condition, alias) : always;
  if (verb === "delete") return rest.length === 0 || is(rest[0], "where", "returning") ? { ...target, kind: verb, where } : undefined;
  if (verb === "update" && is(rest[0], "set")) {
    return { ...target, kind: verb, set: readAssignments(clause(rest, "set", "where", "order", "returning")!, alias), where };
  }
  const list = rest[0]?.kind === "group" ? rest.shift() : undefined;
  if ((verb !== "insert" && verb !== "replace") || !is(rest[0], "values", "value")) return undefined;
  const columns = list && split(list.inner, ",").map((item) => columnOf(item, alias) ?? "");
  const tail = rest.slice(find(rest, "on", "as", "returning"), find(rest, "returning"));
  const tuples = rest.slice(1, find(rest, "on", "as", "returning")).filter(({ kind }) => kind === "group");
  const rows = tuples.map(({ inner }): Assignments =>
    new Map(inner.length === 0 ? [] : split(inner, ",").map((item, i) => [columns ? columns[i] ?? "" : `\0${i}`, readValue(item, alias)])));
  const conflict = clause(tail, "on");
  let onDuplicate: Insert["onDuplicate"] = is(tokens[1], "ignore") ? "ignore" : undefined;
  if (conflict) {
    onDuplicate = !is(conflict[0], "duplicate") ? "unknown"
      : readAssignments(conflict.slice(3), alias, is(tail[0], "as") ? tail[1]!.text.toLowerCase() : "");
  }
  return { ...target, kind: verb, rows, onDuplicate, list, tuples, end: find(rest, "returning") < rest.length ? undefined : rest.at(-1)!.end };
}

/** Reports whether a write may change a query's rows. */
export function affects(effect: Effect, query: Query): boolean {
  return effect.table === query.table && (query.owner === undefined ? effect.grouped === query.grouped : effect.owner === query.owner);
}
