// Previews the undo of a label, runs it, and offers to take it back.
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { useCatalog } from "../lib/catalog";
import { count, formatNumber, sentence } from "../lib/format";
import { useLoad } from "../lib/load";
import { everyone, forOwner, ownerOptions, type Owner } from "../lib/owner";
import { session } from "../lib/session";
import { literal } from "../lib/sqltext";
import { runTask } from "../lib/worker";
import { ActionDialog } from "../ui/action";
import { Button, Switch } from "../ui/controls";
import { closeDialog, Dialog, openDialog } from "../ui/dialog";
import { Await, Notice } from "../ui/layout";
import { List } from "../ui/list";
import type { UndoPreview, UndoResult } from "../worker/changes";
import { ChangedRow } from "./change";

interface UndoProps {
  label: string;
  author: string;
  /** A redo is the undo of an undo. */
  verb: "Undo" | "Redo";
  /** The label of the original changes. */
  subject: string;
}

/** A label belongs to its author, for whom only a service or dba can act. */
export function mayUndo(author: string): boolean {
  const { user } = session();
  return user.role !== "user" || user.id === author;
}

export function UndoDialog(props: UndoProps): JSX.Element {
  const { label, author, verb, subject } = props;
  const tables = useCatalog().data ?? [];
  const [skip, setSkip] = useState(false);
  // A dba or service that acted for itself would be held to its memberships, unlike when it made the changes.
  const actor: Owner = author === session().user.id ? everyone : { kind: "user", id: author };
  const options = ownerOptions(actor);
  const undo = `UNDO CHANGES LABEL ${literal(label)}`;
  const preview = useLoad((signal) => runTask("previewUndo", { sql: `${undo} SKIP CONFLICTS`, options, tables }, { signal }), []);
  const conflicts = Number(preview.data?.skipped ?? 0);
  const undone = Number(preview.data?.undone ?? 0);
  const statement = skip && conflicts > 0 ? `${undo} SKIP CONFLICTS` : undo;
  const run = async (): Promise<JSX.Element> => {
    const { rows: [result], warnings } = await session().db.query<UndoResult>(statement, [], options);
    return <UndoneDialog {...props} result={result!} warnings={warnings} />;
  };
  return (
    <ActionDialog wide title={`${verb} ${subject}`} verb={verb} sql={forOwner(actor, statement)} run={run}
      disabled={undone === 0 || preview.error !== undefined || (conflicts > 0 && !skip)}>
      <Await loaded={preview}>{(data) => (
        <>
          <p>
            {undone === 0 ? "No row can be restored."
              : <>This restores <b>{count(undone, "row")}</b>, acting as <b>{author}</b>. It covers all tables and groups that the label changed.</>}
          </p>
          <Conflicts result={data} text="can't be restored">
            {undone > 0 && <Switch label="Skip the conflicts" checked={skip} onChange={setSkip} />}
          </Conflicts>
          {undone > 0 && <RowsToRestore preview={data} />}
        </>
      )}</Await>
    </ActionDialog>
  );
}

function RowsToRestore({ preview: { rows, undone } }: { preview: UndoPreview }): JSX.Element {
  if (!rows) return <p class="hint">The rows are too large to show here.</p>;
  const title = Number(undone) > rows.length ? `The first ${formatNumber(rows.length)} rows to restore` : "Rows to restore";
  return (
    <div class="field">
      <span class="label">{title}</span>
      <ul class="changes framed" aria-label={title}>{rows.map((row, i) => <ChangedRow key={i} row={row} />)}</ul>
    </div>
  );
}

function Conflicts({ result: { skipped, conflicts }, text, children }: {
  result: UndoResult; text: string; children?: ComponentChildren;
}): JSX.Element | null {
  if (Number(skipped) === 0) return null;
  return (
    <>
      <Notice tone="warning">
        <p>
          {count(skipped, "row")} {text}.
          {Number(skipped) > conflicts.length && ` These are the first ${formatNumber(conflicts.length)}.`}
        </p>
        {children}
      </Notice>
      <List label="Conflicts" loaded={{ data: conflicts }} empty="No conflicts" columns={[
        ["Table", (conflict) => conflict.table_name],
        ["Row", (conflict) => conflict.key, "wide mono"],
        ["Conflict", (conflict) => sentence(conflict.reason), "wide"],
      ]} />
    </>
  );
}

function UndoneDialog({ author, verb, subject, result, warnings }: UndoProps & { result: UndoResult; warnings: string[] }): JSX.Element {
  const [undone, skipped] = [Number(result.undone), Number(result.skipped)];
  const partly = skipped > 0 || warnings.length > 0;
  const opposite = verb === "Undo" ? "Redo" : "Undo";
  const reverse = (): void => openDialog(<UndoDialog label={result.label} author={author} verb={opposite} subject={subject} />);
  return (
    <Dialog wide={skipped > 0} title={`${verb} ${subject}: ${undone === 0 ? "nothing changed" : partly ? "partly done" : "done"}`} footer={
      <>
        {undone > 0 && <Button onClick={reverse}>{opposite}</Button>}
        <Button kind="primary" onClick={closeDialog}>Done</Button>
      </>
    }>
      <p>{count(undone, "row")} restored.{undone > 0 && <> The timeline lists this under the label <code>{result.label}</code>.</>}</p>
      {warnings.map((warning) => <Notice key={warning} tone="warning"><p>{sentence(warning)}</p></Notice>)}
      <Conflicts result={result} text={`${skipped === 1 ? "was" : "were"} skipped`} />
    </Dialog>
  );
}
