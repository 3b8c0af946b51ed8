import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { formatBytes, formatNumber, formatTime } from "../lib/format";
import { useRows } from "../lib/load";
import { literal, quoted } from "../lib/sqltext";
import { ActionButton, ActionDialog } from "../ui/action";
import { Badge, Button, SelectField, TextField, Time } from "../ui/controls";
import { openDialog } from "../ui/dialog";
import { Await, Card, Empty } from "../ui/layout";
import { List, listLimit } from "../ui/list";
import { RestoreDialog } from "./restore";

interface Backup {
  id: string;
  kind: string;
  scope: string;
  status: string;
  storage: string;
  path: string;
  base: string | null;
  rows: string | null;
  bytes: string | null;
  created_at: string;
  reaches: string | null;
  restorable: boolean | null;
  trial: string | null;
  error: string | null;
}

/** The moments that one backup can restore. For a full backup that is a single one. */
interface Span {
  backup: Backup;
  from: number;
  to: number;
}

function spansOf(backups: Backup[]): Span[] {
  const byId = new Map(backups.map((backup) => [backup.id, backup]));
  return backups.filter(({ status, reaches }) => status === "completed" && reaches).map((backup) => {
    const to = Date.parse(backup.reaches!);
    const from = backup.kind === "continuous" ? backup.created_at : byId.get(backup.base ?? "")?.reaches;
    return { backup, to, from: from && backup.kind !== "full" ? Math.min(to, Date.parse(from)) : to };
  });
}

export function Backups(): JSX.Element {
  const backups = useRows<Backup>(`SELECT * FROM system.backups ORDER BY id DESC LIMIT ${listLimit}`, [], 3000);
  const storageRows = useRows<{ id: string }>("SELECT id FROM system.storages WHERE id <> 'local' ORDER BY id", [], 10_000);
  const storages = storageRows.data?.map(({ id }) => id) ?? [];
  const restore = (backup?: Backup, at?: number): void => openDialog(<RestoreDialog storages={storages} source={backup} at={at} />);
  return (
    <>
      <Card title="Restorable moments" actions={
        <>
          <Button icon="plus" onClick={() => openDialog(<StorageDialog />)}>Add a storage</Button>
          <Button disabled={storages.length === 0} onClick={() => restore(backups.data?.[0])}>Restore</Button>
          <Button kind="primary" disabled={storages.length === 0} onClick={() => openDialog(<BackupDialog storages={storages} />)}>
            Back up now
          </Button>
        </>
      }>
        <Await loaded={{ data: backups.data, error: backups.error ?? storageRows.error }}>{(all) => {
          const spans = spansOf(all);
          return spans.length > 0 ? <Timeline spans={spans} onChoose={restore} /> : (
            <Empty icon="history" title="There is no backup yet">
              <p>{storages.length > 0 ? "Take one now, or set backup.schedule." : "Add a storage first: a folder or a bucket."}</p>
            </Empty>
          );
        }}</Await>
      </Card>
      {!!backups.data?.length && (
        <Card title="Backups">
          <List label="Backups" loaded={{ data: backups.data }} empty="No backups" columns={[
            ["Reaches (UTC)", (backup) => <Time exact value={backup.reaches} />],
            ["Kind", (backup) => backup.kind],
            ["Of", (backup) => `${backup.scope}, in ${backup.storage}/${backup.path}`, "wide"],
            ["Status", (backup) => <span class="badges"><Badge text={backup.error ? "failed" : backup.status} />{backup.error}</span>],
            ["Trial restore", ({ restorable, trial }) => (restorable === null ? <span class="hint">not yet</span>
              : <span class="badges"><Badge text={restorable ? "passed" : "failed"} />{!restorable && trial}</span>)],
            ["Rows", (backup) => formatNumber(backup.rows), "number"],
            ["Size", (backup) => formatBytes(backup.bytes), "number"],
            ["Actions", (backup) => <ActionButton small label="Drop" title="Drop a backup" sql={`DROP BACKUP ${literal(backup.id)}`}
              warning={`This deletes the ${backup.kind} backup of ${backup.scope} from ${formatTime(backup.created_at)} UTC.`} />, "actions"],
          ]} />
        </Card>
      )}
    </>
  );
}

