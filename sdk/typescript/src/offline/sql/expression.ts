// Evaluates expressions. Undefined means that the client can't know the value.
import type { Value } from "../../values.js";
import { like } from "./collation.js";
import { arithmetic, functions, json } from "./functions.js";
import { dottedName, find, is, split, type Token } from "./tokens.js";
import { collated, compareTyped, convert, familyOf, floatOf, isTemporary, typed, userId, type ColumnType, type Known, type Typed } from "./types.js";

export { isTemporary, temporaryPrefix, type Known } from "./types.js";

/** What a statement is run with. */
export interface Inputs {
  /** As `encodeParam` returns them. */
  params: readonly Value[];
  /** The value of NOW(), in RFC 3339. */
  now?: string | undefined;
  /** The user who acts. */
  user?: string | undefined;
}

/** What an expression is evaluated with. */
export interface Scope extends Inputs {
  column(name: string): Known;
  /** A column without a type is unknown. */
  type(name: string): ColumnType | undefined;
  /** Returns a column of the row that an upsert has tried to insert. */
  inserted?(name: string): Known;
}

export type Expression = ((scope: Scope) => Typed | undefined) & { isParam?: boolean };

/** True, false, null for SQL's NULL, or undefined. */
export type Truth = boolean | null | undefined;

export const unknown: Expression = () => undefined;
const constants: Record<string, Value> = { null: null, true: true, false: false };

const comparisons: Record<string, (order: number) => boolean> = {
  "=": (n) => n === 0, "<=>": (n) => n === 0, "<>": (n) => n !== 0, "!=": (n) => n !== 0,
  "<": (n) => n < 0, "<=": (n) => n <= 0, ">": (n) => n > 0, ">=": (n) => n >= 0,
};
const predicates = ["is", "in", "like", "between", ...Object.keys(comparisons)];

/** `table` is the name or alias that may qualify a column, and `inserted` that of an upsert's new row. */
export function compile(tokens: Token[], table: string, inserted?: string): Expression {
  if (find(tokens, "select", "case", "xor", "|", "&", "!", "interval") < tokens.length) return unknown;
  const part = (some: Token[]): Expression => compile(some, table, inserted);
  for (const [parts, decisive] of [[split(tokens, "or"), true], [conjuncts(tokens), false]] as const) {
    if (parts.length === 1) continue;
    const operands = parts.map(part);
    return condition((scope) => combine(operands.map((operand) => truth(operand(scope))), decisive));
  }
  if (is(tokens[0], "not")) return negate(part(tokens.slice(1)));
  const at = find(tokens, ...predicates);
  if (at < tokens.length) {
    const negated = is(tokens[at - 1], "not");
    const test = predicate(part(tokens.slice(0, at - Number(negated))), tokens[at]!.text, tokens.slice(at + 1), part);
    return negated ? negate(test) : test;
  }
  for (const operators of [["+", "-"], ["*", "%"]]) {
    for (let i = tokens.length - 1; i > 0; i--) {
      if (!is(tokens[i], ...operators) || tokens[i - 1]!.kind === "symbol") continue;
      const [left, right] = [part(tokens.slice(0, i)), part(tokens.slice(i + 1))];
      return (scope) => arithmetic(left(scope), tokens[i]!.text, right(scope));
    }
  }
  if (is(tokens[0], "-")) {
    const right = part(tokens.slice(1));
    return (scope) => {
      const a = arithmetic(typed(0), "-", right(scope));
      return a && { value: a.value, type: { data_type: a.type.data_type } };
    };
  }
  const name = inserted === undefined ? undefined
    : is(tokens[0], "values") && tokens.length === 2 ? columnOf(tokens[1]!.inner, table) : tokens.length === 3 ? columnOf(tokens, inserted) : undefined;
  if (name !== undefined) return (scope) => withType(scope.inserted?.(name), scope.type(name));
  return operand(tokens, table, part);
}

/** Splits at each AND that is not part of a BETWEEN. */
function conjuncts(tokens: Token[]): Token[][] {
  const parts: Token[][] = [[]];
  let open = 0;
  for (const token of tokens) {
    if (is(token, "and") && open === 0) parts.push([]);
    else {
      open += Number(is(token, "between")) - Number(is(token, "and"));
      parts.at(-1)!.push(token);
    }
  }
  return parts;
}

function predicate(left: Expression, operator: string, rest: Token[], part: (tokens: Token[]) => Expression): Expression {
  if (operator === "is") {
    if (is(rest[0], "not")) return negate(predicate(left, operator, rest.slice(1), part));
    if (rest.length !== 1 || !is(rest[0], ...Object.keys(constants))) return unknown;
    const wanted = constants[rest[0]!.text];
    return condition((scope) => {
      const a = left(scope);
      const found = wanted === null ? a?.value : truth(a);
      // Results don't tell JSON's null from NULL.
      return found === undefined || (found === null && a!.type.data_type === "Json") ? undefined : found === wanted;
    });
  }
  if (find(rest, "not", ...predicates) < rest.length) return unknown;
  if (operator === "in") {
    const list = rest[0]?.inner ?? [];
    if (rest.length !== 1 || list.length === 0 || find(list, "select") < list.length) return unknown;
    const items = split(list, ",").map((item) => [part(item), item.length === 1 && item[0]!.kind === "param"] as const);
    return condition((scope) => {
      const others = items.flatMap(([item, isParam]) => {
        const b = item(scope);
        return isParam && Array.isArray(b?.value) ? b.value.map(typed) : [b];
      });
      const a = against(left(scope), others);
      return combine(others.map((b) => test(a, "=", b)), true);
    });
  }
  if (operator === "between") {
    const [low = unknown, high = unknown] = split(rest, "and").map(part);
    return condition((scope) => {
      const bounds = [low(scope), high(scope)];
      const a = against(left(scope), bounds);
      return combine([test(a, ">=", bounds[0]), test(a, "<=", bounds[1])], false);
    });
  }
  const right = part(rest);
  return condition((scope) => test(left(scope), operator, right(scope)));
}

