// Shows the plan that the server recorded for a statement. Nothing is run or explained again.
import type { JSX } from "preact";
import { formatDuration } from "../lib/format";
import { useRows } from "../lib/load";
import { openInEditor } from "../sql/draft";
import { Plan } from "../sql/plan";
import { Button, Code, Time } from "../ui/controls";
import { Dialog } from "../ui/dialog";
import { Await, Empty, Facts } from "../ui/layout";

/** SQL for a short id of a row in system.statement_stats, which is the same on all nodes. */
export const statementId = "LEFT(SHA2(CONCAT_WS(' ', source, namespace, statement), 256), 24)";

interface NodeStatement {
  node: number;
  statement: string;
  namespace: string;
  calls: string;
  total_ms: number;
  max_ms: number;
  plan: string | null;
  plan_at: string | null;
}

export function StatementDialog({ id }: { id: string }): JSX.Element {
  const loaded = useRows<NodeStatement>(`SELECT * FROM system.statement_stats WHERE ${statementId} = $1 ORDER BY plan_at DESC`, [id]);
  const indexes = loaded.data?.[0]?.plan?.match(/(?<=^An index may help: )CREATE INDEX .*\)$/gm);
  const footer = indexes && <Button kind="primary" onClick={() => openInEditor(indexes.join(";\n"))}>Open the index in the editor</Button>;
  return (
    <Dialog title="Statement and plan" wide footer={footer}>
      <Await loaded={loaded}>{(rows) => <Details rows={rows} />}</Await>
    </Dialog>
  );
}

function Details({ rows }: { rows: NodeStatement[] }): JSX.Element {
  const [latest] = rows;
  if (!latest) return <Empty title="The server no longer has totals for this statement" />;
  const sum = (name: "calls" | "total_ms"): number => rows.reduce((total, row) => total + Number(row[name]), 0);
  return (
    <div class="statement-plan">
      <Code label="Statement" text={latest.statement} />
      <Facts facts={[
        ["Average", formatDuration(sum("total_ms") / Math.max(1, sum("calls")))],
        ["Slowest", formatDuration(Math.max(...rows.map((row) => row.max_ms)))],
        ["Namespace", latest.namespace || null],
        ["Ran on nodes", rows.map(({ node }) => node).sort((a, b) => a - b).join(", ")],
        ["Plan recorded", latest.plan ? <Time value={latest.plan_at} /> : null],
      ]} />
      {latest.plan ? <Plan lines={latest.plan.split("\n")} /> : (
        <p class="hint">
          There is no plan. Only queries, and writes that search for rows, have one. The steps of a CALL are listed separately.
        </p>
      )}
    </div>
  );
}
