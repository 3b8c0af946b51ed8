// Evaluates simple expressions. Undefined means that the client can't know the value.
import type { Value } from "../../values.js";
import { dottedName, find, is, split, type Token } from "./tokens.js";

export type Known = Value | undefined;

/** What an expression is evaluated with. */
export interface Scope {
  column(name: string): Known;
  params: readonly Value[];
  now: string;
}

export type Expression = (scope: Scope) => Known;

/** Starts the temporary key of a row whose real key the server generates. */
export const temporaryPrefix = "pending:";

export function isTemporary(value: unknown): value is string {
  return typeof value === "string" && /^pending:[0-9a-f]{32}\.\d+\.\d+$/.test(value);
}

const unknown: Expression = () => undefined;
const constants: Record<string, Value> = { null: null, true: true, false: false };

const comparisons: Record<string, (order: number) => boolean> = {
  "=": (n) => n === 0, "<>": (n) => n !== 0, "!=": (n) => n !== 0,
  "<": (n) => n < 0, "<=": (n) => n <= 0, ">": (n) => n > 0, ">=": (n) => n >= 0,
};

/** `table` is the name or alias that may qualify a column. */
export function compile(tokens: Token[], table: string): Expression {
  if (find(tokens, "select", "between", "case", "xor") < tokens.length) return unknown;
  const part = (some: Token[]): Expression => compile(some, table);
  for (const [word, decisive] of [["or", true], ["and", false]] as const) {
    const parts = split(tokens, word);
    if (parts.length === 1) continue;
    const operands = parts.map(part);
    return (scope) => combine(operands.map((operand) => truth(operand(scope))), decisive);
  }
  if (is(tokens[0], "not")) return negate(part(tokens.slice(1)));
  const at = find(tokens, "is", "in", "not", "<=>", ...Object.keys(comparisons));
  if (at === tokens.length) return operand(tokens, table);
  const left = part(tokens.slice(0, at));
  const rest = tokens.slice(at + 1);
  const operator = tokens[at]!.text;
  if (operator === "not") return is(rest[0], "in") ? negate(part([...tokens.slice(0, at), ...rest])) : unknown;
  if (operator === "is") {
    if (rest.map(({ text }) => text).join(" ").replace(/^not /, "") !== "null") return unknown;
    return (scope) => apply(left(scope), (value) => (value === null) === (rest.length === 1));
  }
  if (operator === "in") {
    if (rest.length !== 1 || find(rest[0]!.inner, "select") < rest[0]!.inner.length) return unknown;
    const items = split(rest[0]!.inner, ",").map(part);
    return (scope) => combine(items.flatMap((item): Known[] => ([] as Known[]).concat(item(scope))).map((item) => test(left(scope), "=", item)), true);
  }
  const right = part(rest);
  return (scope) => test(left(scope), operator, right(scope));
}

function operand(tokens: Token[], table: string): Expression {
  const [first, second] = tokens;
  if (!first) return unknown;
  const { kind, text } = first;
  if (is(first, "now", "current_timestamp") && tokens.length <= 2 && (second?.kind ?? "group") === "group") return (scope) => scope.now;
  if (is(first, "-") && second?.kind === "number" && tokens.length === 2) return () => numberOf(`-${second.text}`);
  if (tokens.length === 1) {
    if (kind === "group") return compile(first.inner, table);
    if (kind === "param") return (scope) => scope.params[Number(text)];
    if (kind === "string") return () => text;
    if (kind === "number") return () => numberOf(text);
    if (is(first, ...Object.keys(constants))) return () => constants[text];
  }
  const column = columnOf(tokens, table);
  return column === undefined ? unknown : (scope) => scope.column(column);
}

/** Returns the name of the table's column if the tokens are just that. */
export function columnOf(tokens: Token[], table: string): string | undefined {
  const parts = dottedName(tokens).map((part) => part.toLowerCase());
  return tokens.length === 2 * parts.length - 1 && (parts.at(-2) ?? table) === table ? parts.at(-1) : undefined;
}

function numberOf(text: string): Value {
  return text.length > 15 ? text : Number(text);
}

function apply(value: Known, f: (value: Value) => Value): Known {
  return value === undefined ? undefined : f(value);
}

/** Returns true, false, null for SQL's NULL, or undefined. */
export function truth(value: Known): Known {
  return apply(value, (v) => (v === null ? null : Boolean(Number(v))));
}

function negate(expression: Expression): Expression {
  return (scope) => apply(truth(expression(scope)), (v) => (v === null ? null : !v));
}

/** Joins truth values with OR if `decisive` is true, or else with AND. */
function combine(values: Known[], decisive: boolean): Known {
  if (values.includes(decisive)) return decisive;
  return values.includes(undefined) ? undefined : values.includes(null) ? null : !decisive;
}

function test(a: Known, operator: string, b: Known): Known {
  if (a === undefined || b === undefined) return undefined;
  if (a === null || b === null) return operator === "<=>" ? a === b : null;
  if (typeof a === "object" || typeof b === "object") return undefined;
  const holds = comparisons[operator] ?? comparisons["="]!;
  const textsEqual = holds(1) === holds(-1) && typeof a === "string" && typeof b === "string";
  return holds(textsEqual ? Number(a !== b) : compare(a, b));
}

/** Compares values as the server would, with NULL first and temporary keys last. */
export function compare(a: Value, b: Value, asText = false): number {
  if (a === null || b === null) return Number(b === null) - Number(a === null);
  let [x, y] = [a, b].map((v) => String(typeof v === "boolean" ? Number(v) : v)) as [string, string];
  const order = Number(isTemporary(x)) - Number(isTemporary(y));
  if (order !== 0) return order;
  if (!asText) {
    if (/^\d+$/.test(x) && /^\d+$/.test(y)) return x.length - y.length || (x < y ? -1 : x > y ? 1 : 0);
    if (x && y && !Number.isNaN(Number(x) - Number(y))) return Number(x) - Number(y);
    [x, y] = [x.replace(/Z$/, ""), y.replace(/Z$/, "")]; // a fraction of a second then sorts after the second
  }
  return x < y ? -1 : x > y ? 1 : 0;
}
