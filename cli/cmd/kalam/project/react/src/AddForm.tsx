import { type SyntheticEvent, useState } from "react";

/** A text field that is emptied when it is submitted. */
export function AddForm({ label, action, onAdd }: { label: string; action: string; onAdd: (text: string) => void }) {
  const [text, setText] = useState("");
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
