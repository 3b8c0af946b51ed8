// The grid can scroll through any number of rows, but a live query holds at most live.window_rows.
//
// So the rows are divided into blocks, and one query covers the block in view and the next one.
// A block starts after a remembered row, not at an offset: each query is then a short read, and no
// row is skipped when rows above are inserted or deleted. Only the scrollbar becomes approximate.
import type { KalamError, Row } from "@kalamdb/client";
import { useEffect, useMemo } from "preact/hooks";
import { poll, select, useSource, type Loaded } from "../lib/load";
import { ownerOptions } from "../lib/owner";
import { session } from "../lib/session";
import { useRerender } from "../lib/store";
import { spansOwners, tableSql, type Scope } from "../lib/table";
import { conditions, where, windowQuery, type View, type ViewRow } from "./query";

const blockSize = 200;
const windowSize = 2 * blockSize;
/** The rows above the first visible one that stay loaded. */
const margin = 50;
const paintEveryMs = 100;
export const pollEveryMs = 3000;

export interface ShownRow extends ViewRow {
  changedAt: number[];
}

/** Reports whether the server can send a scope's changes. Otherwise the grid polls. */
export function isLive(scope: Scope): boolean {
  return scope.table.kind !== "SHARED" && !spansOwners(scope) && !scope.asOf;
}

/** Follows a query's result, and reports it at most every {@link paintEveryMs}. */
function follow(scope: Scope, sql: string, key: string[] | undefined, onResult: (result: Loaded<Row[]>) => void): () => void {
  const options = ownerOptions(scope.owner);
  if (!isLive(scope)) {
    return poll((signal) => select<Row>(sql, [], { ...options, signal }), scope.asOf ? undefined : pollEveryMs, onResult);
  }
  let latest: Row[] | undefined;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const flush = (): void => {
    timer = latest && setTimeout(flush, paintEveryMs);
    if (latest) onResult({ data: latest });
    latest = undefined;
  };
  const stop = session().db.live(sql, (rows) => {
    latest = rows;
    if (timer === undefined) flush();
  }, { ...options, key, onError: (error) => onResult({ error }) });
  return () => {
    clearTimeout(timer);
    stop();
  };
}

export class RowWindow {
  /** The number of rows that can be scrolled to so far, or undefined while loading. */
  count: number | undefined;
  error: KalamError | undefined;
  private rows: ShownRow[] = [];
  private loadedBlock = 0;
  private wantedBlock = 0;
  private firstVisible = 0;
  /** The position of the last row before each block. */
  private readonly starts: (ViewRow["position"] | undefined)[] = [undefined];
  private unfollow = (): void => undefined;

  constructor(private readonly view: View, private readonly onChange: () => void) {}

  rowAt(index: number): ShownRow | undefined {
    return this.rows[index - this.loadedBlock * blockSize];
  }

  scrollTo(firstVisible: number): void {
    this.firstVisible = firstVisible;
    const block = Math.min(Math.max(0, Math.floor((firstVisible - margin) / blockSize)), this.starts.length - 1);
    if (block !== this.wantedBlock) this.load(block);
  }

  load(block = this.wantedBlock): void {
    this.unfollow();
    this.wantedBlock = block;
    const { sql, key, parse } = windowQuery(this.view, this.starts[block], windowSize);
    let newestSeq: bigint | undefined;
    this.unfollow = follow(this.view, sql, key, ({ data, error }) => {
      this.error = error;
      // After a lasting error, such as a lost right, the old rows would pass for current ones.
      if (error && !error.retryable) this.count = undefined;
      if (data) {
        const rows = data.map(parse);
        this.show(block, this.markChanges(rows, newestSeq));
        newestSeq = rows.reduce((max, { seq }) => (seq > max ? seq : max), newestSeq ?? 0n);
      }
      this.onChange();
      if (data) this.scrollTo(this.firstVisible);
    });
  }

  stop(): void {
    this.unfollow();
  }

  /** A row that only moved into the window is no newer than `newestSeq`, and does not light up. */
  private markChanges(rows: ViewRow[], newestSeq: bigint | undefined): ShownRow[] {
    const previous = new Map(this.rows.map((row) => [row.id, row]));
    const now = Date.now();
    return rows.map((row) => {
      const old = previous.get(row.id);
      if (old?.seq === row.seq) return old;
      const changed = old ? row.cells.map((cell, i) => cell !== old.cells[i]) : [];
      const whole = !changed.includes(true) && (old !== undefined || (newestSeq !== undefined && row.seq > newestSeq));
      return { ...row, changedAt: row.cells.map((_, i) => (whole || changed[i] ? now : old?.changedAt[i] ?? 0)) };
    });
  }

  private show(block: number, rows: ShownRow[]): void {
    this.rows = rows;
    this.loadedBlock = block;
    const end = block * blockSize + rows.length;
    if (rows.length === windowSize) {
      this.starts[block + 1] = rows[blockSize - 1]!.position;
      this.count = Math.max(this.count ?? 0, end);
    } else {
      this.starts.length = block + 1;
      this.count = end;
    }
  }
}

export function useRowWindow(view: View): RowWindow {
  const rerender = useRerender();
  const rows = useMemo(() => new RowWindow(view, rerender), [view]);
  useEffect(() => {
    rows.load();
    return () => rows.stop();
  }, [rows]);
  return rows;
}

export function countSql(scope: Scope, all: string[]): string {
  return `SELECT COUNT(*) AS \`#count\` FROM ${tableSql(scope)}${where(all)}`;
}

/** Follows the number of rows in a view. It starts once `enabled`, so that the first rows come first. */
export function useRowCount(view: View, enabled: boolean): Loaded<number> {
  const sql = countSql(view, conditions(view));
  return useSource<number>((onResult) => {
    if (!enabled) return () => undefined;
    return follow(view, sql, undefined, ({ data, error }) => onResult({ data: data && Number(data[0]?.["#count"] ?? 0), error }));
  }, [sql, view.owner, view.table.version, enabled]);
}
