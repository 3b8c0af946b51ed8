// What the editor needs to know about SQL text before the server has parsed it.
import type { Json } from "@kalamdb/client";

const stringsAndComments = /'(?:[^'\\]|\\.)*'|"[^"]*"|`[^`]*`|--[^\n]*|#[^\n]*|\/\*.*?\*\//gs;

/** Removes comments, and the content of strings and quoted names. */
function bare(sql: string): string {
  return sql.replace(stringsAndComments, (match) => (/^['"`]/.test(match) ? "x" : " "));
}

/** Returns the number of parameters, which are written as $1 or ?. */
export function parameterCount(sql: string): number {
  const text = bare(sql);
  const numbers = [...text.matchAll(/(?<!\w)\$(\d+)/g)].map(([, n]) => Number(n));
  return numbers.reduce((max, n) => Math.max(max, n), text.split("?").length - 1);
}

/** Reads a parameter as JSON if it is JSON, and otherwise as text. A number that JSON would round stays text. */
export function parseParameter(text: string): Json {
  try {
    const keepExact = (_: string, value: unknown): unknown => {
      if (typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER) throw new RangeError();
      return value;
    };
    const value = JSON.parse(text, keepExact) as Json;
    return typeof value === "number" && String(value) !== text.trim() ? text : value;
  } catch {
    return text;
  }
}

const farReaching: [RegExp, string][] = [
  [/\bTRUNCATE\b(?!\s*\()/i, "TRUNCATE deletes the rows of all users and groups, whichever is chosen at the top."],
  [/\bDROP\s+((USER|SHARED|STREAM)\s+)?TABLE\b/i,
    "DROP TABLE deletes the rows of all users and groups, whichever is chosen at the top."],
  [/\bDROP\s+(NAMESPACE|DATABASE|SCHEMA)\b/i, "Dropping a namespace deletes its rows and files for all users and groups."],
  [/\bALTER\s+(\w+\s+)?TABLE\b[^;]*(?<!\bALTER\s+(COLUMN\s+)?\w+\s+)\bDROP\s+(?!INDEX|KEY|CHECK|CONSTRAINT)/i,
    "Dropping a column deletes its values for all users and groups."],
  [/\bERASE\s+USER\b/i, "ERASE USER removes all of a user's data, and can't be undone."],
  [/\bDROP\s+GROUP\b/i, "DROP GROUP deletes all rows and files of the group."],
  [/\b(DELETE\s+FROM|UPDATE)\s+\w+\s*\.\s*\*/i, "This changes the rows of all users and groups."],
];

/** Returns a warning if the text has a statement that reaches beyond the chosen owner's rows. */
export function farReachingWarning(sql: string): string | undefined {
  const text = bare(sql);
  return farReaching.filter(([pattern]) => pattern.test(text)).map(([, warning]) => warning).join(" ") || undefined;
}

/** Converts the server's position of an error, in bytes of UTF-8 from 1, to an index into the text. */
export function indexOfPosition(sql: string, position: number): number {
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(new TextEncoder().encode(sql).subarray(0, position - 1)).length;
}
