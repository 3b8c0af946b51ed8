// The hook with which a page learns of a release.
import { useCallback, useSyncExternalStore } from "react";
import { useOfflineClient } from "./context.js";

const noChanges: readonly string[] = [];

/**
 * Returns the names of the tables, views and procedures that differ from the page's, like the client's `onSchemaChanges`.
 *
 * @example
 * const offer = useSchemaChanges().length > 0 && <button onClick={() => location.reload()}>Reload</button>;
 */
export function useSchemaChanges(): readonly string[] {
  const client = useOfflineClient();
  return useSyncExternalStore(useCallback((changed) => client.onSchemaChanges(changed), [client]), () => client.schemaWatch.changed, () => noChanges);
}
