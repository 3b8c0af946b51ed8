import type { JSX } from "preact";
import { quoted } from "../lib/sqltext";
import { enumLabels, typeClass, type TableColumn } from "../lib/table";
import { SelectField, TextField } from "../ui/controls";

const examples: [RegExp, string][] = [
  [/^DATE$/, "2026-04-13"], [/^(DATETIME|TIMESTAMP)/, "2026-04-13 12:30:00 (UTC)"], [/^TIME/, "12:30:00"],
  [/^JSON/, '{"key": "value"}'], [/^EMBEDDING/, "[0.5, 1]"], [/^(BYTES|VARBINARY)/, "0x00FF (hexadecimal)"],
];

export function typeHint(column: TableColumn): string {
  const example = examples.find(([pattern]) => pattern.test(column.type))?.[1];
  return typeClass(column) === "enum" ? "enum" : column.type.toLowerCase() + (example ? `, as ${example}` : "");
}

/** Returns the SQL that stores a file that is sent with the statement. */
export function fileSql(part: string): string {
  return `FILE('${part}')`;
}

export function assignment(column: TableColumn, value: string): string {
  return `${quoted(column.name)} = ${value}`;
}

/** An input for a short value. `blank` describes what an empty input stands for. */
export function ValueField({ column, value, blank, onChange }: {
  column: TableColumn; value: string; blank?: string; onChange(value: string): void;
}): JSX.Element {
  const type = typeClass(column);
  const common = { label: column.name, hint: typeHint(column), value, onChange };
  if (type === "enum" || type === "boolean") {
    const labels = type === "enum" ? enumLabels(column) : ["true", "false"];
    return <SelectField {...common} options={blank === undefined ? labels : [["", blank], ...labels]} />;
  }
  return <TextField {...common} placeholder={blank} multiline={type === "text" || type === "json"} />;
}
