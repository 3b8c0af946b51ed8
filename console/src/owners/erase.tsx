import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { saveFile } from "../lib/download";
import { formatNumber } from "../lib/format";
import { waitForJob, type Progress } from "../lib/jobs";
import { select, useLoad, useRows } from "../lib/load";
import { redirect } from "../lib/router";
import { session } from "../lib/session";
import { literal } from "../lib/sqltext";
import { ActionDialog } from "../ui/action";
import { Badge, Button, TextField, Time } from "../ui/controls";
import { Dialog, openDialog } from "../ui/dialog";
import { Await, Card, Empty, Facts } from "../ui/layout";
import { List, listLimit } from "../ui/list";
import { loadFootprint } from "./data";

interface Receipt {
  completed: string;
  places: { place: string; count: number; node?: number }[];
  out_of_reach?: string[];
}

interface Erasure {
  id: string;
  status: string;
  accepted_at: string;
  completed_at: string | null;
}

/** `countable` is false for an account whose usage can't be read, such as a dropped one. */
export function EraseDialog({ id, countable }: { id: string; countable: boolean }): JSX.Element {
  const { data, error } = useLoad(async (signal) =>
    (countable ? loadFootprint({ kind: "user", id }, signal) : "all of their rows and files"), [id]);
  const [typed, setTyped] = useState("");
  const sql = `ERASE USER ${literal(id)}`;
  const run = async (progress: Progress): Promise<string | JSX.Element> => {
    // Users who erase themselves are signed out at once, and can't follow the job.
    if (id === session().user.id) return (await session().db.query(sql)).message;
    const [erasure] = await select<{ id: string; job_id: string }>(sql);
    // From now on, the user's page could show only errors and old numbers.
    redirect(["owners", "users", id], ["owners", "erasures"]);
    await waitForJob(erasure!.job_id, progress);
    return <ReceiptDialog id={erasure!.id} />;
  };
  const effect = `This removes the user ${id} with ${data}, and can't be undone. What they wrote in groups stays, under an alias.`;
  return (
    <ActionDialog title={`Erase ${id}`} verb="Erase" sql={sql} run={run} disabled={typed.trim() !== id}
      effect={{ data: data && effect, error: data ? undefined : error }}>
      <TextField label={`Type ${id} to confirm`} value={typed} onChange={setTyped} />
    </ActionDialog>
  );
}

function ReceiptDialog({ id }: { id: string }): JSX.Element {
  const loaded = useRows<{ receipt: Receipt | null }>("SELECT receipt FROM system.erasures WHERE id = $1", [id], 2000);
  const receipt = loaded.data?.[0]?.receipt;
  const download = (): void => saveFile(`receipt-${id}.json`, new Blob([JSON.stringify(receipt, null, 2)]));
  return (
    <Dialog title="Erasure receipt" footer={
      <><span class="progress">Verify it with <code>kalam receipt FILE</code></span>
        <Button kind="primary" icon="download" disabled={!receipt} onClick={download}>Download</Button></>
    }>
      <Await loaded={loaded}>{() => (!receipt ? <Empty title="The erasure has not completed yet" /> : (
        <>
          <p>The receipt does not name the user, so file it with their request.</p>
          <Facts facts={[["Erasure", <code>{id}</code>], ["Completed (UTC)", <Time exact value={receipt.completed} />]]} />
          <List label="Removed" loaded={{ data: receipt.places }} empty="There was nothing to remove" columns={[
            ["Removed", ({ place, node }) => (node ? `${place} on node ${node}` : place), "wide"],
            ["Count", (place) => formatNumber(place.count), "number"],
          ]} />
          <List label="Out of reach" loaded={{ data: receipt.out_of_reach ?? [] }} empty="Nothing was out of reach"
            columns={[["May still hold data", (place) => place, "wide"]]} />
        </>
      ))}</Await>
    </Dialog>
  );
}

export function Erasures(): JSX.Element {
  const erasures = useRows<Erasure>(
    `SELECT id, status, accepted_at, completed_at FROM system.erasures ORDER BY id DESC LIMIT ${listLimit}`, [], 3000);
  return (
    <Card title="Erasures">
      <List label="Erasures" loaded={erasures} empty="No user has been erased" columns={[
        ["Erasure", ({ id }) => id, "wide mono"],
        ["Status", ({ status }) => <Badge text={status} />],
        ["Accepted", (row) => <Time value={row.accepted_at} />],
        ["Completed", (row) => <Time value={row.completed_at} />],
        ["Actions", ({ id, completed_at }) => completed_at &&
          <Button kind="small" onClick={() => openDialog(<ReceiptDialog id={id} />)}>Receipt</Button>, "actions"],
      ]} />
    </Card>
  );
}
