import { Backoff, sleep } from "../backoff.js";
import { asError } from "../errors.js";
import type { Lifecycle } from "../lifecycle.js";
import { warn } from "../warn.js";
import { withEviction, type EvictionStep } from "./eviction.js";
import { inTime, type LoginItem } from "./login-item.js";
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
 *
 * While the store can't be written, a phone saves a copy in its keychain. Either storage may then have an
 * outdated record, so the one with the higher number counts, and an empty record is removed only after the copy.
 */
export class LogoutRecord {
  state = none;
  /** Set until the first read has ended. It never rejects. */
  loading: Promise<void> | undefined;
  /** Resolves to whether the device has the latest change. */
  saved: Promise<boolean>;
  private readonly storage: KeyValueStorage | undefined;
  private number = 0;
  private copy: LoginItem | undefined;
  private loadingCopy: Promise<void> | undefined;
  private mayHaveCopy = false;
  /** The number of the copy that was found at the start. */
  private copyNumber = 0;
  private firstReadFailed = false;
  /** The read that repeats the first one, while it is in progress or once it has succeeded. */
  private rereading: Promise<string | null | undefined> | undefined;
  private failures = 0;

  constructor(store: Store | undefined, evictionSteps: () => EvictionStep[], private readonly signal: AbortSignal, private readonly lifecycle: Lifecycle) {
    this.saved = Promise.resolve(store !== undefined);
    if (!store) return;
    const setItem = (_: string, text?: string): Promise<void> => store.update(key, () => [[key, text]]);
    this.storage = withEviction({ getItem: async () => await store.get(key) as string | undefined, setItem, removeItem: setItem }, evictionSteps);
    this.loading = this.load(this.storage);
  }

  get hasStore(): boolean {
    return this.storage !== undefined;
  }

  /** Once the record is loaded, this starts its write at once, so that the write precedes the store's later operations. */
  change(changed: (state: Logouts) => Partial<Logouts>): void {
    if (this.loading) return void this.loading.then(() => this.change(changed));
    const next = { ...this.state, ...changed(this.state) };
    if (JSON.stringify(next) === JSON.stringify(this.state)) return;
    this.state = next;
    this.saved = this.save();
  }

  /** Like `saved`, but repeats a write that has failed. */
  async confirm(): Promise<boolean> {
    return await this.saved || (this.saved = this.save());
  }

  /** Reads the keychain's copy. Call it once the keychain can be read, and before any change. It never rejects. */
  loadCopy(copy: LoginItem): Promise<void> | undefined {
    if (!this.storage) return undefined;
    this.copy ??= copy;
    return this.loadingCopy ??= inTime(Promise.resolve(copy.read())).then((text) => {
      this.mayHaveCopy = Boolean(text);
      this.copyNumber = parseRecord(text)?.number ?? 0;
      this.adoptIfNewer(text);
    }).catch((thrown) => {
      this.mayHaveCopy = true;
      warn(`this device's keychain can't tell whether a logout is unfinished: ${asError(thrown).message}`);
    }).then(() => {
      if (this.mayHaveCopy) this.saved = this.save();
    });
  }

  /** If the store could not be read at the start, waits until it can, and returns its record unless the copy was newer. */
  async missedAtStart(): Promise<Logouts | undefined> {
    for (let failures = 1; this.firstReadFailed && !this.signal.aborted; failures++) {
      try {
        const record = parseRecord(await this.reread());
        return record && record.number >= this.copyNumber ? record.state : undefined;
      } catch (thrown) {
        if (this.rereading) throw thrown; // the record is damaged
        await sleep(retryBackoff.after(failures), this.signal, this.lifecycle).catch(() => undefined); // the client was closed
      }
    }
    return undefined;
  }

  private reread(): Promise<string | null | undefined> {
    return this.rereading ??= Promise.resolve(this.storage!.getItem(key)).catch((thrown: unknown) => {
      this.rereading = undefined;
      throw thrown;
    });
  }

  private async load(storage: KeyValueStorage): Promise<void> {
    try {
      this.adoptIfNewer(await storage.getItem(key));
    } catch (thrown) {
      this.firstReadFailed = true;
      warn(`this device's store can't tell whether a logout is unfinished: ${asError(thrown).message}`);
    }
    this.loading = undefined;
  }

  private adoptIfNewer(text: string | null | undefined): void {
    const record = parseRecord(text);
    if (!record || record.number < this.number) return;
    this.state = record.state;
    this.number = record.number;
  }

  private async save(): Promise<boolean> {
    const { state, storage } = this;
    if (!storage) return false;
    const number = this.number = Math.max(this.number + 1, Date.now()); // also above that of a record that could not be read
    const text = JSON.stringify({ format: 1, number, ...state });
    const isEmpty = state.signedOut.length === 0 && state.deleting.length === 0 && !state.erasing;
    try {
      if (this.firstReadFailed) await this.reread(); // before it is overwritten
      await (isEmpty && !this.mayHaveCopy ? storage.removeItem(key) : storage.setItem(key, text));
    } catch (thrown) {
      this.retryLater(number, thrown);
      return number === this.number ? this.saveCopy(text) : this.saved;
    }
    if (this.mayHaveCopy && number === this.number) void this.removeCopy(number);
    else this.failures = 0;
    return true;
  }

  private async saveCopy(text: string): Promise<boolean> {
    if (!this.copy) return false;
    this.mayHaveCopy = true;
    try {
      await inTime(this.copy.write(text));
      return true;
    } catch (thrown) {
      warn(`this device's keychain can't record a logout: ${asError(thrown).message}`);
      return false;
    }
  }

  private async removeCopy(number: number): Promise<void> {
    try {
      await inTime(this.copy!.write(null));
    } catch (thrown) {
      return this.retryLater(number, thrown);
    }
    if (number !== this.number) return;
    this.mayHaveCopy = false;
    this.saved = this.save(); // removes an empty record
  }

  private retryLater(number: number, failure: unknown): void {
    warn(`the record of logouts can't be updated on this device: ${asError(failure).message}`);
    sleep(retryBackoff.after(++this.failures), this.signal, this.lifecycle).then(() => {
      if (number === this.number && !this.signal.aborted) this.saved = this.save();
    }, () => undefined); // the client was closed
  }
}

function parseRecord(text: string | null | undefined): { number: number; state: Logouts } | undefined {
  const { format, number = 0, signedOut, deleting, erasing } = JSON.parse(text ?? "{}") as Logouts & { format?: number; number?: number };
  if (format !== 1) return undefined;
  return { number, state: { signedOut: [...signedOut], deleting: deleting.map(({ store, user }) => ({ store, user })), erasing } };
}
