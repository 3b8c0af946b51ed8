import type { Client } from "@kalamdb/client";
import type { JSX } from "preact";
import { formatBytes, formatDuration, rounded, sentence } from "../lib/format";
import { reloadAll, useLoad } from "../lib/load";
import { session } from "../lib/session";
import { openInEditor } from "../sql/draft";
import { Badge, Button, Code } from "../ui/controls";
import { Icon } from "../ui/icon";
import { Await, Card } from "../ui/layout";
import { Chart } from "./chart";
import { latency, parseMetrics, perSecond, type Reading } from "./metrics";

const keptMs = 5 * 60_000;

/** The readings outlive the page, so the charts continue when you come back to it. */
const readingsOf = new WeakMap<Client, Reading[]>();

async function read(signal: AbortSignal): Promise<Reading[]> {
  const { db } = session();
  const reading = parseMetrics(await db.metrics(signal), Date.now());
  const readings = [...(readingsOf.get(db) ?? []).filter(({ at }) => at > reading.at - keptMs && at < reading.at - 200), reading];
  readingsOf.set(db, readings);
  return readings;
}

export function Overview(): JSX.Element {
  return (
    <>
      <Await loaded={useLoad(read, [], 2000)}>{(readings) => <Charts readings={readings} />}</Await>
      <Findings />
    </>
  );
}

function Charts({ readings }: { readings: Reading[] }): JSX.Element {
  const times = readings.map(({ at }) => at);
  const gauge = (name: string): (number | undefined)[] => readings.map(({ totals }) => totals.get(name));
  const rate = (name: string): (number | undefined)[] => readings.map((now, i) => perSecond(readings[i - 1], now, name));
  const quantile = (q: number): (number | undefined)[] => readings.map((now, i) => latency(readings[i - 1], now, q));
  const [free, size, uptime] = ["disk_free_bytes", "disk_size_bytes", "uptime_seconds"].map((name) => gauge(name).at(-1));
  return (
    <div class="charts">
      <Chart title="Requests" note="statements per second on this node" times={times} format={rounded}
        series={[{ name: "all", values: rate("statements_total") }, { name: "failed", values: rate("statements_failed_total") }]} />
      <Chart title="Latency" note="of statements" times={times} format={formatDuration}
        series={[{ name: "median", values: quantile(0.5) }, { name: "99th percentile", values: quantile(0.99) }]} />
      <Chart title="Connections" note={`up for ${formatDuration(1000 * (uptime ?? 0))}`} times={times} format={rounded} series={[
        { name: "all", values: gauge("connections") }, { name: "WebSockets", values: gauge("websockets") },
        { name: "live queries", values: gauge("live_queries") },
      ]} />
      <Chart title="Disk" note={size ? `${formatBytes(free ?? 0)} of ${formatBytes(size)} free` : undefined} times={times} binary
        format={formatBytes} series={[{ name: "size of the store", values: gauge("size_bytes") }]} />
    </div>
  );
}

function Findings(): JSX.Element {
  const { db, user } = session();
  const report = useLoad((signal) => db.doctor(signal), [], 30_000);
  return (
    <Card title="Findings of kalam doctor" actions={<Button kind="small" onClick={reloadAll}>Check again</Button>}>
      <Await loaded={report}>{({ findings, fine }) => (
        <ul class="findings">
          {findings.map(({ urgency, about, problem, advice, sql }, i) => (
            <li key={i}>
              <span><Badge text={urgency} /></span>
              <div>
                <p><b>{sentence(about)}.</b> {problem}</p>
                <p class="hint">{advice}</p>
                {sql && <Code label={`SQL for ${about}`} text={sql} />}
              </div>
              {sql && user.role === "dba" && <Button kind="small" onClick={() => openInEditor(sql)}>Open in the editor</Button>}
            </li>
          ))}
          {fine.length > 0 && <li><span class="allowed"><Icon name="check" /></span><div><b>Fine:</b> {fine.join(", ")}</div></li>}
        </ul>
      )}</Await>
    </Card>
  );
}
