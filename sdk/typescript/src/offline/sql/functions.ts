// The operators and functions that the client can compute.
import { utf8Length } from "../../values.js";
import type { Json } from "../../wire.js";
import { digitsAt, formatDecimal } from "./decimal.js";
import { collated, convert, exactOf, familyOf, floatOf, isTemporary, textOf, typed, type ColumnType, type Typed } from "./types.js";

const integer: ColumnType = { data_type: "BigInt" };
export const json: ColumnType = { data_type: "Json", certain: true };

function result(value: Typed | undefined, type: ColumnType): Typed | undefined {
  const converted = convert(value, type);
  return converted === undefined ? undefined : { value: converted, type };
}

/** Computes +, -, * or %. */
export function arithmetic(a: Typed | undefined, operator: string, b: Typed | undefined): Typed | undefined {
  if (!a || !b) return undefined;
  const families = [familyOf(a.type), familyOf(b.type)];
  if (!families.every((family) => /^(integer|Decimal|float|Text|Null)$/.test(family))) return undefined;
  const name = families.includes("float") || families.includes("Text") ? "Double" : families.includes("Decimal") ? "Decimal" : "BigInt";
  const type = { data_type: name, certain: [a, b].every((side) => !/^(Unsigned|Null)/.test(side.type.data_type)) };
  if (a.value === null || b.value === null) return { value: null, type };
  if (name === "Double") {
    const [x = NaN, y = NaN] = [floatOf(a), floatOf(b)];
    const value = operator === "+" ? x + y : operator === "-" ? x - y : operator === "*" ? x * y : x % y;
    return Number.isFinite(value) ? { value, type } : undefined;
  }
  const [p, q] = [exactOf(a), exactOf(b)];
  if (!p || !q || (operator === "%" && q.digits === 0n)) return undefined;
  const scale = operator === "*" ? p.scale + q.scale : Math.max(p.scale, q.scale);
  const [x, y] = [digitsAt(p, scale), digitsAt(q, scale)];
  const digits = operator === "+" ? x + y : operator === "-" ? x - y : operator === "*" ? p.digits * q.digits : x % y;
  return result({ value: formatDecimal(digits, scale), type }, type);
}

/** Returns the type of a function that returns one of its arguments, if that needs no conversion. */
function commonType(args: Typed[]): ColumnType | undefined {
  const types = args.map(({ type }) => type).filter(({ data_type: name }) => name !== "Null");
  return types.reduce<ColumnType | undefined>((a, b) => {
    if (a?.data_type !== b.data_type) return a && familyOf(a) === "integer" && familyOf(b) === "integer" ? integer : undefined;
    return /^(Decimal|Enum|Json)$/.test(b.data_type) ? undefined : { data_type: b.data_type, collation: collated(a, b)?.collation ?? (a.collation && "mixed") };
  }, types[0]);
}

function coalesce(args: Typed[]): Typed | undefined {
  if (args.length === 2 && args[0]!.type.data_type === "Null" && /^(Decimal|Json)$/.test(args[1]!.type.data_type)) return args[1];
  const type = commonType(args);
  return type && result(args.find(({ value }) => value !== null) ?? args[0], type);
}

/** Returns arguments as they appear inside JSON, if all are texts, safe integers or JSON. */
function jsonValues(args: Typed[]): Json[] | undefined {
  const values = args.map(({ value, type }) => {
    if (value === null || /^(Text|Json)$/.test(type.data_type)) return value as Json;
    return type.data_type.endsWith("Int") && Number.isSafeInteger(Number(value)) ? Number(value) : undefined;
  });
  return values.includes(undefined) ? undefined : values as Json[];
}

function jsonArray(args: Typed[]): Typed | undefined {
  const value = jsonValues(args);
  return value && { value, type: json };
}

function jsonObject(args: Typed[]): Typed | undefined {
  const values = jsonValues(args);
  const names = values?.filter((_, i) => i % 2 === 0) ?? [];
  if (values?.length !== 2 * names.length || names.some((name) => typeof name !== "string")) return undefined;
  return { value: Object.fromEntries(names.map((name, i) => [name as string, values[2 * i + 1]!])), type: json };
}

/** Makes a function of texts. Without `type`, it returns a text. */
function ofTexts(count: number | undefined, f: (...texts: string[]) => string | number | undefined, type?: ColumnType) {
  return (args: Typed[]): Typed | undefined => {
    const common = commonType(args);
    if (common?.data_type !== "Text" || args.length !== (count ?? args.length) || args.some(({ value }) => isTemporary(value))) return undefined;
    const value = args.some((arg) => arg.value === null) ? null : f(...args.map((arg) => textOf(arg.value)));
    return value === undefined ? undefined : result(typed(value), type ?? common);
  };
}

/** Matches the characters whose case the server may change in another way than JavaScript. */
const specialCase = /[^\t\n\r -~\xc0-\xde\xe0-\xfe]/;

export const functions = new Map<string, (args: Typed[]) => Typed | undefined>(Object.entries({
  coalesce,
  ifnull: coalesce,
  json_array: jsonArray,
  json_object: jsonObject,
  concat: ofTexts(undefined, (...texts) => texts.join("")),
  lower: ofTexts(1, (text) => (specialCase.test(text) ? undefined : text.toLowerCase())),
  upper: ofTexts(1, (text) => (specialCase.test(text) ? undefined : text.toUpperCase())),
  length: ofTexts(1, utf8Length, integer),
  char_length: ofTexts(1, (text) => [...text].length, integer),
}));
