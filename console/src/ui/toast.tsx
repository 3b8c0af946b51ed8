import type { JSX } from "preact";
import { sentence } from "../lib/format";
import { Store, useStore } from "../lib/store";
import { Icon } from "./icon";

interface Toast {
  text: string;
  kind: "success" | "error";
}

const current = new Store<Toast | undefined>(undefined);

/** Shows a short message. An error stays until it is dismissed or replaced. */
export function toast(text: string, kind: Toast["kind"] = "success"): void {
  const shown = { text, kind };
  current.set(shown);
  if (kind === "success") setTimeout(() => current.value === shown && current.set(undefined), 4000 + 40 * text.length);
}

export function Toasts(): JSX.Element {
  const shown = useStore(current);
  return (
    <div role="status" class="toasts">
      {shown && (
        <div class={`toast ${shown.kind}`}>
          <Icon name={shown.kind === "error" ? "alert" : "check"} />
          <span>{sentence(shown.text)}</span>
          <button type="button" class="button quiet square" aria-label="Dismiss" onClick={() => current.set(undefined)}>
            <Icon name="close" />
          </button>
        </div>
      )}
    </div>
  );
}
