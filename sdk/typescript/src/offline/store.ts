import { KalamError } from "../errors.js";

/** A key and its new value. An undefined value deletes the key. */
export type StoreChange = [key: string, value: unknown];

/**
 * One user's data on the device. Values are JSON, except that a write with files contains Blobs.
 * Operations must take effect in the order of the calls.
 */
export interface Store {
  get(key: string): Promise<unknown>;
  /** Returns the entries whose key starts with `prefix` and comes after `after`, in key order. */
  entries(prefix: string, after?: string): Promise<StoreChange[]>;
  /** Reads a key and applies the changes that `change` returns, with no other operation in between. */
  update(key: string, change: (value: unknown) => StoreChange[]): Promise<void>;
  /** Deletes everything. The store is not used afterwards. */
  destroy(): Promise<void>;
}

/** A storage for strings, such as `localStorage` or React Native's AsyncStorage. */
export interface KeyValueStorage {
  getItem(key: string): string | null | undefined | Promise<string | null | undefined>;
  setItem(key: string, value: string): unknown;
  removeItem(key: string): unknown;
}

/** The few operations from which {@link serialStore} makes a Store. */
interface Records {
  keys(): Promise<string[]>;
  get(key: string): Promise<unknown>;
  set(key: string, value: unknown): Promise<unknown>;
}

/** The last operation on each storage. A closed client's operations may outlast it, and the next client must wait for them. */
const lastOperations = new WeakMap<object, Promise<unknown>>();

/** Makes a Store for one process, by running one operation at a time on `storage`. */
function serialStore(storage: object, records: Records): Store {
  const inTurn = <T>(operation: () => Promise<T>): Promise<T> => {
    const result = (lastOperations.get(storage) ?? Promise.resolve()).then(operation);
    lastOperations.set(storage, result.catch(() => undefined));
    return result;
  };
  return {
    get: (key) => inTurn(() => records.get(key)),
    entries: (prefix, after = "") => inTurn(async () => Promise.all(
      (await records.keys()).filter((key) => key > after && key.startsWith(prefix)).sort()
        .map(async (key): Promise<StoreChange> => [key, await records.get(key)]))),
    update: (key, change) => inTurn(async () => {
      for (const [changed, value] of change(await records.get(key))) await records.set(changed, value);
    }),
    destroy: () => inTurn(async () => {
      for (const key of await records.keys()) await records.set(key, undefined);
    }),
  };
}

export function memoryStore(): Store {
  const values = new Map<string, unknown>();
  return serialStore(values, {
    keys: async () => [...values.keys()],
    get: async (key) => values.get(key),
    set: async (key, value) => (value === undefined ? values.delete(key) : values.set(key, value)),
  });
}

/**
 * Keeps the stores in a storage like React Native's AsyncStorage. Only one client at a time may use
 * it, and it can't hold files.
 *
 * @example
 * const db = createOfflineClient({ url, store: keyValueStore(AsyncStorage), saveLogin: AsyncStorage });
 */
export function keyValueStore(
  storage: KeyValueStorage & { getAllKeys(): readonly string[] | Promise<readonly string[]> },
): (name: string) => Store {
  return (name) => {
    const prefix = `${JSON.stringify(name)}/`;
    return serialStore(storage, {
      keys: async () => (await storage.getAllKeys()).filter((key) => key.startsWith(prefix)).map((key) => key.slice(prefix.length)),
      get: async (key) => JSON.parse(await storage.getItem(prefix + key) ?? "null") ?? undefined,
      set: async (key, value) => {
        if ((value as { files?: unknown } | undefined)?.files) {
          throw new KalamError("UNSUPPORTED", "this store can't hold files; upload them with query or files.upload");
        }
        return value === undefined ? storage.removeItem(prefix + key) : storage.setItem(prefix + key, JSON.stringify(value));
      },
    });
  };
}
