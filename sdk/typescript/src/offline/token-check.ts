import { withToken, type Login } from "../auth.js";
import { KalamError } from "../errors.js";
import type { Auth } from "../options.js";
import { tokenOwner } from "../token-owner.js";

/**
 * Wraps credentials that can't be read offline, so that the client never uses a token of anyone but
 * `user` with that user's store. Each new token costs one request.
 *
 * `onOwner` gets an error if nobody or someone else is signed in, and undefined for each token of `user`. A
 * token that names another owner than the earlier ones is someone else's until the server says otherwise.
 * `onToken` first gets that name, even without a network.
 */
export function checkedTokens(
  auth: Auth | undefined, user: string | undefined, login: () => Login, onOwner: (error: KalamError | undefined) => void,
  onToken: (owner: string) => void,
): Auth | undefined {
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
  const otherUser = (who: string): KalamError => {
    const error = new KalamError("AUTH_REQUIRED", `the token belongs to ${who}, but the option user is "${user}"; create a new client for each user`);
    onOwner(error);
    return error;
  };
  /** Returns undefined for an expired token. */
  const idOf = (token: string): Promise<string | undefined> => login().me(withToken(token)).then(({ id }) => String(id), (thrown: KalamError) => {
    if (thrown.code !== "TOKEN_EXPIRED") throw thrown;
    return undefined;
  });
  let confirmed: string | undefined; // the last token that the server has confirmed
  let expectedOwner: string | undefined;
  return {
    checkUser: !("getToken" in auth) || auth.checkUser !== false,
    async getToken(expired) {
      const token = await fetchToken(expired);
      if (!token) {
        onOwner(new KalamError("AUTH_REQUIRED", "getToken did not return a token, so nobody is signed in"));
        return token;
      }
      const owner = tokenOwner(token);
      onToken(owner);
      if (owner !== (expectedOwner ??= owner)) otherUser("someone else");
      else if (confirmed) onOwner(undefined);
      if (token === confirmed) return token;
      const id = await idOf(token);
      if (id === undefined) return token; // it opens nothing, and the client asks for another
      if (id !== user) {
        if (!confirmed) expectedOwner = undefined;
        throw otherUser(`"${id}"`);
      }
      confirmed = token;
      expectedOwner = owner;
      onOwner(undefined);
      return token;
    },
  };
}
