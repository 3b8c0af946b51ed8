// Finds and replaces temporary keys in statements. Only a complete value is a key; for a text that
// contains one among other words, see embedded-keys.ts.
import { KalamError } from "../errors.js";
import { literal } from "../names.js";
import type { Json } from "../wire.js";
import { isTemporary, temporaryPrefix } from "./sql/expression.js";
import { tokenize, type Token } from "./sql/tokens.js";

/** A statement with encoded parameters. */
export interface WireStatement {
  sql: string;
  params: Json[];
}

/** Returns the real key for a temporary one, or undefined to leave it. */
export type KeyLookup = (temporaryKey: string) => Json | undefined;

const unquotedKey = /pending:[0-9a-f]{32}\.\d+\.\d+/y;
const keyInJson = /([[{,:]\s*)"(pending:[0-9a-f]{32}\.\d+\.\d+)"/g;

/** Replaces the temporary keys in a value, at any depth, and also in a text that is a JSON object or array. */
export function replaceKeys(value: Json, real: KeyLookup): Json {
  if (typeof value === "string" && value.includes(temporaryPrefix) && isJsonText(value)) {
    return value.replace(keyInJson, (_, before: string, key: string) => before + JSON.stringify(String(real(key) ?? key)));
  }
  if (isTemporary(value)) return real(value) ?? value;
  if (Array.isArray(value)) return value.map((item) => replaceKeys(item, real));
  if (value === null || typeof value !== "object" || "toJSON" in value) return value;
  return Object.fromEntries(Object.entries(value).map(([name, item]) =>
    [isTemporary(name) ? String(real(name) ?? name) : name, replaceKeys(item, real)]));
}

/** Replaces the temporary keys in a statement's parameters and string literals. */
export function replaceInStatement({ sql, params }: WireStatement, real: KeyLookup): WireStatement {
  let text = "";
  let copied = 0;
  for (const token of suspectTokens(sql)) {
    const replaced = token.kind === "string" ? replaceKeys(token.text, real) : token.text;
    if (replaced === token.text) continue;
    text += sql.slice(copied, token.start) + literal(String(replaced));
    copied = token.end;
  }
  return { sql: text + sql.slice(copied), params: replaceKeys(params, real) as Json[] };
}

/** Returns the temporary keys that `visit` looks up. */
export function collectKeys(visit: (lookup: KeyLookup) => unknown): string[] {
  const keys = new Set<string>();
  visit((key) => void keys.add(key));
  return [...keys];
}

/** Fails if a temporary key was pasted into SQL other than as a string literal. */
export function checkPastedKeys(sql: string): void {
  for (const { kind, text, start } of suspectTokens(sql)) {
    unquotedKey.lastIndex = start;
    if ((kind === "word" && unquotedKey.test(sql)) || (kind === "name" && isTemporary(text))) {
      throw new KalamError("INVALID_PARAMETER", "the SQL text contains the temporary key of an unsent row; pass the key as a parameter");
    }
  }
}

/** Returns the id of the write that a temporary key belongs to. */
export function writeOf(temporaryKey: string): string {
  return temporaryKey.slice(temporaryPrefix.length, temporaryKey.indexOf("."));
}

/** Returns all tokens in order, including those in parentheses. */
export function flatten(tokens: Token[]): Token[] {
  return tokens.flatMap((token) => [token, ...flatten(token.inner)]);
}

function suspectTokens(sql: string): Token[] {
  return sql.includes(temporaryPrefix) ? flatten(tokenize(sql)) : [];
}

function isJsonText(text: string): boolean {
  try {
    return typeof JSON.parse(text) === "object";
  } catch {
    return false;
  }
}
