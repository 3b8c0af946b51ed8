import type { Login, LoginStorage } from "../auth.js";
import { Backoff } from "../backoff.js";
import { asError, KalamError } from "../errors.js";
import type { Settings, Tokens } from "../options.js";
import { claimsOf } from "../token-owner.js";
import { warn } from "../warn.js";
import type { User } from "../wire.js";
import { inTime, isPromise, LoginItem } from "./login-item.js";
import type { KeyValueStorage } from "./store.js";

const retryBackoff = new Backoff(500, 30_000);

/** The device's record of logouts, which outlasts a storage that can't be written. */
export interface LogoutHistory {
  /** Resolves when the record has been read. */
  loading: Promise<void> | undefined;
  /** Reads the part of the record that is in the login's storage, once that works. It never rejects. */
  loadCopy(): Promise<void> | undefined;
  /** Resolves when the last logout is recorded, so that the login may be removed. */
  recorded(): Promise<unknown>;
  /** Reports whether the login that was found at the start must not be used. */
  rejects(tokens: Tokens): boolean;
  /** Called when the storage has the current login, or none. */
  onSaved(): void;
}

/**
 * Keeps a client's login in a storage, and follows what other tabs do with it.
 *
 * A phone's keychain fails while it is locked, and a guest has no other credential. So until a read
 * has succeeded, the user is unknown: `login.loading` stays set, and everything that could replace
 * the login reads again first, and fails if that does. Failed reads and writes are also retried on
 * a timer, and when the client wakes or pauses.
 */
export class SavedLogin implements LoginStorage {
  readError: KalamError | undefined;
  /** A browser's storages are synchronous. */
  readonly isOnPhone: boolean;
  /** The users whose login the next start may find. A phone's write may take effect although it fails, or takes too long. */
  possibleUsers: User[] = [];
  private readonly item: LoginItem;
  /** The text that this tab last read or wrote, or wants to write. */
  private known: string | null = null;
  /** Set until the first read has succeeded. It ends `login.loading`. */
  private endLoading: (() => void) | undefined;
  private reading: Promise<void> | undefined;
  /** The storage does not have `known` yet. */
  private unsaved = false;
  private writing: Promise<void> | undefined;
  /** The read that decides whether the latest tokens are written. */
  private comparing: Promise<void> | undefined;
  private failures = 0;
  private retries: AbortController | undefined;
  private closed = false;

  constructor(storage: KeyValueStorage, private readonly settings: Settings, private readonly login: Login, private readonly history: LogoutHistory) {
    this.item = new LoginItem(storage, `kalamdb-login ${settings.url}`);
    login.loginStorage = this;
    globalThis.addEventListener?.("storage", this.onStorage);
    const text = this.item.read();
    this.isOnPhone = isPromise(text) || globalThis.navigator?.product === "ReactNative";
    if (!isPromise(text) && !(this.isOnPhone && history.loading)) {
      this.adopt(text ?? null, true);
      history.onSaved();
      return;
    }
    login.state = undefined;
    login.loading = new Promise((resolve) => (this.endLoading = resolve));
    void this.load(Promise.resolve(text));
  }

  readAgain(): Promise<void> | undefined {
    return this.endLoading && (this.reading ?? this.load(Promise.resolve(this.item.read())));
  }

  /**
   * Using a token that rotates invalidates the saved one. If the refresh id is not saved, and the app
   * is ended before the storage works again, the next start would end the login.
   */
  async beforeRefresh(): Promise<void> {
    await this.comparing;
    await inTime(this.flush()).catch((thrown) => {
      if (claimsOf(this.login.tokens?.refreshToken ?? "")?.kalamdb_refresh) throw unavailable("saved", thrown);
    });
  }

  /** Saves new tokens, or removes those that have ended. */
  save(tokens: Tokens | undefined): void {
    const text = tokens ? JSON.stringify(tokens) : null;
    const loggedOut = !tokens && !this.login.state?.error && !this.login.auth;
    const isNew = tokens && !tokens.refreshId;
    if (loggedOut || (!this.closed && (isNew || this.unsaved))) return this.write(text);
    // Another tab or the next client may have saved a newer login, for example after changing the password.
    const { known } = this;
    const compare = (saved: string | null): void => {
      if (known !== this.known) return; // this client has a newer one
      if (saved === known) this.write(text);
      else if (!this.closed && (!tokens || parseTokens(saved)?.user.id === tokens.user.id)) queueMicrotask(() => this.adopt(saved));
    };
    // An ended login that can't be compared stays, and the server refuses it again at the next start.
    this.comparing = this.read(compare, () => tokens && compare(known));
  }

  /** Calls `signIn` once the storage has its tokens, or they are no longer wanted. After a failure, the storage gets its earlier text back. */
  async saveFirst<T>(tokens: Tokens, isWanted: () => boolean, signIn: () => T): Promise<T> {
    const refuse = (thrown: unknown): never => {
      throw unavailable("saved", thrown);
    };
    try {
      let known: string | null;
      do {
        await this.comparing;
        known = this.known;
        await inTime(this.flush()).catch(refuse); // a retry of that write would undo this one
        if (isWanted()) await inTime(this.writeItem(JSON.stringify(tokens))).catch(refuse);
      } while (known !== this.known); // a later write has undone this one
      return signIn();
    } catch (thrown) {
      this.write(this.known);
      throw thrown;
    }
  }

  /** Resolves when the storage has the logout. Otherwise the removal is retried, but only while the app runs. */
  async confirmRemoval(): Promise<void> {
    await inTime(this.flush()).catch((thrown) => {
      throw unavailable("removed", thrown, "the user may still be signed in after a restart, so unlock the device or free some space, and log out again");
    });
  }

