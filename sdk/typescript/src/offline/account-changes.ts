import type { Login, SignupResult } from "../auth.js";
import { asError, KalamError } from "../errors.js";
import type { Settings } from "../options.js";
import type { WireTokens } from "../wire.js";
import { GuardedStore, silenceMs } from "./guarded-store.js";
import { PendingLogouts } from "./pending-logouts.js";
import { SavedLogin } from "./saved-login.js";
import type { Account, Session } from "./session.js";
import type { KeyValueStorage, Store } from "./store.js";

/** The parts of the client that a change of the account needs. */
export interface AccountHost {
  settings: Settings;
  login: Login;
  /** Aborts when the client is closed. */
  signal: AbortSignal;
  /** Where the login is saved. */
  storage: KeyValueStorage | undefined;
  /** Whether unfinished logouts are saved for the next start. */
  savesLogouts: boolean;
  /** Returns the function that opens stores, or false if there is none. */
  stores(): false | ((name: string) => Store);
  /** Reports whether a store's user has signed in since the start. */
  wasOpened(name: string): boolean;
  /** Returns the last user's session, and makes the client forget it. */
  takeSession(): Session | undefined;
  /** The logout of a client without a store. */
  endLogin(): Promise<void>;
}

/** Returns the name of an account's store. */
export function storeName(settings: Settings, account: Account): string {
  return `kalamdb ${settings.url} ${account.created_at ?? "-"} ${account.id}`;
}

/** Logs out, upgrades a guest, and deletes the stores of users who have logged out. */
export class AccountChanges {
  readonly savedLogin: SavedLogin | undefined;
  /** Resolves when the last deletion of a store has ended. A store is opened only after that. */
  wiping: Promise<void> | undefined;
  private readonly pendingLogouts: PendingLogouts | undefined;

  constructor(private readonly host: AccountHost) {
    const { settings, login, signal, storage } = host;
    if (!storage) return;
    const saved = this.savedLogin = new SavedLogin(storage, settings, login);
    if (host.savesLogouts) {
      this.pendingLogouts = new PendingLogouts(storage, {
        settings, login, signal, logout: () => this.logout(), deleteStore: (name) => this.deleteUnusedStore(name),
      });
    }
    const { onTokens } = settings;
    settings.onTokens = (tokens) => {
      saved.save(tokens);
      return onTokens?.(tokens);
    };
  }

  /** The store's user has signed in again. */
  cancelDeletion(name: string): void {
    this.pendingLogouts?.cancelDeletion(name);
  }

  async logout(): Promise<void> {
    const { host } = this;
    if (host.login.loading) await host.login.loginRead(); // the saved login is the one to end
    const session = host.takeSession();
    const wiped = session?.destroy(new KalamError("AUTH_REQUIRED", "the user logged out before the write was confirmed"));
    this.wiping = wiped?.catch(() => undefined); // reported below
    if (session) this.pendingLogouts?.trackDeletion(storeName(host.settings, session.account), wiped!);
    const ended = this.pendingLogouts?.track(() => host.endLogin()) ?? host.endLogin();
    const results = await Promise.allSettled([this.savedLogin?.confirmRemoval(), wiped, ended]);
    for (const result of results) if (result.status === "rejected") throw asError(result.reason);
  }

  /** Calls `request`. If an earlier call has already upgraded the guest, it logs in with the new password. */
  async upgrade(account: Account | undefined, email: string, password: string, request: () => Promise<SignupResult>): Promise<SignupResult> {
    const accept = this.host.login.expect();
    try {
      return await request();
    } catch (error) {
      if (!account || (error as KalamError).code !== "INVALID_CREDENTIALS") throw error;
      // An upgrade ends the guest's login. Another account would leave the unsent writes behind.
      const login = await this.host.login.send<WireTokens>("login", { user: email, password });
      if (login.user.id !== account.id || login.user.created_at !== account.created_at) throw error;
      return accept(login);
    }
  }

  private async deleteUnusedStore(name: string): Promise<void> {
    const open = this.host.stores();
    if (!open || this.host.wasOpened(name)) return;
    const deletion = new GuardedStore(() => open(name), silenceMs, this.wiping).destroy();
    this.wiping = deletion.catch(() => undefined); // reported below
    await deletion;
  }
}
