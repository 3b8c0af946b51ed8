import { foreignErrors, KalamError } from "./errors.js";
import { Http, type Credentials } from "./http.js";
import { Listeners } from "./listeners.js";
import type { Auth, Settings, Tokens } from "./options.js";
import type { User, WireTokens } from "./wire.js";

/** How long before its end a token is renewed, at most a fifth of its life. */
const renewAheadMs = 30_000;

/** A new account. */
export interface SignupResult extends User {
  /** The server's warnings, for example that no verification mail was sent. */
  warnings: string[];
}

/** Who is signed in. `error` says why the server has ended the login. */
export interface AuthState {
  user: User | undefined;
  error?: KalamError | undefined;
}

/** Keeps the access token: however many requests find it expired, one renews it. */
export class Login implements Credentials {
  /** Sends requests with the token. */
  readonly http: Http;
  readonly changes = new Listeners();
  /** Undefined until it is known. */
  state: AuthState | undefined;
  /** Resolves when a saved login has been read. */
  loading: Promise<void> | undefined;
  tokens: Tokens | undefined;
  private given = ""; // the last token of getToken
  private renewAt = Infinity;
  private running: Promise<string> | undefined;

  constructor(
    private readonly settings: Settings,
    public auth: Auth | undefined,
  ) {
    this.http = new Http(settings, this);
    if (!auth || "tokens" in auth) this.adopt(auth?.tokens);
  }

  get renewable(): boolean {
    const a = this.auth;
    return a !== undefined && !("token" in a);
  }

  get refreshable(): boolean {
    return this.renewable && !("getToken" in this.auth!);
  }

  /** Replaces the login with tokens from elsewhere, or with none. */
  adopt(tokens: Tokens | undefined): void {
    this.auth = tokens && { tokens };
    this.keep(tokens);
  }

  announce(user: User | undefined, error?: KalamError): void {
    if (this.state && JSON.stringify(this.state.user) === JSON.stringify(user)) return;
    this.state = { user, error };
    this.changes.emit();
  }

  async token(expired?: string): Promise<string | undefined> {
    if (this.loading) await this.loading;
    const a = this.auth;
    if (a === undefined) return undefined;
    if ("token" in a) return a.token;
    const now = "getToken" in a ? this.given : this.tokens?.accessToken;
    if (now && now !== expired && Date.now() < this.renewAt) return now;
    this.running ??= this.renew().catch((e) => this.refused(e, a)).finally(() => (this.running = undefined));
    return this.running;
  }

  /** Ends the login if the server has refused it and it has not been replaced since. Throws `e`. */
  private refused(e: unknown, auth: Auth | undefined): never {
    if (isRefusal(e) && auth === this.auth) {
      const had = this.tokens;
      this.tokens = undefined;
      if (had) this.settings.onTokens(undefined);
      this.announce(undefined, e);
    }
    throw e;
  }

  async login(user: string, password: string): Promise<User> {
    const t = await this.post("login", { user, password });
    this.auth = { tokens: t }; // with the password it would undo a logout everywhere
    this.store(t);
    return t.user;
  }

  async signup(user: string, password: string, email?: string): Promise<SignupResult> {
    const w = await this.send<WireTokens & { warnings?: string[] }>("signup", { user, password, email });
    const t = this.tokensOf(w);
    this.auth = { tokens: t };
    this.store(t);
    return { ...t.user, warnings: w.warnings ?? [] };
  }

  async changePassword(current: string, password: string): Promise<void> {
    const t = this.tokensOf(await this.send<WireTokens>("password", { current, password }, false));
    await this.running?.catch(() => undefined); // it would overwrite the new tokens
    this.auth = this.auth && "password" in this.auth ? { ...this.auth, password } : { tokens: t };
    this.store(t);
  }

  /** Posts a request that changes an account, and so must not be repeated automatically. */
  send<T>(what: string, json: unknown, anonymous = true): Promise<T> {
    return this.http.json<T>({ method: "POST", path: `/v1/api/auth/${what}`, json, anonymous, repeatable: false });
  }

  async refresh(): Promise<User> {
    const auth = this.auth;
    const refresh = this.tokens?.refreshToken;
    if (!refresh) {
      throw new KalamError("AUTH_REQUIRED", "there is no login to refresh; log in first");
    }
    const t = await this.post("refresh", { refresh_token: refresh })
      .catch((e) => this.refused(e, auth && "password" in auth ? undefined : auth));
    if (auth === this.auth) this.store(t);
    else if (t.user.id !== this.tokens?.user.id) throw new KalamError("AUTH_REQUIRED", "logged out");
    return t.user;
  }

  async logout(): Promise<void> {
    const t = this.tokens;
    this.auth = undefined;
    this.given = "";
    this.store(undefined);
    if (t) {
      await this.http.send({
        method: "POST", path: "/v1/api/auth/logout", anonymous: true,
        headers: { Authorization: `Bearer ${t.accessToken}` },
        json: { refresh_token: t.refreshToken }, brief: true,
      }, () => undefined);
    }
  }

  private async renew(): Promise<string> {
    const a = this.auth;
    if (a && "getToken" in a) {
      this.given = (await a.getToken(this.given || undefined)) ?? "";
      if (!this.given) throw new KalamError("AUTH_REQUIRED", "getToken did not return a token");
      if (this.state?.error) {
        this.state = undefined; // someone has signed in at the provider
        this.changes.emit();
      }
      return this.given;
    }
    const password = a && "password" in a ? a : undefined;
    if (this.tokens?.refreshToken) {
      try {
        await this.refresh();
        return this.tokens.accessToken;
      } catch (e) {
        if (!isRefusal(e) || !password) throw e;
      }
    }
    if (!password) throw this.state?.error ?? new KalamError("AUTH_REQUIRED", "the login has expired; log in again");
    const t = await this.post("login", { user: password.user, password: password.password });
    this.store(t);
    return t.accessToken;
  }

  private async post(what: string, json: unknown): Promise<Tokens> {
    const w = await this.http.json<WireTokens>({
      method: "POST", path: `/v1/api/auth/${what}`, json, anonymous: true, repeatable: true,
      brief: true,
    });
    return this.tokensOf(w);
  }

  private tokensOf(w: WireTokens): Tokens {
    return {
      accessToken: w.access_token,
      refreshToken: w.refresh_token || this.tokens?.refreshToken || "",
      expiresAt: new Date(w.expires_at),
      refreshExpiresAt: new Date(w.refresh_expires_at),
      user: w.user,
    };
  }

  private store(t: Tokens | undefined): void {
    this.keep(t);
    this.settings.onTokens(t);
  }

  private keep(t: Tokens | undefined): void {
    this.tokens = t;
    const left = new Date(t?.expiresAt ?? 0).getTime() - Date.now();
    // When clocks differ it is left to the server to say that a token has expired.
    this.renewAt = left > 0 ? Date.now() + left - Math.min(renewAheadMs, left / 5) : Infinity;
    this.announce(t?.user);
  }
}

/** Reports whether the server has refused the credentials. */
export function isRefusal(e: unknown): e is KalamError {
  return e instanceof KalamError && /^(INVALID_CREDENTIALS|TOKEN_EXPIRED|AUTH_REQUIRED)$/.test(e.code) && !foreignErrors.has(e);
}
