import type { ComponentChildren, JSX } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { sessionState } from "../lib/session";
import { Store, useStore } from "../lib/store";
import { Button } from "./controls";

const current = new Store<{ key: number; content: JSX.Element } | undefined>(undefined);
let lastKey = 0;

/** Shows an element that renders a {@link Dialog}, in place of the one that is open. */
export function openDialog(content: JSX.Element): void {
  current.set({ key: ++lastKey, content });
}

export function closeDialog(): void {
  current.set(undefined);
}

// A dialog is about one page and one owner, and must not stay over another.
addEventListener("hashchange", closeDialog);
sessionState.subscribe(closeDialog);

export function DialogHost(): JSX.Element | null {
  const shown = useStore(current);
  return shown ? <div key={shown.key}>{shown.content}</div> : null;
}

/** With `unsaved`, Escape and the close button ask before they discard what was typed. */
export function Dialog({ title, wide, unsaved, footer, onSubmit, children }: {
  title: string; wide?: boolean; unsaved?: boolean; footer?: ComponentChildren; onSubmit?: () => void; children: ComponentChildren;
}): JSX.Element {
  const ref = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const [asking, setAsking] = useState(false);
  useLayoutEffect(() => {
    const dialog = ref.current!;
    dialog.showModal();
    dialog.querySelector<HTMLElement>(".dialog-body :is(input, select, textarea):enabled")?.focus();
    return () => dialog.close(); // returns the focus to where it was
  }, []);
  const submit = (event: Event): void => {
    event.preventDefault();
    setAsking(false);
    onSubmit?.();
  };
  // Browsers close a dialog on the second Escape even if its cancel event is prevented, so this takes the key itself.
  useLayoutEffect(() => {
    const onKeyDown = (event: KeyboardEvent): void => {
      if (event.key !== "Escape" || !unsaved || event.defaultPrevented) return;
      event.preventDefault();
      setAsking((was) => !was);
    };
    addEventListener("keydown", onKeyDown);
    return () => removeEventListener("keydown", onKeyDown);
  }, [unsaved]);
  // A dialog that is being replaced also gets a close event, after it has left the document.
  return (
    <dialog ref={ref} class={wide ? "wide" : undefined} aria-labelledby={titleId}
      onClose={(event) => event.currentTarget.isConnected && closeDialog()}>
      <form onSubmit={submit} onKeyDown={(event) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && submit(event)}>
        <div class="dialog-header">
          <h2 id={titleId}>{title}</h2>
          <Button kind="quiet" icon="close" label="Close" onClick={unsaved ? () => setAsking(true) : closeDialog} />
        </div>
        <div class="dialog-body">{children}</div>
        {asking && unsaved ? (
          <div key="question" class="dialog-footer">
            <strong class="question" role="alert">Discard your changes?</strong>
            <Button onClick={() => setAsking(false)}>Keep editing</Button>
            <Button kind="danger" onClick={closeDialog}>Discard</Button>
          </div>
        ) : footer && <div class="dialog-footer">{footer}</div>}
      </form>
    </dialog>
  );
}
