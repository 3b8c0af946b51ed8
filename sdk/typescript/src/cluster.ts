/** Sends statements straight to the nodes of a cluster. */
import { KalamError } from "./errors.js";
import type { SocketClass, SocketLike } from "./options.js";
import { TimeLimit } from "./time-limit.js";

const sqlPath = "/v1/api/sql";
const probeEveryMs = 2_000;
const probeTimeoutMs = 5_000;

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
  return followHints(nodeUrls.map(nodeUrl), send, (url, init) => sendDirect(send, url, init));
}

function followHints(
  urls: string[], send: typeof fetch, sendTo: (url: string, init: RequestInit | undefined) => Promise<Response>,
): typeof fetch {
  if ((globalThis as { navigator?: { product?: string } }).navigator?.product === "ReactNative") {
    throw new KalamError("UNSUPPORTED",
      "React Native follows redirects with the credentials; omit directFetch, and route on X-Kalam-Node in a proxy");
  }
  const allowed = new Set(urls);
  // The client's URL is part of the key, because clients of several clusters may share this function.
  const urlOfNode = new Map<string, string>();

  return async (input, init) => {
    if (typeof input !== "string" || !input.endsWith(sqlPath)) return send(input, init);
    const direct = urlOfNode.get(`${new Headers(init?.headers).get("X-Kalam-Node")} ${input}`);
    const response = await (direct === undefined ? send(input, init) : sendTo(direct, init));
    const node = response.headers.get("X-Kalam-Node") ?? "";
    if (/^\d{1,5}$/.test(node)) {
      const url = normalize(response.headers.get("X-Kalam-Node-URL") ?? "") ?? "";
      if (allowed.has(url) && (url.startsWith("https:") || input.startsWith("http:"))) urlOfNode.set(`${node} ${input}`, url);
      else urlOfNode.delete(`${node} ${input}`);
    }
    return response;
  };
}

/**
 * Returns options for `createClient` for a cluster without a load balancer. Statements follow hints,
 * as with `directFetch`. Everything else goes to the first node, and moves to the next whenever its
 * node is down or cut off. All URLs must belong to one cluster.
 *
 * @example
 * createClient({ ...clusterOptions(["https://db1.example.com", "https://db2.example.com"]) });
 */
export function clusterOptions(
  nodeUrls: readonly string[], platform: { fetch?: typeof fetch; WebSocket?: SocketClass } = {},
): { url: string; fetch: typeof fetch; WebSocket?: SocketClass } {
  const { fetch: send = (input, init) => globalThis.fetch(input, init) } = platform;
  const Socket = platform.WebSocket ?? globalThis.WebSocket as unknown as SocketClass | undefined;
  const urls = [...new Set(nodeUrls.map(nodeUrl))];
  const [url] = urls;
  if (url === undefined || urls.some((other) => other.startsWith("https:") !== url.startsWith("https:"))) {
    throw new KalamError("INVALID_PARAMETER", "list at least one node, and use https for all nodes or for none");
  }
  let home = url;
  const leave = (node: string): void => {
    if (node === home) home = urls[(urls.indexOf(node) + 1) % urls.length]!;
  };
  const sendTo = async (node: string, path: string, init: RequestInit | undefined): Promise<Response> => {
    try {
      const response = await (path === sqlPath ? sendDirect(send, node, init) : sendWatched(send, node, path, init));
      if (response.status === 503) leave(node);
      return response;
    } catch (error) {
      if (!init?.signal?.aborted) leave(node);
      throw error;
    }
  };

  class MovingSocket implements SocketLike {
    onopen: SocketLike["onopen"] = null;
    onmessage: SocketLike["onmessage"] = null;
    onclose: SocketLike["onclose"] = null;
    onerror: SocketLike["onerror"] = null;
    readonly send: SocketLike["send"];
    readonly close: SocketLike["close"];

    constructor() {
      const node = home;
      const socket = new Socket!(`${node.replace(/^http/, "ws")}/v1/ws`);
      let open = true;
      const lost = (handler: "onclose" | "onerror") => (event?: unknown): void => {
        stop();
        if (open) leave(node);
        open = false;
        this[handler]?.(event);
      };
      const stop = watch(send, node, lost("onerror"));
      socket.onopen = (event) => this.onopen?.(event);
      socket.onmessage = (event) => this.onmessage?.(event);
      socket.onclose = lost("onclose");
      socket.onerror = lost("onerror");
      this.send = (data) => socket.send(data);
      this.close = (code) => {
        stop();
        open = false;
        socket.close(code);
      };
    }
  }

  const sendHome: typeof fetch = (input, init) =>
    typeof input === "string" && input.startsWith(`${url}/`) ? sendTo(home, input.slice(url.length), init) : send(input, init);
  return {
    url, fetch: followHints(urls, sendHome, (node, init) => sendTo(node, sqlPath, init)), ...(Socket && { WebSocket: MovingSocket }),
  };
}

/**
 * Probes a node until the returned function is called, because a machine that vanishes closes no
 * connections. Any status counts as a response: a node that is busy or stopping is still there.
 */
function watch(send: typeof fetch, url: string, onSilence: () => void): () => void {
  const stopped = new AbortController();
  const probe = async (): Promise<void> => {
    const limit = new TimeLimit(probeTimeoutMs, stopped.signal);
    const responds = await send(`${url}/healthz`, { method: "HEAD", redirect: "manual", signal: limit.signal }).then(() => true, () => false);
    limit.end();
    if (stopped.signal.aborted) return;
    if (responds) timer = setTimeout(probe, probeEveryMs);
    else onSilence();
  };
  let timer = setTimeout(probe, probeEveryMs);
  return () => {
    clearTimeout(timer);
    stopped.abort();
  };
}

/** Waits for a response only while the node responds to probes. */
async function sendWatched(send: typeof fetch, url: string, path: string, init: RequestInit | undefined): Promise<Response> {
  const request = new AbortController();
  const caller = init?.signal;
  caller?.throwIfAborted();
  const abort = (): void => request.abort(caller?.reason);
  const combined = caller && "any" in AbortSignal ? AbortSignal.any([caller, request.signal]) : undefined;
  if (!combined) caller?.addEventListener("abort", abort, { once: true });
  const stop = watch(send, url, abort);
  try {
    const response = await send(url + path, { ...init, redirect: "manual", signal: combined ?? request.signal });
    if (path === sqlPath) await response.clone().arrayBuffer(); // the node can also vanish during the rows
    return response;
  } finally {
    stop();
  }
}

/** Rejects unless a KalamDB server responds, so that the client retries without the hint. */
async function sendDirect(send: typeof fetch, url: string, init: RequestInit | undefined): Promise<Response> {
  let response: Response;
  try {
    response = await sendWatched(send, url, sqlPath, init);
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

function nodeUrl(text: string): string {
  const url = normalize(text);
  if (url !== undefined) return url;
  throw new KalamError("INVALID_PARAMETER",
    "a node's URL is not valid; use one such as https://db1.example.com, without credentials or a query");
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
