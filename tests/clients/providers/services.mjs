// The outside services of a public app, on loopback ports: a sign-in provider, a mail server and a push service.
import { createECDH, createPublicKey, generateKeyPairSync, randomBytes, randomUUID, verify } from "node:crypto";
import { buffer, text } from "node:stream/consumers";
import ece from "http_ece";
import Provider from "oidc-provider";
import { SMTPServer } from "smtp-server";
import { until } from "../../../sdk/typescript/test/server.mjs";
import { listen } from "./listen.mjs";

export const client = { client_id: "notes", client_secret: "the secret of the client in tests" };

/**
 * Starts oidc-provider. The user "ana" has the verified address ana@example.com, and "ana?" has the
 * same one unverified. Call `register` with the callback's URL before the first sign-in.
 */
export async function startProvider(t) {
  const server = await listen(t);
  const register = (callback) => {
    const provider = new Provider(server.url, {
      jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
      clients: [{ ...client, redirect_uris: [callback] }],
      cookies: { keys: ["a key for the cookies of tests"] },
      pkce: { required: () => true },
      claims: { email: ["email", "email_verified"], profile: ["name", "picture"] },
      findAccount: (_, sub) => ({
        accountId: sub,
        claims: () => ({
          sub, email: `${sub.replace("?", "")}@example.com`, email_verified: !sub.endsWith("?"),
          name: `${sub} Müller`, picture: `${server.url}/${sub}.png`,
        }),
      }),
      features: { devInteractions: { enabled: false } }, // their page loads a font from the internet
      ttl: { AccessToken: 600, IdToken: 600, Interaction: 600, Session: 600, Grant: 600 },
    });
    const handler = provider.callback();
    server.handler = (request, response) =>
      (request.url.startsWith("/interaction/") ? interact(provider, request, response) : handler(request, response));
  };
  return { url: server.url, register };
}

/** Serves the provider's login form. */
async function interact(provider, request, response) {
  const { params } = await provider.interactionDetails(request, response);
  if (request.method === "GET") {
    response.setHeader("Content-Type", "text/html");
    return response.end(`<form method="post"><input name="login" value="${params.login_hint ?? ""}">
      <button>Allow</button><button name="deny">Deny</button></form>`);
  }
  const form = new URLSearchParams(await text(request));
  if (form.has("deny")) return provider.interactionFinished(request, response, { error: "access_denied" });
  const accountId = form.get("login");
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  return provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}

/** Starts an SMTP server. `next(to, pattern)` waits for an unread mail that matches, and returns the match. */
export async function startMail(t) {
  const unread = [];
  const server = new SMTPServer({
    authOptional: true, disabledCommands: ["STARTTLS"], disableReverseLookup: true, closeTimeout: 100,
    onData: (stream, session, done) => text(stream).then((mail) => {
      const body = mail.slice(mail.indexOf("\r\n\r\n")).replaceAll("=\r\n", "");
      unread.push({ to: session.envelope.rcptTo[0].address, body });
      done();
    }, done),
  });
  await new Promise((done) => server.listen(0, "127.0.0.1", done));
  t.after(() => new Promise((done) => server.close(done)));
  return {
    url: `smtp://127.0.0.1:${server.server.address().port}`,
    async next(to, pattern) {
      const mail = await until(() => unread.find((m) => m.to === to && pattern.test(m.body)), `a mail to ${to} with ${pattern}`);
      unread.splice(unread.indexOf(mail), 1);
      return pattern.exec(mail.body)[0];
    },
  };
}

/** Starts a push service. `messages` has those that were signed with their subscription's key, decrypted. */
export async function startPush(t) {
  const server = await listen(t);
  const subscriptions = new Map();
  const messages = [];
  server.handler = async (request, response) => {
    const endpoint = server.url + request.url;
    const s = subscriptions.get(endpoint);
    const body = await buffer(request);
    if (!s) response.statusCode = 410;
    else if (!request.headers.ttl || !isSigned(request.headers.authorization, s.serverKey, server.url)) response.statusCode = 403;
    else {
      const version = request.headers["content-encoding"];
      messages.push({ endpoint, text: String(ece.decrypt(body, { version, privateKey: s.ecdh, authSecret: s.auth })) });
      response.statusCode = 201;
    }
    response.end();
  };
  return {
    host: new URL(server.url).host, messages, subscriptions,
    subscribe(serverKey) {
      const [endpoint, ecdh, auth] = [`${server.url}/${randomUUID()}`, createECDH("prime256v1"), randomBytes(16).toString("base64url")];
      const p256dh = ecdh.generateKeys("base64url");
      subscriptions.set(endpoint, { serverKey, ecdh, auth });
      return { endpoint, expirationTime: null, keys: { p256dh, auth } };
    },
  };
}

/** Checks an Authorization header as RFC 8292 describes. */
function isSigned(header, serverKey, origin) {
  const [, signed, claims, signature, k] = /^vapid t=([\w-]+\.([\w-]+))\.([\w-]+), ?k=([\w-]+)$/.exec(header) ?? [];
  if (k !== serverKey) return false;
  const point = Buffer.from(k, "base64url");
  const key = createPublicKey({ format: "jwk", key: {
    kty: "EC", crv: "P-256", x: point.toString("base64url", 1, 33), y: point.toString("base64url", 33),
  } });
  const { aud, exp } = JSON.parse(Buffer.from(claims, "base64url"));
  const left = exp - Date.now() / 1000;
  return aud === origin && left > 0 && left <= 24 * 3600 &&
    verify("sha256", Buffer.from(signed), { key, dsaEncoding: "ieee-p1363" }, Buffer.from(signature, "base64url"));
}
