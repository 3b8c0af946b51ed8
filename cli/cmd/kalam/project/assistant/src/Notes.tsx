import { useLive, useMutation } from "@kalamdb/client/react";
import { X } from "lucide-react";
import { q } from "./db";
import { IconButton } from "./ui/IconButton";
import { Problem } from "./ui/Problem";

/** The list that the model reads and changes with its tools. */
export function Notes() {
  const { rows, loading, error } = useLive(q.selectFrom("notes").selectAll());
  const setDone = useMutation((id: string, done: boolean) => q.updateTable("notes").set({ done }).where("id", "=", id));
  return (
    <aside id="notes" popover="auto" aria-label="Notes">
      <header><h2>Notes</h2><IconButton icon={X} label="Close notes" popoverTarget="notes" /></header>
      <div className="list">
        {!loading && rows.length === 0 && <p>Ask the assistant to add one.</p>}
        {rows.map(({ id, title, done }) => (
          <label key={id}>
            <input type="checkbox" checked={done} onChange={() => setDone.mutate(id, !done)} />
            <span>{title}</span>
          </label>
        ))}
        <Problem error={error ?? setDone.error} />
      </div>
    </aside>
  );
}
