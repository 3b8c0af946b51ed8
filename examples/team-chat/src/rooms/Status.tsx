import { useConnection, useSchemaChanges, useWrites } from "@kalamdb/client/react";
import { CircleAlert, CloudOff, TriangleAlert } from "lucide-react";
import { useEffect } from "react";
import { tableOf, textOf } from "../messages/sql";
import { explain } from "../ui/states";

/** Shows a lost connection, a new release, a failing store, and the writes that did not get through, so that no text is lost. */
export function Status() {
  const { connected, error } = useConnection();
  const { pending, refused, unknown, dismiss, retry, cancel } = useWrites();
  const outdated = useSchemaChanges().length > 0;
  const waiting = pending.filter((write) => textOf(write) !== undefined).length;
  const stuck = connected ? pending.filter((write) => write.error) : [];

  // A delayed receipt may be sent after the user has left its room, and then does not matter.
  useEffect(() => {
    for (const write of refused) {
      if (write.error.code === "GROUP_NOT_FOUND" && tableOf(write) === "receipts") void dismiss(write.id);
    }
  }, [refused]);

  function reload() {
    const hasDraft = [...document.querySelectorAll("textarea")].some(({ value, readOnly }) => value && !readOnly);
    const losesWork = hasDraft || pending.some((write) => write.inMemory);
    if (!losesWork || confirm("What you have not sent yet will be lost. Reload anyway?")) location.reload();
  }

  return (
    <aside className="status" aria-label="Status">
      {!connected && error && (
        <p className="offline" role="status">
          <CloudOff /> You are offline.{" "}
          {waiting === 0 ? "You can keep writing." : `Messages waiting to be sent: ${waiting}`}
        </p>
      )}
      {outdated && (
        <p className="offline" role="status">
          A new version is available. <button onClick={reload}>Reload</button>
        </p>
      )}
      {pending.some((write) => write.inMemory && write.error) && (
        <p className="offline" role="status">
          <TriangleAlert /> This device can't store your changes. Keep the page open until they are sent.
        </p>
      )}
      {stuck.map((write) => (
        <p key={write.id} className="offline" role="status">
          <TriangleAlert /> Still trying to {textOf(write) === undefined ? "save a change" : "send a message"}.
          <button onClick={() => cancel(write.id)}>Stop trying</button>
        </p>
      ))}
      {[...refused, ...unknown].map((write) => (
        <div key={write.id} className="refused" role="alert">
          <CircleAlert />
          <div>
            <b>{headline(textOf(write) !== undefined, unknown.includes(write))}</b>{" "}
            {unknown.includes(write) ? "Look for it before you try again." : explain(write.error)}
            {textOf(write) && (
              <textarea aria-label="Your text" readOnly value={textOf(write)} onFocus={(e) => e.target.select()} />
            )}
          </div>
          <button onClick={() => retry(write.id, { force: true })}>Try again</button>
          <button onClick={() => dismiss(write.id)}>Dismiss</button>
        </div>
      ))}
    </aside>
  );
}

function headline(isMessage: boolean, mayBeApplied: boolean): string {
  if (mayBeApplied) return isMessage ? "Your message may not have been sent." : "A change may not have been saved.";
  return isMessage ? "Your message was not sent." : "A change was not saved.";
}