  /** Removes the login only if it still can't be read although the rest of the storage works. */
  async discard(): Promise<void> {
    if (!this.endLoading) return;
    const refuse = (thrown: unknown): never => {
      throw unavailable("removed", thrown, "unlock the device and try again, or clear the app's data in the system's settings");
    };
    await inTime(this.item.checkStorage()).catch(refuse);
    await this.readAgain()?.catch(() => inTime(this.item.discard()).catch(refuse));
    await this.readAgain();
  }

  close(): void {
    this.closed = true;
    this.retries?.abort();
    globalThis.removeEventListener?.("storage", this.onStorage);
    if (this.unsaved) void this.flush();
  }

  private readonly onStorage = (event: StorageEvent): void => {
    if (event.key !== this.item.key && event.key !== null) return;
    if (this.endLoading) void this.readAgain();
    else void this.read((text) => text !== this.known && this.adopt(text));
  };

  /** Waits for a first read. One that succeeds after its time limit still counts. */
  private load(read: Promise<string | null | undefined>): Promise<void> {
    read.catch(() => undefined); // reported below
    const use = (text: string | null | undefined): void => {
      const { endLoading } = this;
      if (!endLoading) return;
      this.endLoading = this.login.loading = this.readError = undefined;
      this.retries?.abort();
      const tokens = parseTokens(text ?? null);
      if (tokens && this.history.rejects(tokens)) {
        this.noteStored(text!);
        this.write(null);
        this.login.adopt(undefined, true);
      } else {
        this.history.onSaved();
        this.adopt(text ?? null, true);
      }
      endLoading();
    };
    const useWithHistory = async (): Promise<void> => {
      const text = await read;
      await this.history.loadCopy();
      use(text);
    };
    const reading = this.reading = Promise.resolve(this.history.loading).then(() => inTime(useWithHistory())).catch((thrown) => {
      this.reading = undefined;
      if (!this.endLoading) return;
      throw unavailable("read", thrown, "unlock the device and try again; if that never helps, discardSavedLogin() gives it up for good");
    });
    reading.catch((error: KalamError) => {
      if (!this.endLoading) return;
      this.retryLater(error);
      if (this.readError) return;
      this.readError = error;
      this.login.changes.emit();
    });
    return reading;
  }

  /** Calls `use` at once if the storage is synchronous. Otherwise it returns a promise. */
  private read(use: (text: string | null) => unknown, onFailure?: () => unknown): Promise<void> | undefined {
    const text = this.item.read();
    if (!isPromise(text)) return void use(text ?? null);
    return inTime(text).then((value) => void use(value ?? null), (thrown) => {
      warn(unavailable("read", thrown).message);
      onFailure?.();
    });
  }

  private write(text: string | null): void {
    this.known = text;
    this.unsaved = true;
    this.writing = undefined;
    void this.flush();
  }

  /** Writes `known` unless that is done or in progress. A storage applies writes in the order of the calls. */
  private flush(): Promise<void> {
    if (!this.unsaved) return Promise.resolve();
    if (this.writing) return this.writing;
    const recorded = this.isOnPhone && this.known === null && this.history.recorded();
    const writing = this.writing = recorded ? recorded.then(() => this.writeItem(this.known)) : this.writeItem(this.known);
    inTime(writing).then(() => {
      if (writing !== this.writing) return;
      this.noteStored(this.known);
      this.failures = 0;
      this.retries?.abort();
      this.history.onSaved();
    }, (thrown) => {
      if (writing !== this.writing) return;
      this.writing = undefined;
      this.retryLater(unavailable("saved", thrown));
    });
    return writing;
  }

  private writeItem(text: string | null): Promise<void> {
    const user = this.isOnPhone && parseTokens(text)?.user;
    if (user && !this.possibleUsers.some(({ id, created_at }) => id === user.id && created_at === user.created_at)) this.possibleUsers.push(user);
    return this.item.write(text);
  }

  private noteStored(text: string | null): void {
    const user = parseTokens(text)?.user;
    this.unsaved = false;
    this.possibleUsers = user ? [user] : [];
  }

  private retryLater(error: Error): void {
    warn(error.message);
    this.retries?.abort();
    if (this.closed) return;
    const retries = this.retries = new AbortController();
    const retry = (): void => {
      retries.abort();
      void (this.readAgain() ?? this.flush());
    };
    const timer = setTimeout(retry, retryBackoff.after(++this.failures));
    const stopListening = this.settings.lifecycle.add(retry);
    retries.signal.addEventListener("abort", () => {
      clearTimeout(timer);
      stopListening();
    });
  }

  private adopt(text: string | null, first?: boolean): void {
    this.known = text;
    this.noteStored(text);
    this.login.adopt(parseTokens(text), first);
  }
}

function unavailable(
  operation: "read" | "saved" | "removed", cause: unknown, advice = "unlock the device or free some space, and try again",
): KalamError {
  return new KalamError("STORAGE_UNAVAILABLE", `the login can't be ${operation} on this device (${asError(cause).message}); ${advice}`, { cause });
}

function parseTokens(text: string | null): Tokens | undefined {
  try {
    const saved = JSON.parse(text ?? "") as Tokens;
    if (typeof saved.accessToken !== "string" || typeof saved.user.id !== "string") return undefined;
    return { ...saved, expiresAt: new Date(saved.expiresAt), refreshExpiresAt: new Date(saved.refreshExpiresAt) };
  } catch {
    return undefined; // none, or damaged: the user signs in again
  }
}
