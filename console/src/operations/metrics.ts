// Turns two readings of /metrics into the values of one point in the charts.

export interface Reading {
  at: number;
  /** The sum of the series of each of our metrics, without the prefix kalamdb_. */
  totals: Map<string, number>;
  /** The number of statements that took at most each bound, in seconds. */
  durations: Map<number, number>;
}

/** The kinds of statements that wait on purpose or are not requests, and would hide the latency of the others. */
const ignoredKinds = /kind="(CONSUME|WAIT FOR JOB|LIVE QUERY|PROCEDURE STEP)"/;

export function parseMetrics(text: string, at: number): Reading {
  const reading: Reading = { at, totals: new Map(), durations: new Map() };
  for (const [, name = "", labels = "", value] of text.matchAll(/^kalamdb_(\w+)(\{.*\})? (\S+)$/gm)) {
    reading.totals.set(name, (reading.totals.get(name) ?? 0) + Number(value));
    if (name !== "statement_duration_seconds_bucket" || ignoredKinds.test(labels)) continue;
    const bound = Number(/\ble="([^"]+)"/.exec(labels)?.[1]?.replace("+Inf", "Infinity"));
    reading.durations.set(bound, (reading.durations.get(bound) ?? 0) + Number(value));
  }
  return reading;
}

/** Counters start again at zero when the server restarts, so there is no difference across that. */
function comparable(before: Reading | undefined, now: Reading): before is Reading {
  return before !== undefined &&
    ["uptime_seconds", "statements_total"].every((name) => (now.totals.get(name) ?? 0) >= (before.totals.get(name) ?? 0));
}

export function perSecond(before: Reading | undefined, now: Reading, name: string): number | undefined {
  if (!comparable(before, now)) return undefined;
  return Math.max(0, (now.totals.get(name) ?? 0) - (before.totals.get(name) ?? 0)) / ((now.at - before.at) / 1000);
}

/** Estimates a quantile of the statements between two readings in milliseconds, as Prometheus does. */
export function latency(before: Reading | undefined, now: Reading, quantile: number): number | undefined {
  if (!comparable(before, now)) return undefined;
  const buckets = [...now.durations].sort(([a], [b]) => a - b)
    .map(([bound, n]) => ({ bound, n: n - (before.durations.get(bound) ?? 0) }));
  const rank = quantile * (buckets.at(-1)?.n ?? 0);
  if (rank <= 0) return undefined;
  const index = buckets.findIndex(({ n }) => n >= rank);
  const upper = buckets[index]!;
  const lower = buckets[index - 1] ?? { bound: 0, n: 0 };
  if (upper.bound === Infinity) return 1000 * lower.bound;
  return 1000 * (lower.bound + (upper.bound - lower.bound) * (rank - lower.n) / (upper.n - lower.n));
}
