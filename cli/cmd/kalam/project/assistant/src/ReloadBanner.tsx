import { useSchemaChanges, useWrites } from "@kalamdb/client/react";
import { useState } from "react";

/** Offers a reload when the server's schema differs from schema.ts, as after a release. */
export function ReloadBanner() {
  const changes = useSchemaChanges();
  const [postponed, setPostponed] = useState<readonly string[]>();
  // This client stores no writes, so a reload would lose the unsent ones.
  const saving = useWrites().pending.length > 0;
  if (changes.length === 0 || changes === postponed) return null;
  return (
    <aside className="banner" aria-label="Update">
      <p>A new version is available.</p>
      <button className="primary" disabled={saving} onClick={() => location.reload()}>{saving ? "Saving…" : "Reload"}</button>
      <button className="secondary" onClick={() => setPostponed(changes)}>Later</button>
    </aside>
  );
}
