import type { KalamError } from "../errors.js";
import type { List, ListOptions, ListState } from "../offline/list.js";
import { encodeParam, type Param, type Row } from "../values.js";
import { useOfflineClient } from "./context.js";
import { Mounted, useMounted, type Skippable } from "./mounted.js";

/** The result of {@link useList}. */
export interface ListResult<T = Row> extends ListState {
  /** All loaded rows, oldest first. */
  rows: T[];
  /** True until the first rows arrive or the list fails. */
  loading: boolean;
  /** The error that ended the list, or why the last page could not be loaded. */
  error: KalamError | undefined;
  /** Loads the page before the first row, and resolves to whether there are more. It never rejects. */
  loadOlder(): Promise<boolean>;
  /** Like `loadOlder`, for the page after the last row. */
  loadNewer(): Promise<boolean>;
}

/** Options for {@link useList}. */
export type UseListOptions = Omit<ListOptions, "params" | "onWait" | "onError"> & Skippable;

/**
 * Loads a query in pages while the component is mounted, and keeps all loaded rows live.
 *
 * @example
 * const { rows, hasOlder, loadOlder } = useList("SELECT id, content FROM chat.messages", [], { group: "room-42" });
 */
export function useList<T = Row>(sql: string, params: Param[] = [], options: UseListOptions = {}): ListResult<T> {
  const client = useOfflineClient();
  return useMounted(client, () => {
    let list: List | undefined;
    const load = (direction: "loadOlder" | "loadNewer") => async (): Promise<boolean> => {
      try {
        return await list?.[direction]() ?? false;
      } catch (thrown) {
        if (list) mounted.fail(thrown as KalamError);
        return false;
      }
    };
    const mounted: Mounted<ListResult<T>> = new Mounted<ListResult<T>>({
      rows: [], loading: true, error: undefined, hasOlder: false, hasNewer: false, stored: false,
      loadOlder: load("loadOlder"), loadNewer: load("loadNewer"),
    }, (m) => {
      list = client.list<T>(sql, (rows, state) => m.show({ rows, ...state }), { ...options, params, onWait: m.wait, onError: m.fail });
      return () => {
        list?.close();
        list = undefined;
      };
    });
    return mounted;
  }, [sql, params.map(encodeParam)], options);
}