function Timeline({ spans, onChoose }: { spans: Span[]; onChoose(backup: Backup, at: number): void }): JSX.Element {
  const end = Math.max(Date.now(), ...spans.map(({ to }) => to));
  const start = Math.min(...spans.map(({ from }) => from), end - 1000);
  const percent = (ms: number): string => `${100 * ms / (end - start)}%`;
  const laneOf = ({ backup }: Span): string => `${backup.scope}, in ${backup.storage}/${backup.path}`;
  const choose = (event: MouseEvent, { backup, from, to }: Span): void => {
    const { left, width } = (event.currentTarget as HTMLElement).getBoundingClientRect();
    const byKeyboard = event.detail === 0;
    onChoose(backup, byKeyboard ? to : Math.round(from + (to - from) * Math.min(1, Math.max(0, (event.clientX - left) / width))));
  };
  return (
    <div class="moments">
      {[...new Set(spans.map(laneOf))].map((lane) => (
        <div key={lane}>
          <b>{lane}</b>
          <div class="lane">
            {spans.filter((span) => laneOf(span) === lane).reverse().map((span) => {
              const { backup, from, to } = span;
              const label = `Restore from the ${backup.kind} backup ${from < to ? `from ${formatTime(from)} to` : "of"} ` +
                `${formatTime(to)} UTC${backup.restorable === false ? ", which failed its trial" : ""}`;
              return (
                <button key={backup.id} type="button" aria-label={label} title={label} onClick={(event) => choose(event, span)}
                  class={`${backup.kind === "full" ? "point" : "range"}${backup.restorable === false ? " damaged" : ""}`}
                  style={{ left: percent(from - start), width: backup.kind === "full" ? undefined : percent(to - from) }} />
              );
            })}
          </div>
        </div>
      ))}
      <div class="times"><span>{formatTime(start)} UTC</span><span>now</span></div>
      <p class="hint">A dot is a full backup. A bar covers every moment in its span. Click one to restore that moment.</p>
    </div>
  );
}

function BackupDialog({ storages }: { storages: string[] }): JSX.Element {
  const [storage, setStorage] = useState(storages[0]!);
  const [kind, setKind] = useState("");
  return (
    <ActionDialog title="Back up the database" verb="Back up" sql={`BACKUP DATABASE TO STORAGE ${literal(storage)}${kind}`}>
      <SelectField label="Storage" options={storages} value={storage} onChange={setStorage} />
      <SelectField label="Kind" value={kind} onChange={setKind} options={[
        ["", "Full: everything, as of now"], [" INCREMENTAL", "Incremental: every moment since the last backup"],
        [" CONTINUOUS", "Continuous: everything, then each change as it happens"],
      ]} />
    </ActionDialog>
  );
}

const exampleUris: Record<string, string> = {
  filesystem: "/mnt/backups", s3: "s3://bucket/prefix?region=eu-west-1", gcs: "gs://bucket/prefix", azure: "azblob://container/prefix",
};

function StorageDialog(): JSX.Element {
  const [name, setName] = useState("archive");
  const [type, setType] = useState("filesystem");
  const [uri, setUri] = useState("");
  const sql = `CREATE STORAGE ${quoted(name.trim())} TYPE ${type} WITH (uri = ${literal(uri.trim())})`;
  return (
    <ActionDialog title="Add a storage" verb="Add" sql={name.trim() && uri.trim() ? sql : undefined}>
      <div class="field-row">
        <TextField label="Name" value={name} onChange={setName} />
        <SelectField label="Type" options={Object.keys(exampleUris)} value={type} onChange={setType} />
      </div>
      <TextField label="Location" placeholder={exampleUris[type]} value={uri} onChange={setUri}
        hint={type === "filesystem" ? "a folder on the server" : "credentials come from the server's environment"} />
    </ActionDialog>
  );
}
