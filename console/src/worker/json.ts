// JSON.parse rounds large numbers, so these functions keep every number as it was written.
import { inputError } from "../lib/errors";

/** Calls `visit` for each token of valid JSON. */
function scan(text: string, visit: (token: string) => void): void {
  for (let at = 0; at < text.length;) {
    const first = text[at]!;
    let end = at + 1;
    if (first === '"') {
      while (end < text.length && text[end] !== '"') end += text[end] === "\\" ? 2 : 1;
      end++;
    } else if (!"{}[],: \t\r\n".includes(first)) {
      while (end < text.length && !"}], \t\r\n".includes(text[end]!)) end++;
    }
    if (first > " ") visit(text.slice(at, end));
    at = end;
  }
}

export function indentJson(text: string): string {
  const parts: string[] = [];
  let depth = 0;
  let previous = "";
  scan(text, (token) => {
    const opened = previous === "{" || previous === "[";
    const closes = token === "}" || token === "]";
    depth += Number(opened) - Number(closes);
    if (opened !== closes || previous === ",") parts.push(`\n${"  ".repeat(depth)}`);
    parts.push(token === ":" ? ": " : token);
    previous = token;
  });
  return parts.join("");
}

/** Removes the spaces between tokens. `what` names the text in the error if it is not JSON. */
export function compactJson(text: string, what: string): string {
  checkJson(text, what);
  const parts: string[] = [];
  scan(text, (token) => parts.push(token));
  return parts.join("");
}

export function checkJson(text: string, what: string): void {
  try {
    JSON.parse(text);
  } catch (error) {
    throw inputError(`${what} is not valid JSON: ${(error as Error).message}`);
  }
}

/** Returns the texts of the elements of a valid JSON array, or of an object's alternating keys and values. */
export function children(text: string): string[] {
  const all: string[] = [];
  let parts: string[] = [];
  let depth = 0;
  scan(text, (token) => {
    if (token === "}" || token === "]") depth--;
    if (depth > 1 || (depth === 1 && token !== "," && token !== ":")) parts.push(token);
    else if (parts.length > 0) {
      all.push(parts.join(""));
      parts = [];
    }
    if (token === "{" || token === "[") depth++;
  });
  return all;
}
