// What the editor needs to know about SQL text before the server has parsed it.
import type { Json } from "@kalamdb/client";

/** As on the server, the dashes in `a--b` and `a --1` are operators and start no comment. */
const stringsAndComments =
  /'(?:[^'\\]|\\.)*'|"[^"]*"|`[^`]*`|--(?:(?!\S)|(?<![\w)'`"?][ \t]*--)|(?<=[ \t]--)(?!\d))[^\n]*|#[^\n]*|\/\*.*?\*\//gs;

/** Replaces comments with spaces, and strings and quoted names with letters. Positions stay the same. */
export function bare(sql: string): string {
  return sql.replace(stringsAndComments, (match) =>
    (/^['"`]/.test(match) ? ` ${"x".repeat(match.length - 2)} ` : " ".repeat(match.length)));
}

/** Counts the statements. A semicolon in parentheses, as between the steps of a flow, does not end one. */
export function statementCount(sql: string): number {
  let count = 0;
  let depth = 0;
  let started = false;
  for (const [token] of bare(sql).matchAll(/[();]|[^\s();]+/g)) {
    const ends = token === ";" && depth <= 0;
    if (!ends && !started) count++;
    started = !ends;
    depth += Number(token === "(") - Number(token === ")");
  }
  return count;
}

function questionMarks(sql: string): number[] {
  return [...bare(sql).matchAll(/\?/g)].map(({ index }) => index);
}

const maxParameters = 100;

/**
 * Returns the names of the inputs for a part of a text, in the order of its parameters. Question
 * marks are numbered through the whole text, as ?1, ?2 and so on, so that each keeps its own value
 * whatever is selected.
 */
export function parameterNames(text: string, from: number, to: number): string[] {
  const part = text.slice(from, to);
  const marks = questionMarks(part).slice(0, maxParameters);
  if (marks.length > 0) {
    const all = questionMarks(text);
    // A mark that is selected inside a comment is numbered after all others.
    return marks.map((at) => `?${all.indexOf(from + at) + 1 || all.push(from + at)}`);
  }
  const highest = [...bare(part).matchAll(/(?<!\w)\$(\d+)/g)].reduce((max, [, n]) => Math.max(max, Number(n)), 0);
  return Array.from({ length: Math.min(highest, maxParameters) }, (_, i) => `$${i + 1}`);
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
  [/\bTRUNCATE\b(?!\s*\()/i,
    "TRUNCATE deletes the rows of all users and groups. With one chosen at the top, it fails if others have rows."],
  [/\bDROP\s+((USER|SHARED|STREAM)\s+)?TABLE\b/i,
    "DROP TABLE deletes the rows of all users and groups. With one chosen at the top, it fails if others have rows."],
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