/** The server compares a value with a list in one way. Returns undefined if the list may change that way for some of its items. */
function against(a: Typed | undefined, list: (Typed | undefined)[]): Typed | undefined {
  if (!a || a.value === null || isTemporary(a.value)) return a;
  const isText = (type: ColumnType): boolean => /^(Text|Enum|Null)$/.test(type.data_type);
  const agrees = ({ type }: Typed): boolean => (isText(a.type) ? isText(type) && collated(a.type, type) === a.type
    : familyOf(type) !== "float" || Math.abs(Number(a.value)) < 2 ** 53 || familyOf(a.type) === "float");
  return list.length === 1 || list.every((b) => b && agrees(b)) ? a : undefined;
}

function operand(tokens: Token[], table: string, part: (tokens: Token[]) => Expression): Expression {
  const [first, second] = tokens;
  if (!first) return unknown;
  const { kind, text } = first;
  const isCall = kind === "word" && tokens.length === 2 && second!.kind === "group";
  if (isCall ? is(first, "now", "current_timestamp") : tokens.length === 1 && is(first, "current_timestamp")) {
    return (scope) => withType(scope.now, { data_type: "Timestamp" });
  }
  if (isCall && text === "current_user_id") return (scope) => withType(scope.user, userId);
  if (isCall && text === "cast" && is(second!.inner.at(-2), "as") && is(second!.inner.at(-1), "json")) {
    const argument = part(second!.inner.slice(0, -2));
    return (scope) => withType(convert(argument(scope), json), json);
  }
  if (isCall) {
    const args = second!.inner.length === 0 ? [] : split(second!.inner, ",").map(part);
    return (scope) => {
      const values = args.map((arg) => arg(scope));
      return values.includes(undefined) ? undefined : functions.get(text)?.(values as Typed[]);
    };
  }
  if (tokens.length === 1) {
    if (kind === "group") return part(first.inner);
    if (kind === "param") {
      return Object.assign(({ params: { [Number(text)]: value } }: Scope) => (value === undefined ? undefined : typed(value)), { isParam: true });
    }
    if (kind === "string") return () => typed(text);
    if (kind === "number") return () => ({ value: text, type: { data_type: text.includes(".") || BigInt(text) >= 2n ** 63n ? "Decimal" : "BigInt" } });
    if (is(first, ...Object.keys(constants))) return () => typed(constants[text]!);
  }
  const column = columnOf(tokens, table);
  return column === undefined ? unknown : (scope) => withType(scope.column(column), scope.type(column));
}

/** Returns the name of the table's column if the tokens are just that. */
export function columnOf(tokens: Token[], table: string): string | undefined {
  const parts = dottedName(tokens).map((part) => part.toLowerCase());
  return tokens.length === 2 * parts.length - 1 && (parts.at(-2) ?? table) === table ? parts.at(-1) : undefined;
}

function withType(value: Known, type: ColumnType | undefined): Typed | undefined {
  return value === undefined || !type ? undefined : { value, type };
}

function condition(f: (scope: Scope) => Truth): Expression {
  return (scope) => withType(f(scope), { data_type: "Boolean" });
}

export function truth(a: Typed | undefined): Truth {
  if (!a || a.value === null) return a && null;
  const n = floatOf(a);
  return n === undefined ? undefined : n !== 0;
}

function negate(expression: Expression): Expression {
  return condition((scope) => {
    const value = truth(expression(scope));
    return typeof value === "boolean" ? !value : value;
  });
}

/** Joins truth values with OR if `decisive` is true, or else with AND. */
function combine(values: Truth[], decisive: boolean): Truth {
  if (values.includes(decisive)) return decisive;
  return values.includes(undefined) ? undefined : values.includes(null) ? null : !decisive;
}

function comparable(a: Typed, type: ColumnType): boolean {
  return familyOf(a.type) === familyOf(type) || convert(a, type) !== undefined && a.type.data_type === "Text";
}

function test(a: Typed | undefined, operator: string, b: Typed | undefined): Truth {
  if (!a || !b || a.type.data_type === "Json" || b.type.data_type === "Json") return undefined;
  if (a.value === null || b.value === null) {
    if (operator !== "<=>") return null;
    // A value that is not a time becomes NULL when it is compared with one.
    const [missing, other] = a.value === null ? [a, b] : [b, a];
    return other.value === null ? true : missing.type.data_type === "Null" || comparable(other, missing.type) ? false : undefined;
  }
  const holds = comparisons[operator];
  if (holds) {
    const order = compareTyped(a, b, holds(1) === holds(-1));
    return order === undefined ? undefined : holds(order);
  }
  const type = collated(a.type, b.type);
  const areTexts = [a, b].every((side) => /^(Text|Enum)$/.test(side.type.data_type) && !isTemporary(side.value));
  return type && areTexts ? like(a.value as string, b.value as string, type.collation) : undefined;
}
