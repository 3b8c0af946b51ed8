import type { JSX } from "preact";
import { formatNumber, formatTime } from "../lib/format";
import { select, useLoad } from "../lib/load";
import { Card } from "../ui/layout";
import { List, listLimit } from "../ui/list";

interface Usage {
  date: string;
  model: string;
  calls: string;
  input: string;
  output: string;
  /** The model's current cap, for today's row only. */
  cap?: string | null;
}

const days = 7;

async function loadUsage(signal: AbortSignal): Promise<Usage[]> {
  const daysAgo = (n: number): string => formatTime(Date.now() - n * 86_400_000).slice(0, 10);
  const [rows, models] = await Promise.all([
    select<Usage>("SELECT CAST(day AS CHAR) AS date, model, SUM(calls) AS calls, SUM(input_tokens) AS input, " +
      `SUM(output_tokens) AS output FROM system.model_usage WHERE day >= '${daysAgo(days - 1)}' ` +
      `GROUP BY day, model ORDER BY day DESC, model LIMIT ${listLimit}`, [], { signal }),
    select<{ model: string; daily_tokens?: string | null }>("SHOW MODELS", [], { signal }),
  ]);
  const today = daysAgo(0);
  const unused = models.filter(({ model }) => !rows.some((row) => row.date === today && row.model === model))
    .map(({ model }) => ({ date: today, model, calls: "0", input: "0", output: "0" }));
  return [...unused, ...rows].map((row) =>
    (row.date === today ? { ...row, cap: models.find(({ model }) => model === row.model)?.daily_tokens ?? null } : row));
}

function capUsed({ input, output, cap }: Usage): JSX.Element | undefined {
  if (cap === undefined) return undefined;
  if (cap === null) return <span class="badge">no cap</span>;
  const percent = Math.floor(100 * (Number(input) + Number(output)) / Number(cap));
  return <span class={`badge ${percent >= 100 ? "bad" : percent >= 80 ? "warning" : "good"}`}>{percent}% of {formatNumber(cap)}</span>;
}

export function ModelTokens(): JSX.Element {
  return (
    <Card title="Model tokens" actions={<span class="hint">in the last {days} days (UTC)</span>}>
      <List label="Model tokens" loaded={useLoad(loadUsage, [], 15_000)} empty="No model was called" columns={[
        ["Day", (row) => row.date],
        ["Model", (row) => row.model, "wide"],
        ["Calls", (row) => formatNumber(row.calls), "number"],
        ["Input tokens", (row) => formatNumber(row.input), "number"],
        ["Output tokens", (row) => formatNumber(row.output), "number"],
        ["Daily cap", capUsed, "number"],
      ]} />
    </Card>
  );
}
