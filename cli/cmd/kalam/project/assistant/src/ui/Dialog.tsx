import { useEffect, useRef, type ReactNode, type SubmitEvent } from "react";
import { createPortal } from "react-dom";
import { Problem } from "./Problem";
import { useAction } from "./useAction";

interface Props {
  title: string;
  action: string; // the text of the main button
  onSubmit: (field: (name: string) => string) => Promise<unknown>;
  onClose: () => void;
  children: ReactNode;
}

/** A form above the page. It closes when onSubmit succeeds, and otherwise shows the error. */
export function Dialog({ title, action, onSubmit, onClose, children }: Props) {
  const dialog = useRef<HTMLDialogElement>(null);
  const { run, busy, error } = useAction();
  useEffect(() => dialog.current?.showModal(), []);
  const close = () => dialog.current?.close();

  function submit(event: SubmitEvent<HTMLFormElement>) {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    run(() => onSubmit((name) => String(form.get(name))).then(close));
  }

  return createPortal( // so that it stays visible when a popover around it closes
    <dialog ref={dialog} aria-label={title} onClose={onClose}>
      <form onSubmit={submit}>
        <h2>{title}</h2>
        {children}
        <Problem error={error} />
        <div className="buttons">
          <button type="button" className="secondary" onClick={close}>Cancel</button>
          <button className="primary" disabled={busy}>{action}</button>
        </div>
      </form>
    </dialog>,
    document.body,
  );
}
