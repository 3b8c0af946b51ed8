import type { Store, StoreChange } from "./store.js";

const records = "records";

/** Returns a store in the IndexedDB database `name`, which all tabs share. */
export function indexedDBStore(name: string): Store {
  let opened: Promise<IDBDatabase> | undefined;
  let destroyed = false;

  const open = (): Promise<IDBDatabase> => new Promise((resolve, reject) => {
    const request = indexedDB.open(name, 1);
    request.onupgradeneeded = () => request.result.createObjectStore(records);
    request.onerror = () => {
      opened = undefined;
      reject(request.error);
    };
    request.onsuccess = () => {
      const db = request.result;
      db.onclose = () => (opened = undefined); // the browser closed it
      db.onversionchange = () => { // the user signed out in another tab
        destroyed = true;
        db.close();
      };
      resolve(db);
    };
  });

  /** Runs a transaction. The function that `work` returns gives its result. */
  async function run<T>(mode: IDBTransactionMode, work: (store: IDBObjectStore) => () => T): Promise<T> {
    if (destroyed) throw new Error("the store was deleted at sign-out");
    const db = await (opened ??= open());
    return new Promise((resolve, reject) => {
      const transaction = db.transaction(records, mode);
      const result = work(transaction.objectStore(records));
      transaction.oncomplete = () => resolve(result());
      transaction.onabort = () => reject(transaction.error ?? new Error("the transaction was aborted"));
    });
  }

  return {
    get: (key) => run("readonly", (store) => {
      const request = store.get(key);
      return () => request.result as unknown;
    }),
    entries: (prefix, after) => run("readonly", (store) => {
      const range = IDBKeyRange.bound(after ?? prefix, `${prefix}\uffff`, after !== undefined);
      const [keys, values] = [store.getAllKeys(range), store.getAll(range)];
      return () => keys.result.map((key, i): StoreChange => [key as string, values.result[i]]);
    }),
    update: (key, change) => run("readwrite", (store) => {
      const request = store.get(key);
      request.onsuccess = () => {
        for (const [changed, value] of change(request.result)) {
          if (value === undefined) store.delete(changed);
          else store.put(value, changed);
        }
      };
      return () => undefined;
    }),
    async destroy() {
      if (destroyed) return;
      // A frozen tab can block the deletion of the database, but not this.
      const cleared = run("readwrite", (store) => {
        store.clear();
        return () => undefined;
      });
      destroyed = true;
      await cleared;
      await new Promise((resolve, reject) => {
        const request = indexedDB.deleteDatabase(name);
        request.onsuccess = request.onblocked = resolve;
        request.onerror = () => reject(request.error);
      });
    },
  };
}
