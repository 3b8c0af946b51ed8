import { useConnection, useWrites } from "@kalamdb/client/react";
import { CircleAlert, CloudOff } from "lucide-react";
import { textOf } from "../messages/sql";
import { explain } from "../ui/states";

/** Shows a lost connection, and the writes that the server refused, so that their text is not lost. */
export function Status() {
  const { connected, error } = useConnection();
  const { pending, refused, dismiss } = useWrites();
  const waiting = pending.filter((write) => textOf(write) !== undefined).length;

  return (
    <aside className="status" aria-label="Status">
      {!connected && error && (
        <p className="offline" role="status">
          <CloudOff /> You are offline.{" "}
          {waiting === 0 ? "You can keep writing." : `Messages waiting to be sent: ${waiting}`}
        </p>
      )}
      {refused.map((write) => (
        <div key={write.id} className="refused" role="alert">
          <CircleAlert />
          <div>
            <b>{textOf(write) === undefined ? "A change was not saved." : "Your message was not sent."}</b>{" "}
            {explain(write.error)}
            {textOf(write) && (
              <textarea aria-label="Your text" readOnly value={textOf(write)} onFocus={(e) => e.target.select()} />
            )}
          </div>
          <button onClick={() => dismiss(write.id)}>Dismiss</button>
        </div>
      ))}
    </aside>
  );
}
