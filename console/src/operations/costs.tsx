// Answers "why is it slow?" with the most expensive statements and users of all nodes.
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { count, excerpt, formatDuration, formatNumber } from "../lib/format";
import { select, useLoad } from "../lib/load";
import { href } from "../lib/router";
import { literal } from "../lib/sqltext";
import { Badge, Button, Segments } from "../ui/controls";
import { openDialog } from "../ui/dialog";
import { Await, Card, Notice } from "../ui/layout";
import { List } from "../ui/list";
import { ModelTokens } from "./model-tokens";
import { ProfileDialog } from "./profile";
import { StatementDialog, statementId } from "./statement-plan";
import { sumOverNodes, type NodeRow, type Total } from "./totals";

interface StatementRow extends NodeRow {
  text: string;
  source: string;
  needs_index: boolean | null;
  monitoring: boolean;
}

interface Reading {
  at: number;
  statements: StatementRow[];
  users: NodeRow[];
  /** The nodes that did not answer. Any other has a row, at least the one for "(other)". */
  missing: number[];
}

const recentMs = 60_000;
const pageSize = 10;
const textLength = 200;
const orders = { "Time": "total_ms", "Rows read": "rows_read", "Calls": "calls" } as const;
type Order = keyof typeof orders;

async function read(signal: AbortSignal): Promise<Reading> {
  const common = "node, first_seen, calls, total_ms, rows_read";
  const [statements, users, nodes] = await Promise.all([
    select<StatementRow>(`SELECT ${statementId} AS id, ${common}, errors, rows_returned + rows_written AS rows_out, source, ` +
      `LEFT(statement, ${textLength + 1}) AS text, plan LIKE '%An index may help%' AS needs_index, ` +
      "source = 'request' AND statement LIKE '% FROM system.%' AS monitoring " +
      "FROM system.statement_stats ORDER BY plan_at DESC", [], { signal }),
    select<NodeRow>(`SELECT user_id AS id, ${common} FROM system.user_stats`, [], { signal }),
    select<{ node: number }>("SELECT node FROM system.nodes WHERE state <> 'gone' ORDER BY node", [], { signal }),
  ]);
  const answered = new Set(statements.map(({ node }) => node));
  return { at: Date.now(), statements, users, missing: nodes.map(({ node }) => node).filter((node) => !answered.has(node)) };
}

/** Returns a loader of the current reading, and of the one from about a minute ago or else the first. */
function readingPairs(): (signal: AbortSignal) => Promise<{ now: Reading; earlier: Reading }> {
  const readings: Reading[] = [];
  return async (signal) => {
    const now = await read(signal);
    readings.push(now);
    while (readings[1] && readings[1].at <= now.at - recentMs) readings.shift();
    return { now, earlier: readings[0]! };
  };
}

export function Costs(): JSX.Element {
  const [period, setPeriod] = useState("Since start");
  const [order, setOrder] = useState<Order>("Time");
  const loaded = useLoad(useMemo(readingPairs, []), [], 5000);
  return (
    <>
      <div class="cost-controls">
        <Segments label="Period" options={["Since start", "Recent"]} value={period} onChange={setPeriod} />
        <Segments label="Sort by" options={Object.keys(orders)} value={order} onChange={(value) => setOrder(value as Order)} />
        <div class="actions"><Button onClick={() => openDialog(<ProfileDialog />)}>Take a profile</Button></div>
      </div>
      <Await loaded={loaded}>
        {({ now, earlier }) => <Rankings now={now} earlier={period === "Recent" ? earlier : undefined} order={order} />}
      </Await>
      <ModelTokens />
    </>
  );
}

function Rankings({ now, earlier, order }: { now: Reading; earlier: Reading | undefined; order: Order }): JSX.Element {
  const missing = [...new Set([...now.missing, ...earlier?.missing ?? []])];
  const rank = <T extends NodeRow>(rows: T[], before: T[] = []): Total<T>[] =>
    sumOverNodes(rows.filter(({ node }) => !missing.includes(node)), before).sort((a, b) => b[orders[order]] - a[orders[order]]);
  const period = !earlier ? "since each node started" : earlier === now ? "measuring…"
    : `in the last ${count(Math.round((now.at - earlier.at) / 1000), "second")}`;
  const note = <span class="hint">by {order.toLowerCase()}, {period}</span>;
  return (
    <>
      {missing.length > 0 && (
        <Notice tone="warning">
          <p>
            These totals leave out node{missing.length > 1 && "s"} {missing.join(", ")}. A node is left out if it did not answer or
            runs an older release; see the tab Nodes and shards.
          </p>
        </Notice>
      )}
      <Card title="Most expensive statements" actions={note}>
        <StatementList key={order} totals={rank(now.statements, earlier?.statements)} />
      </Card>
      <Card title="Most expensive users" actions={note}><UserList key={order} totals={rank(now.users, earlier?.users)} /></Card>
    </>
  );
}

