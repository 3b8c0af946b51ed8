// Compares the rows on the device with the types that the page was built with.
import type { Row } from "../values.js";
import type { Column } from "../wire.js";
import { parseColumn, type ColumnSchema } from "./schema.js";
import { clause, dottedName, find, is, split, tokenize, type Token } from "./sql/tokens.js";

/** The constant `schema` that `kalam schema ts` generates. Its keys are names such as "chat.messages". */
export interface AppSchema {
  /** The columns of each table and view, with types such as "BIGINT NOT NULL". */
  tables: Record<string, Record<string, string>>;
  /** The parameters of each procedure. */
  procedures: Record<string, string>;
  /** A hash of the row type of each procedure that returns rows. */
  results?: Record<string, string>;
}

interface ExpectedColumn extends Pick<ColumnSchema, "name" | "data_type" | "nullable" | "labels"> {
  /** Whether a `*` selects it. A result always has the columns that its SQL names. */
  implicit: boolean;
}

/** Undefined if the page's types don't describe them. */
type ExpectedColumns = ExpectedColumn[] | undefined;

/** Finds a table, a view or a common table expression by the parts of its name. */
type Resolver = (parts: string[]) => ExpectedColumns;

/** What a page's types say about the rows of one query. Computed columns are not checked. */
export class RowType {
  private readonly expected: ExpectedColumns;

  constructor({ tables }: AppSchema, sql: string, defaultNamespace: string | undefined) {
    this.expected = selectedColumns(tokenize(sql), (parts) => {
      const namespace = (parts.length > 1 ? parts[0] : defaultNamespace)?.toLowerCase();
      const name = parts.at(-1)!.toLowerCase();
      const columns = tables[`${namespace}.${name}`];
      // The constant leaves out the tables that users can't list, but the page may have types for them.
      if (!columns) return name !== "user_files" && Object.keys(tables).some((table) => table.startsWith(`${namespace}.`)) ? undefined : [];
      return Object.entries(columns).map(([column, type]) => ({ ...parseColumn(tokenize(`c ${type}`), 0, [], undefined), name: column, implicit: true }));
    });
  }

  /** Reports whether a result has all columns of the type, with the same data types. */
  fitsColumns(columns: Column[]): boolean {
    return this.expected?.every(({ name, data_type, implicit }) => {
      const column = columns.find((each) => each.name === name);
      return column ? data_type === "" || column.data_type === data_type : !implicit;
    }) ?? false;
  }

  /** Reports whether a row is free of the NULLs and labels that the type excludes. */
  fitsRow(row: Row): boolean {
    return this.expected?.every(({ name, data_type, nullable, labels }) => {
      const value = row[name];
      return value === null ? nullable || data_type === "Json" : value === undefined || (labels?.includes(value as string) ?? true);
    }) ?? false;
  }
}

const setOperators = ["union", "intersect", "except"];

/** Returns the columns of a SELECT that come straight from tables and views. */
function selectedColumns(tokens: Token[], outer: Resolver): ExpectedColumns {
  const start = find(tokens, "select");
  if (start === tokens.length) return tokens[0]?.kind === "group" ? selectedColumns(tokens[0].inner, outer) : [];
  const named = new Map<string, ExpectedColumns>();
  const resolve: Resolver = (parts) => (named.has(parts.join(".")) ? named.get(parts.join(".")) : outer(parts));
  for (let i = 2; i < start; i++) if (is(tokens[i - 1], "as")) named.set(tokens[i - 2]!.text, selectedColumns(tokens[i]!.inner, resolve));

  const select = tokens.slice(start, find(tokens, ...setOperators) > start ? find(tokens, ...setOperators) : undefined);
  const sources = sourcesOf(clause(select, "from", "where", "group", "having", "order", "limit") ?? [], resolve);
  const list = clause(select, "select", "from")!;
  const columns: ExpectedColumn[] = [];
  for (const item of split(list.slice(Number(is(list[0], "distinct", "all"))), ",")) {
    const isStar = is(item.at(-1), "*");
    const parts = dottedName(isStar ? item.slice(0, -2) : item);
    const qualifier = parts.at(isStar ? -1 : -2)?.toLowerCase();
    const candidates = sources.filter(({ names }) => qualifier === undefined || names.includes(qualifier));
    if (isStar && candidates.some((source) => !source.columns)) return undefined;
    const available = candidates.flatMap((source) => source.columns ?? []);
    const rest = item.slice(2 * parts.length - 1);
    const column = available.find(({ name }) => name.toLowerCase() === parts.at(-1)?.toLowerCase());
    if (isStar) columns.push(...available);
    else if (column && rest.length === (is(rest[0], "as") ? 2 : 0)) columns.push({ ...column, name: item.at(-1)!.text, implicit: false });
  }
  // The other side of a UNION can change a column's type.
  return start + select.length < tokens.length ? columns.map((column) => ({ ...column, data_type: "", nullable: true, labels: undefined })) : columns;
}

/** Returns the tables of a FROM clause, each with its name and the word that may be its alias. */
function sourcesOf(from: Token[], resolve: Resolver): { names: (string | undefined)[]; columns: ExpectedColumns }[] {
  return from.flatMap((token, i) => {
    if (i > 0 && !is(from[i - 1], "join", ",")) return [];
    const parts = dottedName(from.slice(i));
    const [next, afterNext] = from.slice(i + Math.max(1, 2 * parts.length - 1));
    const columns = parts.length > 0 ? resolve(parts) : selectedColumns(token.inner, resolve);
    const isOuter = find(from, "left") < i || find(from, "right") < from.length;
    return {
      names: [parts.at(-1)?.toLowerCase(), (is(next, "as") ? afterNext : next)?.text.toLowerCase()],
      columns: columns?.map((column) => ({ ...column, nullable: column.nullable || isOuter })),
    };
  });
}
