import type { ComponentProps, KeyboardEvent } from "react";

interface Props extends Pick<ComponentProps<"textarea">, "autoFocus" | "onPaste" | "placeholder"> {
  label: string;
  value: string;
  onChange: (value: string) => void;
  onSubmit: () => void;
  onEscape?: () => void;
}

/** A text field in which Enter submits, and Shift+Enter starts a new line. */
export function Editor({ label, onChange, onSubmit, onEscape, ...rest }: Props) {
  function onKeyDown(event: KeyboardEvent) {
    if (event.nativeEvent.isComposing) return;
    const action = event.key === "Enter" && !event.shiftKey ? onSubmit : event.key === "Escape" && onEscape;
    if (!action) return;
    event.preventDefault();
    event.stopPropagation();
    action();
  }

  return (
    <textarea
      rows={1}
      aria-label={label}
      onChange={(event) => onChange(event.target.value)}
      onKeyDown={onKeyDown}
      onFocus={({ target }) => target.setSelectionRange(target.value.length, target.value.length)}
      {...rest}
    />
  );
}
