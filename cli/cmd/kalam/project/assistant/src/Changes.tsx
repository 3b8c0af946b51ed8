import { KalamError } from "@kalamdb/client";
import { useConnection } from "@kalamdb/client/react";
import { useEffect, useState } from "react";
import { db, q } from "./db";
import { Problem } from "./ui/Problem";

interface Change {
  table_name: string;
  old_row: { id?: unknown } | null;
  new_row: { id?: unknown } | null;
}

interface UndoResult {
  label: string | null; // of the undo itself; null if it changed nothing
  skipped: string;
}

/** Counts the rows that were changed with a label. There are none once these changes have left the history. */
async function countRows(label: string) {
  const { rows } = await db.query<Change>("SHOW CHANGES LABEL $1", [label]);
  const keys = rows.map((change, i) => `${change.table_name} ${(change.new_row ?? change.old_row)?.id ?? i}`);
  return { count: new Set(keys).size, noun: rows.every((change) => change.table_name === "app.notes") ? "note" : "item" };
}

/**
 * Shows what an answer's tools have changed, and takes it back. An undo has a label of its own, and undoing
 * that one is the redo. The turn stores the latest label, so this works after a reload and in other tabs.
 */
export function Changes({ turn, label, undone }: { turn: string; label: string; undone: boolean }) {
  const [counted, setCounted] = useState<{ label: string; undone: boolean; count: number; noun: string }>();
  const [usedLabel, setUsedLabel] = useState<string>(); // is being undone, or has been
  const [conflict, setConflict] = useState<string>(); // the label that has one
  const [kept, setKept] = useState(0);
  const [calledOutside, setCalledOutside] = useState(false);
  const [error, setError] = useState<Error>();
  const offline = useConnection().error !== undefined;

  useEffect(() => {
    if (offline) return;
    let current = true;
    setError(undefined);
    countRows(label).then((rows) => current && setCounted({ label, undone, ...rows }), setError);
    return () => void (current = false);
  }, [label, undone, offline]);

  async function undo(skipConflicts: boolean) {
    setUsedLabel(label);
    setConflict(undefined);
    setKept(0);
    setError(undefined);
    try {
      const sql = `UNDO CHANGES LABEL $1 ${skipConflicts ? "SKIP CONFLICTS" : ""}`;
      const { rows: [result], warnings } = await db.query<UndoResult>(sql, [label]);
      setCalledOutside(warnings.some((warning) => warning.includes("outside service")));
      setKept(Number(result?.skipped));
      if (!result?.label) setUsedLabel(undefined);
      else await q.updateTable("turns").set({ label: result.label, undone: !undone }).where("id", "=", turn).execute();
    } catch (cause) {
      setUsedLabel(undefined);
      if (cause instanceof KalamError && cause.code === "UNDO_CONFLICT") setConflict(label);
      else setError(cause as Error);
    }
  }

  if (!counted?.count) return <Problem error={error} />;
  const amount = (count: number) => `${count} ${counted.noun}${count === 1 ? "" : "s"}`;
  const action = counted.undone ? "Redo" : "Undo";
  return (
    <div className="changes" role="status">
      {amount(counted.count)} {counted.undone ? "changed back" : "changed"}
      {kept > 0 && <>, {amount(kept)} kept as edited</>}
      {" · "}
      {conflict === label ? (
        <>
          {counted.count === 1 ? "It has been edited since, so it stays as it is." : "Some have been edited since."}{" "}
          {counted.count > 1 && <><button onClick={() => undo(true)}>{action} only the others</button> · </>}
          <button onClick={() => setConflict(undefined)}>{counted.count === 1 ? "OK" : "Cancel"}</button>
        </>
      ) : (
        <button disabled={usedLabel === label || counted.label !== label} onClick={() => undo(false)}>{action}</button>
      )}
      {calledOutside && <p>This answer also called an outside service, which can’t be undone.</p>}
      <Problem error={error} />
    </div>
  );
}
