import type { SyntheticEvent } from "react";
import { useDraft } from "./useDraft";

/** A text field that is emptied when it is submitted. `name` identifies its draft. */
export function AddForm({ name, label, action, onAdd }: { name: string; label: string; action: string; onAdd: (text: string) => void }) {
  const [text, setText] = useDraft(name);
  function submit(event: SyntheticEvent) {
    event.preventDefault();
    if (text.trim()) onAdd(text.trim());
    setText("");
  }
  return (
    <form className="row" onSubmit={submit}>
      <input aria-label={label} placeholder={label} maxLength={200} required value={text} onChange={(e) => setText(e.target.value)} />
      <button className="primary">{action}</button>
    </form>
  );
}
