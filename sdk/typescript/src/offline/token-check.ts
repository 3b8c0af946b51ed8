import { KalamError } from "../errors.js";
import type { Http } from "../http.js";
import type { Auth } from "../options.js";
import type { User } from "../wire.js";

/**
 * Wraps credentials that can't be read offline, so that the client never uses a token of anyone but
 * `user` with that user's store. Each new token costs one request.
 */
export function checkedTokens(auth: Auth | undefined, user: string | undefined, http: () => Http): Auth | undefined {
  if (!auth || !("token" in auth || "getToken" in auth)) return auth;
  if (user === undefined) {
    throw new KalamError("INVALID_PARAMETER", 'with token or getToken, set the option "user" to the id of the signed-in user');
  }
  const fetchToken = async (expired?: string): Promise<string | null | undefined> => {
    try {
      return "token" in auth ? auth.token : await auth.getToken(expired);
    } catch (cause) {
      if (cause instanceof KalamError) throw cause;
      throw new KalamError("UNREACHABLE", `getToken failed, and is tried again: ${String(cause)}`, { cause });
    }
  };
  return {
    async getToken(expired) {
      const token = await fetchToken(expired);
      if (!token) return token;
      try {
        const { id } = await http().json<User>({
          method: "GET", path: "/v1/api/auth/me", anonymous: true, brief: true, headers: { Authorization: `Bearer ${token}` },
        });
        if (id === user) return token;
        throw new KalamError("AUTH_REQUIRED", `the token belongs to "${id}", but the option user is "${user}"; create a new client for each user`);
      } catch (thrown) {
        if ((thrown as KalamError).code === "TOKEN_EXPIRED") return token; // it opens nothing, and the client asks for another
        throw thrown;
      }
    },
  };
}
