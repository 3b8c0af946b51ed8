// Runs oidc-provider on a loopback port, and signs in to it as a browser app would.
import { createHash, generateKeyPairSync, randomUUID } from "node:crypto";
import Provider from "oidc-provider";
import { listen } from "./listen.mjs";

const keyTypes = {
  RS256: ["rsa", { modulusLength: 2048 }],
  PS256: ["rsa", { modulusLength: 2048 }],
  ES256: ["ec", { namedCurve: "P-256" }],
  ES384: ["ec", { namedCurve: "P-384" }],
  EdDSA: ["ed25519", {}],
};

function newKey(alg) {
  const { privateKey } = generateKeyPairSync(...keyTypes[alg]);
  return { ...privateKey.export({ format: "jwk" }), kid: randomUUID() };
}

export const api = "https://chat.example/api";
export const clientId = "chat-app";
const redirectUri = "https://chat.example/callback"; // never requested

/** Starts a provider that signs with one algorithm. Its access tokens last `seconds`. */
export async function startOIDC(t, alg, seconds = 600) {
  const server = await listen(t);
  const rotate = () => {
    server.handler = new Provider(server.url, {
      jwks: { keys: [newKey(alg)] },
      clients: [{
        client_id: clientId, token_endpoint_auth_method: "none", redirect_uris: [redirectUri],
        id_token_signed_response_alg: alg,
      }],
      cookies: { keys: ["a key for the cookies of tests"] },
      enabledJWA: { idTokenSigningAlgValues: [alg] },
      findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub }) }),
      ttl: { AccessToken: seconds, IdToken: 600, Interaction: 600, Session: 600, Grant: 600 },
      features: {
        resourceIndicators: {
          useGrantedResource: () => true,
          getResourceServerInfo: (_, audience) =>
            ({ audience, scope: "chat", accessTokenFormat: "jwt", jwt: { sign: { alg } } }),
        },
      },
    }).callback();
  };
  rotate();
  return { server, rotate, signIn: (login, resource = api) => signIn(server.url, login, resource) };
}

/** Runs the authorization code flow with PKCE. Without a resource, the access token is opaque. */
async function signIn(issuer, login, resource) {
  const cookies = new Map();
  const visit = async (url, form) => {
    const response = await fetch(new URL(url, issuer), {
      method: form ? "POST" : "GET", body: form && new URLSearchParams(form), redirect: "manual",
      headers: { Cookie: [...cookies.values()].join("; ") },
    });
    for (const cookie of response.headers.getSetCookie()) cookies.set(cookie.split("=")[0], cookie.split(";")[0]);
    const body = await response.text();
    if (response.status >= 400) throw new Error(`${url}: ${response.status} ${body}`);
    return response.headers.get("Location") ?? body;
  };
  const verifier = randomUUID() + randomUUID();
  let next = await visit(`/auth?${new URLSearchParams({
    client_id: clientId, redirect_uri: redirectUri, response_type: "code", scope: "openid chat",
    code_challenge: createHash("sha256").update(verifier).digest("base64url"), code_challenge_method: "S256",
    ...(resource && { resource }),
  })}`);
  for (const form of [{ prompt: "login", login, password: "any" }, { prompt: "consent" }]) {
    if (next.startsWith(redirectUri)) throw new Error(`the sign-in ended early: ${next}`);
    next = await visit(await visit(next, form));
  }
  return JSON.parse(await visit("/token", {
    grant_type: "authorization_code", code: new URL(next).searchParams.get("code"),
    client_id: clientId, redirect_uri: redirectUri, code_verifier: verifier,
  }));
}
