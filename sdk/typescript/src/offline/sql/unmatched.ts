// Evaluates a select list as if its subqueries and LEFT JOINs had matched no rows, which is usually
// so for a new row. The value then has the type that the SQL promises: COUNT gives 0, and
// `COALESCE(JSON_ARRAYAGG(...), '[]')` an empty array.
import { compile, type Expression } from "./expression.js";
import { dottedName, find, is, tokenize, type Token } from "./tokens.js";

const aggregates = ["count", "sum", "avg", "min", "max", "group_concat", "json_arrayagg", "json_objectagg"];

/** The value of an expression without matching rows. */
export interface Unmatched {
  value: Expression;
  /** The `data_type` of a plain COUNT or EXISTS. That of other numbers depends on the tables. */
  dataType: string | undefined;
}

/** `table` is the name or alias of the query's first table. */
export function compileUnmatched(tokens: Token[], table: string): Unmatched {
  const rewritten = withoutMatches(tokens, table);
  let bare = rewritten;
  while (bare.length === 1 && bare[0]!.kind === "group") bare = bare[0]!.inner;
  const isCount = bare.length === 1 && bare[0] === zero;
  return { value: compile(rewritten, table), dataType: isCount ? "BigInt" : bare.length === 1 && bare[0] === no ? "Boolean" : undefined };
}

const [zero, no, nothing] = tokenize("0 false null") as [Token, Token, Token];

function withoutMatches(tokens: Token[], table: string): Token[] {
  const result: Token[] = [];
  for (let i = 0; i < tokens.length; i++) {
    const token = tokens[i]!;
    const name = dottedName(tokens.slice(i));
    if (name.length > 1) {
      const length = 2 * name.length - 1;
      result.push(...name.at(-2)!.toLowerCase() === table ? tokens.slice(i, i + length) : [nothing]);
      i += length - 1;
    } else if (!isSubquery(token)) {
      result.push({ ...token, inner: withoutMatches(token.inner, table) });
    } else if (is(result.at(-1), "exists")) {
      result.splice(-1, 1, no);
    } else {
      result.push(is(result.at(-1), "in", "any", "some", "all") ? token : { ...token, inner: emptySubquery(token.inner) });
    }
  }
  return result;
}

function isSubquery({ inner }: Token): boolean {
  return is(inner[0], "select");
}

/** Returns the expression that a scalar subquery equals over no rows, or the subquery itself if that is unknown. */
function emptySubquery(query: Token[]): Token[] {
  const from = find(query, "from");
  if (from === query.length || find(query, "union", "over") < query.length) return query;
  const item = query.slice(1, Math.min(from, find(query, "as")));
  return hasAggregate(item) && find(query, "group") === query.length ? emptyAggregates(item) : [nothing];
}

function isAggregate(tokens: Token[], i: number): boolean {
  return is(tokens[i], ...aggregates) && tokens[i + 1]?.kind === "group";
}

function hasAggregate(tokens: Token[]): boolean {
  return tokens.some((token, i) => isAggregate(tokens, i) || (!isSubquery(token) && hasAggregate(token.inner)));
}

function emptyAggregates(tokens: Token[]): Token[] {
  return tokens.flatMap((token, i) => {
    if (isAggregate(tokens, i)) return is(token, "count") ? zero : nothing;
    return isAggregate(tokens, i - 1) ? [] : { ...token, inner: emptyAggregates(token.inner) };
  });
}
