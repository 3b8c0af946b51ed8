/** Sends statements straight to the nodes of a cluster. */
import { KalamError } from "./errors.js";

const sqlPath = "/v1/api/sql";

/**
 * Returns a `fetch` for `createClient` that sends statements straight to the node that leads the
 * shard of their user or group. `nodeUrls` lists the `cluster.advertise_url` of the nodes that may
 * get them, with their credentials.
 *
 * It ignores all other addresses, and those with http if the client's URL has https. It follows no
 * redirects from a node, for which `send` must support `redirect: "manual"`. React Native's `fetch`
 * does not, so this function throws there. If a node fails, the client retries at its own URL.
 *
 * @example
 * createClient({ url, fetch: directFetch(["https://db1.example.com", "https://db2.example.com"]) });
 */
export function directFetch(
  nodeUrls: readonly string[], send: typeof fetch = (input, init) => globalThis.fetch(input, init),
): typeof fetch {
  if ((globalThis as { navigator?: { product?: string } }).navigator?.product === "ReactNative") {
    throw new KalamError("UNSUPPORTED",
      "React Native follows redirects with the credentials; omit directFetch, and route on X-Kalam-Node in a proxy");
  }
  const allowed = new Set(nodeUrls.map((text) => {
    const url = normalize(text);
    if (url !== undefined) return url;
    throw new KalamError("INVALID_PARAMETER",
      "a node's URL is not valid; use one such as https://db1.example.com, without credentials or a query");
  }));
  // The client's URL is part of the key, because clients of several clusters may share this function.
  const urlOfNode = new Map<string, string>();

  return async (input, init) => {
    if (typeof input !== "string" || !input.endsWith(sqlPath)) return send(input, init);
    const direct = urlOfNode.get(`${new Headers(init?.headers).get("X-Kalam-Node")} ${input}`);
    const response = await (direct === undefined ? send(input, init) : sendDirect(send, direct, init));
    const node = response.headers.get("X-Kalam-Node") ?? "";
    if (/^\d{1,5}$/.test(node)) {
      const url = normalize(response.headers.get("X-Kalam-Node-URL") ?? "") ?? "";
      if (allowed.has(url) && (url.startsWith("https:") || input.startsWith("http:"))) urlOfNode.set(`${node} ${input}`, url);
      else urlOfNode.delete(`${node} ${input}`);
    }
    return response;
  };
}

/** Rejects unless a KalamDB server responds, so that the client retries without the hint. */
async function sendDirect(send: typeof fetch, url: string, init: RequestInit | undefined): Promise<Response> {
  let response: Response;
  try {
    response = await send(url + sqlPath, { ...init, redirect: "manual" });
  } catch (cause) {
    if (init?.signal?.aborted) throw cause;
    throw new KalamError("UNREACHABLE", `cannot connect to ${url}; check that the node is running`, { cause });
  }
  if (response.status === 200 || (response.status >= 400 && await isServerError(response.clone()))) return response;
  await response.body?.cancel();
  throw new KalamError("UNREACHABLE", `${url} did not respond as a KalamDB node; check its cluster.advertise_url`);
}

async function isServerError(response: Response): Promise<boolean> {
  const body = await response.json().catch(() => undefined) as { status?: unknown; error?: { retryable?: unknown } } | undefined;
  return body?.status === "error" && typeof body.error?.retryable === "boolean";
}

/** Returns an http or https URL in its normal form, or undefined for anything else. */
function normalize(text: string): string | undefined {
  try {
    const { href, protocol, username, password } = new URL(text);
    if (!/^https?:$/.test(protocol) || username || password || /[?#]/.test(href)) return undefined;
    return href.replace(/\/+$/, "");
  } catch {
    return undefined;
  }
}
