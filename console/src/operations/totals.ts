// Adds up the rows that each node has in system.statement_stats and system.user_stats.

const counters = ["calls", "errors", "total_ms", "rows_read", "rows_out"] as const;
type Counter = typeof counters[number];

/** One node's counters for the statement or user `id`. They start again at zero when `first_seen` changes. */
export type NodeRow = { node: number; id: string; first_seen: string } & Partial<Record<Counter, string | number>>;

export type Total<T> = { row: T } & Record<Counter, number>;

/** Returns the totals of all nodes, less those of an `earlier` reading. */
export function sumOverNodes<T extends NodeRow>(rows: T[], earlier: T[]): Total<T>[] {
  const key = (row: T): string => `${row.node} ${row.first_seen} ${row.id}`;
  const before = new Map(earlier.map((row) => [key(row), row]));
  const totals = new Map<string, Total<T>>();
  for (const row of rows) {
    const total = totals.get(row.id) ?? { row, calls: 0, errors: 0, total_ms: 0, rows_read: 0, rows_out: 0 };
    const old = before.get(key(row));
    for (const name of counters) total[name] += Number(row[name] ?? 0) - Number(old?.[name] ?? 0);
    totals.set(row.id, total);
  }
  return [...totals.values()].filter((total) => total.calls > 0 || total.total_ms > 0);
}
