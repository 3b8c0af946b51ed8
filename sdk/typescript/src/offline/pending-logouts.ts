import { isRefusal, withToken, type Login } from "../auth.js";
import { Backoff, sleep } from "../backoff.js";
import { asError } from "../errors.js";
import type { Settings, Tokens } from "../options.js";
import { warn } from "../warn.js";
import type { WireTokens } from "../wire.js";
import { inTime, LoginItem } from "./login-item.js";
import type { KeyValueStorage } from "./store.js";

const retryBackoff = new Backoff(1_000, 30_000);
/** Some releases of iOS refuse larger values. A new login needs the network, so more than one logout rarely waits. */
const maxBytes = 2_000;

/** The parts of the client that complete a logout. */
export interface LogoutHost {
  settings: Settings;
  login: Login;
  /** Aborts when the client is closed. */
  signal: AbortSignal;
  /** Ends the client's login. */
  logout(): Promise<void>;
}

/**
 * Completes logouts that had no network, or during which the app was ended. The server sends a phone's
 * push messages until the login ends.
 *
 * It saves their refresh tokens in an item of their own, from which no client takes a login. A token is
 * used only to get the access token that the logout route needs.
 */
export class PendingLogouts {
  private readonly item: LoginItem;
  private readonly refreshTokens = new Set<string>();
  /** The item has been read, so that `refreshTokens` has those of earlier starts. */
  private loaded = false;
  /** The read that is in progress, or has succeeded. */
  private reading: Promise<void> | undefined;
  private unsaved = false;
  private running = false;

  constructor(storage: KeyValueStorage, private readonly host: LogoutHost) {
    this.item = new LoginItem(storage, `kalamdb-logouts ${host.settings.url}`);
    void Promise.resolve(host.login.loading).then(() => this.run());
  }

  /** Saves a login's token, because the app may be ended before its logout. It never rejects. */
  async add({ refreshToken }: Tokens): Promise<void> {
    if (!refreshToken) return;
    this.refreshTokens.add(refreshToken);
    await this.load(); // or the write would drop the tokens of earlier starts
    await this.save();
  }

  /** Logs out a login whose token was added, and repeats that later if it fails. */
  async end({ accessToken, refreshToken }: Tokens): Promise<void> {
    try {
      await this.host.login.send("logout", {}, withToken(accessToken)).then(() => this.refreshTokens.delete(refreshToken), (thrown) => {
        if (!isRefusal(thrown)) throw thrown;
        return this.endLogin(refreshToken);
      });
      await this.save();
    } finally {
      void this.run();
    }
  }

  /** Retries until nothing is left to do, or the client is closed. Waking the client ends a wait. */
  private async run(): Promise<void> {
    if (this.running) return;
    this.running = true;
    for (let failures = 0; !this.host.signal.aborted; failures++) {
      await this.load();
      for (const token of this.refreshTokens) await this.endLogin(token).catch(() => undefined); // it is tried again
      if (this.unsaved) await this.save();
      if (this.loaded && !this.unsaved && this.refreshTokens.size === 0) break;
      await sleep(retryBackoff.after(failures + 1), this.host.signal, this.host.settings.lifecycle).catch(() => undefined); // closed
    }
    this.running = false;
  }

  /** Ends a login whose access token is unknown or has expired. */
  private async endLogin(token: string): Promise<void> {
    const { login, signal } = this.host;
    try {
      const { access_token } = await login.send<WireTokens>("refresh", { refresh_token: token }, { brief: true, signal });
      await login.send("logout", {}, { ...withToken(access_token), signal });
    } catch (thrown) {
      if (!isRefusal(thrown)) throw thrown;
      if (thrown.code === "ACCOUNT_SUSPENDED") return; // the login may work again; after other refusals it has ended
    }
    this.refreshTokens.delete(token);
    this.unsaved = true;
  }

  private load(): Promise<void> {
    return this.reading ??= inTime(Promise.resolve(this.item.read())).then((text) => {
      const refreshTokens = parseTokens(text);
      const added = [...this.refreshTokens];
      this.refreshTokens.clear(); // to keep the newest last
      for (const token of [...refreshTokens, ...added]) this.refreshTokens.add(token);
      this.unsaved ||= added.length > 0;
      this.loaded = true;
      // The app was ended before the login itself was removed.
      const { login, logout, signal } = this.host;
      if (!signal.aborted && refreshTokens.includes(login.tokens?.refreshToken ?? "")) logout().catch((thrown) => warn(asError(thrown).message));
    }, (thrown) => {
      this.reading = undefined;
      warn(`unfinished logouts can't be read on this device: ${asError(thrown).message}`);
    });
  }

  /** Writes the newest tokens that fit. The others are retried only while the app runs. */
  private async save(): Promise<void> {
    const refreshTokens = [...this.refreshTokens];
    const text = (): string => JSON.stringify({ format: 1, refreshTokens });
    while (refreshTokens.length > 1 && text().length > maxBytes) refreshTokens.shift();
    this.unsaved = false;
    await inTime(this.item.write(refreshTokens.length > 0 ? text() : null)).catch((thrown) => {
      this.unsaved = true;
      warn(`an unfinished logout can't be saved on this device: ${asError(thrown).message}`);
    });
  }
}

function parseTokens(text: string | null | undefined): string[] {
  try {
    return (JSON.parse(text ?? "") as { refreshTokens: unknown[] }).refreshTokens.filter((token) => typeof token === "string");
  } catch {
    return []; // none, or damaged
  }
}
