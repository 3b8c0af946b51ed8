import { KalamError } from "../errors.js";
import { literal } from "../names.js";
import type { Result } from "../requests.js";
import type { Row } from "../values.js";
import type { Column } from "../wire.js";
import { dottedName, find, is, tokenize } from "./sql/tokens.js";
import { compareValues, isTemporary } from "./sql/types.js";

/** A key as an SQL literal, or null for the start or the end of all keys. */
export type Bound = string | null;

/** Restricts a query to ranges of its key, and finds where pages begin. */
export class RangeQuery {
  /** The key's name in the result. */
  readonly column: string;
  /** The SQL before and after the place for a condition. */
  private readonly head: string;
  private readonly tail: string;
  private type = "";

  constructor(sql: string, private readonly key: string, private readonly run: (sql: string) => Promise<Result>) {
    const tokens = tokenize(sql);
    if (is(tokens[0], "call")) {
      throw new KalamError("INVALID_PARAMETER", "a list can't load a CALL in pages; use a live query, and give the procedure a parameter for the page");
    }
    if (tokens.length === 0 || find(tokens, "order", "limit", "union", ";") < tokens.length) {
      throw new KalamError("INVALID_PARAMETER",
        'a list needs one SELECT without ORDER BY, LIMIT or UNION; use the options "key" and "pageSize" instead');
    }
    const name = tokenize(key);
    const parts = dottedName(name);
    if (name.length !== 2 * parts.length - 1) throw new KalamError("INVALID_PARAMETER", `option "key" must name a column, got "${key}"`);
    this.column = parts.at(-1)!;
    const where = tokens[find(tokens, "where")];
    const end = tokens[find(tokens, "group", "having", "window") - 1]!.end;
    this.head = where ? `${sql.slice(0, where.end)} (${sql.slice(where.end, end)}) AND` : `${sql.slice(0, end)} WHERE`;
    this.tail = sql.slice(end, tokens.at(-1)!.end);
  }

  between(from: Bound, to: Bound): string {
    const conditions = [from !== null && `${this.key} >= ${from}`, to !== null && `${this.key} < ${to}`].filter(Boolean);
    return `${this.head} ${conditions.join(" AND ") || "TRUE"}${this.tail}`;
  }

  /** Returns where the last `count` rows before `to` begin, or null if there are no others from `from` on. */
  async before(to: Bound, count: number, from: Bound = null): Promise<Bound> {
    const [first, earlier] = await this.find(`${this.between(from, to)} ORDER BY ${this.key} DESC LIMIT 2 OFFSET ${count - 1}`);
    return earlier ? this.bound(first![this.column]) : null;
  }

  /** Returns where the first `count` rows from `from` on end, or null if there are no more. */
  async after(from: Bound, count: number): Promise<Bound> {
    const [next] = await this.find(`${this.between(from, null)} ORDER BY ${this.key} LIMIT 1 OFFSET ${count}`);
    return next ? this.bound(next[this.column]) : null;
  }

  async boundAt(key: unknown): Promise<Bound> {
    await this.find(`${this.between(null, null)} LIMIT 0`); // the literal depends on the key's type
    return this.bound(key);
  }

  /** Returns the bounds that divide rows into a last part of `last` rows and parts of `size` before it. */
  cuts(rows: Row[], last: number, size: number): Bound[] {
    const real = rows.filter((row) => !isTemporary(row[this.column]) && !row["_pending"]);
    const bounds: Bound[] = [];
    for (let at = real.length - last; at >= last; at -= size) bounds.unshift(this.bound(real[at]![this.column]));
    return bounds;
  }

  /** Sorts a live query's rows in place. */
  sorted(rows: Row[], columns: Column[]): Row[] {
    this.readType(columns);
    return rows.sort((a, b) => compareValues(a[this.column] ?? null, b[this.column] ?? null, { data_type: this.type ?? "" }) ?? 0);
  }

  private async find(sql: string): Promise<Row[]> {
    const { rows, columns } = await this.run(sql);
    this.readType(columns);
    return rows;
  }

  private readType(columns: Column[]): void {
    const type = columns.find(({ name }) => name === this.column)?.data_type;
    if (type === undefined) {
      throw new KalamError("INVALID_PARAMETER", `the query does not select the list's key "${this.column}"; add it, or set the option "key"`);
    }
    this.type = type;
  }

  private bound(key: unknown): string {
    const text = String(key);
    return /Int$|^Decimal$/.test(this.type) && /^-?\d+(\.\d+)?$/.test(text) ? text : literal(text);
  }
}
