import { useSchemaChanges, useWrites } from "@kalamdb/client/react";
import { useState } from "react";

/** Offers a reload when the server's schema differs from schema.ts, as after a release. */
export function ReloadBanner() {
  const changes = useSchemaChanges();
  const [postponed, setPostponed] = useState<readonly string[]>();
  // Unsent writes survive a reload, unless the device could not store them.
  const saving = useWrites().pending.some((write) => write.inMemory);
  if (changes.length === 0 || changes === postponed) return null;
  return (
    <aside className="banner" aria-label="Update">
      <p>A new version is available.</p>
      <button className="primary" disabled={saving} onClick={() => location.reload()}>{saving ? "Saving…" : "Reload"}</button>
      <button onClick={() => setPostponed(changes)}>Later</button>
    </aside>
  );
}
