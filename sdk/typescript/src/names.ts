import { KalamError } from "./errors.js";

/** Returns the namespace and the name of a table as somebody writes it, such as chat.messages. */
export function tableName(text: string, namespace: string | undefined): [namespace: string, name: string] {
  const names = text.toLowerCase().split(".").map((name) => unquoted(name.trim())); // only an owner's id has dots
  const space = names.length > 1 ? names[0] : namespace?.toLowerCase();
  const name = names.at(-1);
  if (space && name) return [space, name];
  throw new KalamError("INVALID_PARAMETER", `"${text}" is not a valid table name; use a name such as chat.messages`);
}

function unquoted(name: string): string {
  const mark = name[0];
  return mark === '"' || mark === "`" ? name.slice(1, -1).replaceAll(mark + mark, mark) : name;
}

/** Returns a name as SQL has it, whatever is in it. */
export function quoted(name: string): string {
  return `\`${name.replaceAll("`", "``")}\``;
}

/** Returns a text as SQL has it. */
export function literal(text: string): string {
  return `'${text.replace(/['\\]/g, "\\$&").replaceAll("\0", "\\0")}'`;
}
