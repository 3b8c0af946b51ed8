import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useOutage } from "../lib/cluster";
import { saveFile } from "../lib/download";
import { asError } from "../lib/errors";
import { count, formatDuration, formatNumber, sentence } from "../lib/format";
import { runTask } from "../lib/worker";
import { Button, Segments } from "../ui/controls";
import { Dialog, openDialog } from "../ui/dialog";
import { blobToText, Editor, exactLines, readOnly } from "../ui/editor";
import { Grid } from "../ui/grid";
import { Empty, Notice } from "../ui/layout";
import { toast } from "../ui/toast";
import type { ResultPreview } from "../worker/results";
import { Plan } from "./plan";

function report(error: unknown): void {
  toast(asError(error).message, "error");
}

/** The results of one run. `ms` is undefined for a live query. */
export function Results({ results, ms, live }: { results: ResultPreview[]; ms?: number; live: boolean }): JSX.Element {
  const [index, setIndex] = useState(results.length - 1);
  const outage = useOutage();
  const result = results[index];
  if (!result) return <Empty icon="sql" title="The text has no statement" />;
  const { columns, rows, total, message, warnings, changedAt } = result;
  const open = async (row: number, column: number): Promise<void> => {
    const doc = await blobToText(await runTask("resultCell", { result: index, row, column }));
    const { name } = columns[column]!;
    openDialog(
      <Dialog title={name} wide>
        <div class="cell-editor"><Editor label={name} doc={doc} extensions={[exactLines, readOnly]} /></div>
      </Dialog>);
  };
  const download = async (): Promise<void> => saveFile("result.csv", await runTask("resultFile", index));
  const isPlan = columns[0]?.name === "plan" && columns[2]?.name === "access";
  return (
    <>
      {results.length > 1 && (
        <div class="toolbar">
          <span class="hint">Statement</span>
          <Segments label="Statement" options={results.map((_, i) => String(i + 1))} value={String(index + 1)}
            onChange={(n) => setIndex(Number(n) - 1)} />
        </div>
      )}
      {warnings.map((warning) => <Notice key={warning} tone="warning"><p>{sentence(warning)}</p></Notice>)}
      {columns.length === 0 ? <Empty icon="check" title={sentence(message) || "Done"} />
        : isPlan ? <Plan lines={rows.map(([line]) => line ?? "")} />
        : total === 0 ? <Empty icon="table" title={live ? "No rows yet" : "No rows"} />
        : (
          <Grid key={`${index} ${columns.length}`} label="Result" count={rows.length}
            columns={columns.map(({ name, data_type: type }) => ({ name, type, numeric: /Int$|Float|Double|Decimal/.test(type) }))}
            rowAt={(i) => rows[i] && { id: String(i), cells: rows[i], changedAt: changedAt?.[i] }}
            onOpen={(row, column) => void open(row, column).catch(report)} />
        )}
      <div class="statusbar">
        <span role={live ? undefined : "status"}>
          {columns.length > 0 && !isPlan && `${rows.length < total ? `The first ${formatNumber(rows.length)} of ` : ""}${count(total, "row")}`}
          {ms !== undefined && `${columns.length > 0 && !isPlan ? " in" : "Ran in"} ${formatDuration(ms)}`}
          {columns.length > 0 && message && `: ${message}`}
        </span>
        {total > 0 && !isPlan && <Button kind="small" icon="download" onClick={() => void download().catch(report)}>Download CSV</Button>}
        {live && <span class={outage ? undefined : "live"}>{outage ?? "Live"}</span>}
      </div>
    </>
  );
}
