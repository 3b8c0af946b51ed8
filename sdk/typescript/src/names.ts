import { KalamError } from "./errors.js";

/** Returns the namespace and the name of a table as somebody writes it, such as chat.messages. */
export function tableName(text: string, namespace: string | undefined): [namespace: string, name: string] {
  // Only an owner's id has dots. A quote that belongs to a name is doubled.
  const names = text.toLowerCase().replace(/(["`])(\1?)/g, "$2").split(".").map((name) => name.trim());
  const name = names.pop();
  const space = names[0] ?? namespace?.toLowerCase();
  if (space && name) return [space, name];
  throw new KalamError("INVALID_PARAMETER", `"${text}" is not a valid table name; use a name such as chat.messages`);
}

/** Returns a name as SQL has it, whatever is in it. */
export function quoted(name: string): string {
  return `\`${name.replaceAll("`", "``")}\``;
}

/** Returns a text as SQL has it. */
export function literal(text: string): string {
  return `'${text.replace(/['\\]/g, "\\$&").replaceAll("\0", "\\0")}'`;
}
