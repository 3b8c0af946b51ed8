import { Backoff, sleep } from "../backoff.js";
import { asError } from "../errors.js";
import type { Lifecycle } from "../lifecycle.js";
import { warn } from "../warn.js";
import { withEviction, type EvictionStep } from "./eviction.js";
import type { KeyValueStorage, Store } from "./store.js";

const key = "logouts";
const retryBackoff = new Backoff(1_000, 30_000);

export interface Deletion {
  store: string;
  /** The user's id. */
  user: string;
}

/** Accounts are identified by the names of their stores. See docs/format/client-store.md. */
export interface Logouts {
  /** The accounts that are no longer signed in, although the storage of the login may still have them. */
  signedOut: string[];
  /** The users whose data is still to be deleted. */
  deleting: Deletion[];
  /** The account that the server was asked to erase. */
  erasing?: string | undefined;
}

const none: Logouts = { signedOut: [], deleting: [] };

/**
 * Records unfinished logouts in the store that all users of a device share, which also works while the
 * keychain is locked. It has no tokens. Without a store, it lasts only while the app runs.
 */
export class LogoutRecord {
  state = none;
  /** Set until the first read has ended. It never rejects. */
  loading: Promise<void> | undefined;
  /** Resolves to whether the store has the latest change. */
  saved: Promise<boolean>;
  private readonly storage: KeyValueStorage | undefined;
  private failures = 0;

  constructor(store: Store | undefined, evictionSteps: () => EvictionStep[], private readonly signal: AbortSignal, private readonly lifecycle: Lifecycle) {
    this.saved = Promise.resolve(store !== undefined);
    if (!store) return;
    const setItem = (_: string, text?: string): Promise<void> => store.update(key, () => [[key, text]]);
    this.storage = withEviction({ getItem: async () => await store.get(key) as string | undefined, setItem, removeItem: setItem }, evictionSteps);
    this.loading = this.load(this.storage);
  }

  /** Once the record is loaded, this starts its write at once, so that the write precedes the store's later operations. */
  change(changed: (state: Logouts) => Partial<Logouts>): void {
    if (this.loading) return void this.loading.then(() => this.change(changed));
    const next = { ...this.state, ...changed(this.state) };
    if (JSON.stringify(next) === JSON.stringify(this.state)) return;
    this.state = next;
    this.saved = this.save();
  }

  private async load(storage: KeyValueStorage): Promise<void> {
    try {
      const { format, signedOut, deleting, erasing } = JSON.parse(await storage.getItem(key) ?? "{}") as Logouts & { format?: number };
      if (format === 1) this.state = { signedOut: [...signedOut], deleting: deleting.map(({ store, user }) => ({ store, user })), erasing };
    } catch (thrown) {
      warn(`this device's store can't tell whether a logout is unfinished: ${asError(thrown).message}`);
    }
    this.loading = undefined;
  }

  private async save(): Promise<boolean> {
    const { state, storage } = this;
    if (!storage) return false;
    try {
      const isEmpty = state.signedOut.length === 0 && state.deleting.length === 0 && !state.erasing;
      await (isEmpty ? storage.removeItem(key) : storage.setItem(key, JSON.stringify({ format: 1, ...state })));
      this.failures = 0;
      return true;
    } catch (thrown) {
      warn(`this device's store can't record a logout: ${asError(thrown).message}`);
      sleep(retryBackoff.after(++this.failures), this.signal, this.lifecycle).then(() => {
        if (state === this.state && !this.signal.aborted) this.saved = this.save();
      }, () => undefined); // the client was closed
      return false;
    }
  }
}
