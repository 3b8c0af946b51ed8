import type { ComponentChildren, JSX } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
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

export function Dialog({ title, wide, footer, onSubmit, children }: {
  title: string; wide?: boolean; footer?: ComponentChildren; onSubmit?: () => void; children: ComponentChildren;
}): JSX.Element {
  const ref = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  useLayoutEffect(() => {
    const dialog = ref.current!;
    dialog.showModal();
    dialog.querySelector<HTMLElement>(".dialog-body :is(input, select, textarea):enabled")?.focus();
    return () => dialog.close(); // returns the focus to where it was
  }, []);
  const submit = (event: Event): void => {
    event.preventDefault();
    onSubmit?.();
  };
  // A dialog that is being replaced also gets a close event, after it has left the document.
  return (
    <dialog ref={ref} class={wide ? "wide" : undefined} aria-labelledby={titleId}
      onClose={(event) => event.currentTarget.isConnected && closeDialog()}>
      <form onSubmit={submit} onKeyDown={(event) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && submit(event)}>
        <div class="dialog-header">
          <h2 id={titleId}>{title}</h2>
          <Button kind="quiet" icon="close" label="Close" onClick={closeDialog} />
        </div>
        <div class="dialog-body">{children}</div>
        {footer && <div class="dialog-footer">{footer}</div>}
      </form>
    </dialog>
  );
}
