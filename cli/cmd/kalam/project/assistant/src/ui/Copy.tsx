import { Check, Copy as CopyIcon } from "lucide-react";
import { useState } from "react";
import { IconButton } from "./IconButton";
import { Problem } from "./Problem";
import { useAction } from "./useAction";

export function Copy({ label, text }: { label: string; text: () => string }) {
  const [copied, setCopied] = useState(false);
  const { run, error } = useAction();
  async function copy() {
    if (!isSecureContext) throw new Error("Copying needs HTTPS. Select the text instead.");
    await navigator.clipboard.writeText(text());
    setCopied(true);
    setTimeout(setCopied, 2000, false);
  }
  return (
    <>
      <IconButton icon={copied ? Check : CopyIcon} label={copied ? "Copied" : label} onClick={() => run(copy)} />
      <Problem error={error} />
    </>
  );
}
