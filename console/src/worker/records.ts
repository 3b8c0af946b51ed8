// Reads a CSV or JSON file into records that fit a table. It refuses whatever would need a guess.
import Papa from "papaparse";
import { inputError } from "../lib/errors";
import { count, excerpt } from "../lib/format";
import { enumLabels, numberPattern, plainNumber, typeClass, type Table, type TableColumn } from "../lib/table";
import { withoutFormulaGuards } from "./csv";
import { checkJson, children } from "./json";

/** A value as text, null for NULL, or undefined for the column's default. */
export type Field = string | null | undefined;

export interface Records {
  columns: TableColumn[];
  rows: Field[][];
  /** What the user should know about how the file was read. */
  notes: string[];
  /** The number of values with an apostrophe that may have been added to disarm a formula. */
  guarded?: number;
}

const systemColumns = ["_seq", "_updated", "_deleted"];
const seeImporter = "kalam import reads other formats";

/** `unguard` removes the apostrophes that a CSV export puts before formulas. */
export function readRecords(name: string, bytes: Uint8Array, table: Table, unguard: boolean): Records {
  const notes: string[] = [];
  const text = decode(bytes, notes);
  if (text.includes("\0")) throw inputError(`the file ${name} is not a CSV or JSON file; ${seeImporter}`);
  const isJson = /\.(nd)?jsonl?$/i.test(name) || (!/\.[ct]sv$/i.test(name) && /^\s*[[{]/.test(text));
  const records = isJson ? readJson(text, table, notes) : readCsv(text, table, notes, unguard);
  if (records.rows.length === 0) throw inputError(`the file ${name} has no rows`);
  for (const column of records.columns) {
    if (typeClass(column) === "bytes") notes.push(`The column ${column.name} is read as base64.`);
  }
  return records;
}

function decode(bytes: Uint8Array, notes: string[]): string {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return new TextDecoder("utf-16le").decode(bytes);
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return new TextDecoder("utf-16be").decode(bytes);
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    notes.push("The file is not UTF-8, so it is read as Windows-1252. Check the accented letters.");
    return new TextDecoder("windows-1252").decode(bytes);
  }
}

function simplified(name: string): string {
  return name.toLowerCase().replace(/[^\p{L}\p{N}]/gu, "");
}

function findColumn(table: Table, field: string): TableColumn | undefined {
  const similar = table.columns.filter((column) => simplified(column.name) === simplified(field));
  return similar.find((column) => column.name === field.trim().toLowerCase()) ??
    (similar.length === 1 ? similar[0] : undefined);
}

/** Returns the column of each field, or undefined for a field that the server maintains. */
function matchColumns(table: Table, fields: string[], notes: string[]): (TableColumn | undefined)[] {
  const used = new Set<TableColumn>();
  return fields.map((field) => {
    if (systemColumns.includes(field)) return void notes.push(`The field ${field} is skipped.`);
    if (field === "_owner") {
      throw inputError("the field _owner shows that the file may have the rows of several owners; export one owner's rows");
    }
    const column = findColumn(table, field);
    if (!column) {
      throw inputError(`the field "${excerpt(field, 60)}" matches no column of ${table.id}; rename or remove it. ` +
        `The columns are ${table.columns.map(({ name }) => name).join(", ")}`);
    }
    if (used.has(column)) throw inputError(`two fields match the column ${column.name}; remove one`);
    used.add(column);
    return column;
  });
}

/** Stands for the field "", which the parser can't tell from an empty one. No file that gets here contains it. */
const quotedEmpty = "\0";

/** Parses CSV whose lines may end in different ways. Line breaks in quoted fields stay as they are. */
function parseCsv(text: string, delimiter: string, preview = 0): Papa.ParseResult<string[]> {
  const quotedOrLineEnd = new RegExp(`(?<=^|[${delimiter}\\r\\n])"[^"]*(?:""[^"]*)*"|\\r\\n?`, "g");
  const marksEmpty = !text.startsWith('"'); // a file that quotes its header also quotes missing values
  const uniform = text.replace(quotedOrLineEnd, (match) =>
    (match.startsWith("\r") ? "\n" : match === '""' && marksEmpty ? `"${quotedEmpty}"` : match));
  return Papa.parse<string[]>(uniform, { delimiter, preview, newline: "\n" });
}

function isBlank(fields: string[]): boolean {
  return fields.every((field) => field === quotedEmpty || field.trim() === "");
}

function readCsv(text: string, table: Table, notes: string[], unguard: boolean): Records {
  // The header is the line with the most column names, which also settles the separator.
  const header = [",", ";", "\t", "|"].flatMap((delimiter) =>
    parseCsv(text, delimiter, 20).data.map((row, index) => ({
      delimiter, index, matches: row.filter((field) => findColumn(table, field)).length, fields: row.length,
    }))).sort((a, b) => b.matches - a.matches || a.index - b.index || b.fields - a.fields)[0];
  if (!header?.matches) throw inputError(`the file has no header with column names of ${table.id}; add one`);
  const { data, errors: [error] } = parseCsv(text, header.delimiter);
  if (error) throw inputError(`row ${(error.row ?? 0) + 1} has a quote that is not closed or not doubled`);
  const above = data.slice(0, header.index).filter((row) => !isBlank(row)).length;
  if (above > 0) notes.push(`Skipping ${count(above, "line")} above the header.`);

  const names = data[header.index]!.map((name) => name.replace(quotedEmpty, ""));
  const body = data.map((fields, index) => ({ fields, where: `row ${index + 1}` }))
    .slice(header.index + 1).filter(({ fields }) => !isBlank(fields));
  const positions = names.map((_, i) => i).filter((i) => names[i]!.trim() || body.some(({ fields }) => !isBlank([fields[i] ?? ""])));
  const matched = matchColumns(table, positions.map((i) => names[i]!), notes);
  if (header.delimiter === ";") {
    matched.forEach((column, i) => column && checkDecimalPoint(column, body.map(({ fields }) => fields[positions[i]!] ?? "")));
  }
  let guarded = 0;
  const original = (column: TableColumn, field: string): string => {
    const plain = withoutFormulaGuards(field);
    if (plain === field) return field;
    if (typeClass(column) === "enum") return enumLabels(column).includes(field) ? field : plain;
    if (typeClass(column) !== "text" && field.startsWith("'")) return plain; // only text can start with an apostrophe
    guarded++;
    return unguard ? plain : field;
  };
  const rows = body.map(({ fields, where }) => {
    if (fields.length <= positions.at(-1)! || !isBlank(fields.slice(names.length))) {
      throw inputError(`${where} has ${count(fields.length, "field")}, but the header has ${names.length}`);
    }
    return matched.flatMap((column, i) => (column ? [csvField(column, original(column, fields[positions[i]!]!), where)] : []));
  });
  return { columns: matched.filter((column) => column !== undefined), rows, notes, guarded };
}

/** Files with semicolons mostly come from regions where 1.234 means 1234. */
function checkDecimalPoint(column: TableColumn, values: string[]): void {
  const dotted = typeClass(column) === "number" ? values.filter((value) => value.includes(".")) : [];
  if (dotted.length > 0 && dotted.every((value) => /^\s*[-+]?[1-9]\d{0,2}\.\d{3}\s*$/.test(value))) {
    throw inputError(`column ${column.name}: the dot in "${dotted[0]}" may be a decimal point or separate thousands; ` +
      "use kalam import with --decimal");
  }
}

function csvField(column: TableColumn, text: string, where: string): Field {
  const isText = typeClass(column) === "text";
  if (text === quotedEmpty && (isText || typeClass(column) === "bytes")) return "";
  if (isText ? text !== "" : !isBlank([text])) return checked(column, text, where);
  return column.nullable ? null : isText && column.defaultValue === null ? "" : undefined;
}

function readJson(text: string, table: Table, notes: string[]): Records {
  let objects: { json: string; where: string }[];
  if (text.trimStart().startsWith("[")) {
    checkJson(text, "the file");
    objects = children(text).map((json, i) => ({ json, where: `element ${i + 1}` }));
  } else {
    objects = text.split(/\r\n|\r|\n/).map((json, i) => ({ json: json.trim(), where: `line ${i + 1}` }))
      .filter(({ json }) => json);
  }
  const positions = new Map<string, number>();
  const records = objects.map(({ json, where }) => {
    checkJson(json, `${where} (expected one object per line, or one array of objects)`);
    if (!json.startsWith("{")) throw inputError(`${where} is not a JSON object`);
    const parts = children(json);
    const values: (string | undefined)[] = [];
    for (let i = 0; i < parts.length; i += 2) {
      const name = JSON.parse(parts[i]!) as string;
      if (!positions.has(name)) positions.set(name, positions.size);
      if (values[positions.get(name)!]) throw inputError(`${where} has the property "${excerpt(name, 60)}" twice`);
      values[positions.get(name)!] = parts[i + 1];
    }
    return { values, where };
  });
  const matched = matchColumns(table, [...positions.keys()], notes);
  matched.forEach((column, i) => {
    if (column?.nullable && typeClass(column) === "json" && records.some(({ values }) => values[i] === "null")) {
      notes.push(`In the column ${column.name}, null is imported as NULL. To keep JSON's null, import a CSV file.`);
    }
  });
  const rows = records.map(({ values, where }) =>
    matched.flatMap((column, i) => (column ? [jsonField(column, values[i], where)] : [])));
  return { columns: matched.filter((column) => column !== undefined), rows, notes };
}

function jsonField(column: TableColumn, json: string | undefined, where: string): Field {
  if (json === undefined) return undefined;
  if (typeClass(column) === "json") return json === "null" && column.nullable ? null : json;
  if (json === "null") return null;
  return checked(column, json.startsWith('"') ? (JSON.parse(json) as string) : json, where);
}

/** Checks a value here, where the error can name its row. The server has the last word. */
function checked(column: TableColumn, raw: string, where: string): string {
  const text = raw.trim();
  const expect = (ok: boolean, form: string): string => {
    if (ok) return text;
    throw inputError(`${where}, column ${column.name}: "${excerpt(raw, 60)}" is not ${form}; ${seeImporter}`);
  };
  switch (typeClass(column)) {
    case "integer":
      return expect(/^[-+]?\d+$/.test(text), "a whole number such as 1234");
    case "number":
      return plainNumber(column, expect(numberPattern.test(text), "a number such as 1234.5"));
    case "date":
      return expect(/^\d{4}-\d\d-\d\d([T ]\d|$)/.test(text), "a date such as 2026-04-13");
    case "boolean":
      expect(/^(true|false|yes|no|1|0)$/i.test(text), "true or false");
      return String(/^[ty1]/i.test(text));
    case "enum":
      return enumLabels(column).includes(raw) ? raw : expect(enumLabels(column).includes(text), `a label of ${column.type}`);
    case "json":
      checkJson(text, `${where}, column ${column.name}:`);
      return text;
    case "text":
      return raw;
    default:
      return text;
  }
}