function totalTime(totals: Total<unknown>[]): number {
  return totals.reduce((sum, total) => sum + total.total_ms, 0);
}

function TimeShare({ ms, allMs }: { ms: number; allMs: number }): JSX.Element {
  const share = `${Math.min(100, Math.round(allMs && 100 * ms / allMs))}%`;
  return (
    <span class="time-share">
      <b>{ms < 60_000 ? formatDuration(ms) : `${formatNumber(Math.round(ms / 1000))} s`}</b> <span class="hint">{share}</span>
      <span class="meter"><span style={{ width: share }} /></span>
    </span>
  );
}

/** Returns a hint for a statement that reads at least 100 rows for each call and for each row of its result. */
function readHint({ row, calls, rows_read, rows_out }: Total<StatementRow>): string | undefined {
  const ratio = rows_read / Math.max(1, calls, rows_out);
  if (ratio < 100 || row.monitoring) return undefined;
  const advice = row.needs_index ? " An index may help." : row.source === "live" ? " Writes can make it run again." : "";
  return `Reads ${count(Math.round(ratio), "row")} for each ${rows_out > calls ? "row of its result" : "call"}.${advice}`;
}

function StatementList({ totals }: { totals: Total<StatementRow>[] }): JSX.Element {
  const allMs = totalTime(totals.filter(({ row }) => row.source !== "procedure")); // a CALL includes its steps
  return (
    <List label="Most expensive statements" loaded={{ data: totals }} pageSize={pageSize} empty="No statements in this period" columns={[
      ["Statement", (total) => {
        const hint = readHint(total);
        return <><code>{excerpt(total.row.text, textLength)}</code>{hint && <p class="cost-hint">{hint}</p>}</>;
      }, "wide"],
      ["Source", ({ row }) => <Badge text={row.source} />],
      ["Time", (total) => <TimeShare ms={total.total_ms} allMs={allMs} />, "number"],
      ["Calls", ({ calls, errors }) => <>{formatNumber(calls)}{errors > 0 && <p class="cost-hint">{formatNumber(errors)} failed</p>}</>,
        "number"],
      ["Rows read", (total) => formatNumber(total.rows_read), "number"],
      ["Returned or written", (total) => formatNumber(total.rows_out), "number"],
      ["Actions", ({ row }) => <Button kind="small" onClick={() => openDialog(<StatementDialog id={row.id} />)}>Plan</Button>, "actions"],
    ]} />
  );
}

function UserList({ totals }: { totals: Total<NodeRow>[] }): JSX.Element {
  const top = totals.slice(0, 50);
  const ids = top.map(({ row }) => literal(row.id)).sort().join(", ");
  const accounts = useLoad(async (signal) => (!ids ? [] : select<{ id: string; name: string }>(
    `SELECT id, COALESCE(email, IF(guest, 'guest', role)) AS name FROM system.users WHERE id IN (${ids})`, [], { signal })), [ids]);
  const allMs = totalTime(totals);
  return (
    <List label="Most expensive users" loaded={{ data: top, error: accounts.error }} pageSize={pageSize} empty="No users in this period"
      columns={[
        // No account's id starts with a space, as " (visitor)" does.
        ["User", ({ row: { id } }) => (id.startsWith(" ") ? id : <a href={href(["owners", "users", id])}>{id}</a>)],
        ["Account", ({ row }) => accounts.data?.find(({ id }) => id === row.id)?.name, "wide"],
        ["Time", (total) => <TimeShare ms={total.total_ms} allMs={allMs} />, "number"],
        ["Calls", (total) => formatNumber(total.calls), "number"],
        ["Rows read", (total) => formatNumber(total.rows_read), "number"],
      ]} />
  );
}
