// Calls the worker, which handles everything that can be large enough to block the page.
import { KalamError } from "@kalamdb/client";
import type { TaskContext } from "../worker/context";
import type { FromWorker, Task, Tasks, ToWorker } from "../worker/protocol";
import { accessToken, serverUrl, session, sessionState } from "./session";

interface PendingCall {
  resolve(result: unknown): void;
  reject(error: unknown): void;
  onEvent?(event: unknown): void;
}

interface TrustedTypes {
  createPolicy(name: string, rules: { createScriptURL(): string }): { createScriptURL(url: string): string };
}

const scriptUrl = `${serverUrl}/console/worker.js`;
const trustedUrl = (globalThis as { trustedTypes?: TrustedTypes }).trustedTypes
  ?.createPolicy("worker", { createScriptURL: () => scriptUrl }).createScriptURL(scriptUrl) ?? scriptUrl;

const pending = new Map<number, PendingCall>();
let worker: Worker | undefined;
let lastId = 0;

// The worker holds results and a token, so it must not outlive the login.
sessionState.subscribe(() => stopWorker(new KalamError("CANCELLED", "you are signed out")));

function stopWorker(reason: KalamError): void {
  worker?.terminate();
  worker = undefined;
  for (const call of pending.values()) call.reject(reason);
  pending.clear();
}

function post(message: ToWorker, transfer: Transferable[] = []): void {
  worker?.postMessage(message, transfer);
}

function startWorker(): void {
  const { development } = session();
  worker = new Worker(trustedUrl);
  worker.onerror = () => stopWorker(new KalamError("UNREACHABLE", "could not load a part of the console; try again"));
  worker.onmessage = ({ data }: MessageEvent<FromWorker>) => receive(data);
  post({ type: "connect", url: serverUrl, development });
}

function receive(message: FromWorker): void {
  if (message.type === "need token") {
    // Without a token, the worker's request fails with its own error.
    void accessToken(message.expired).catch(() => undefined).then((token) => post({ type: "token", token }));
    return;
  }
  const call = pending.get(message.id);
  if (message.type === "event") return call?.onEvent?.(message.event);
  pending.delete(message.id);
  if (message.type === "result") call?.resolve(message.result);
  else call?.reject(new KalamError(message.error.code, message.error.message, message.error));
}

type EventOf<T extends Task> = Parameters<Tasks[T]>[1] extends TaskContext<infer Event> ? Event : never;

export function runTask<T extends Task>(
  task: T, input: Parameters<Tasks[T]>[0],
  options: { signal?: AbortSignal; transfer?: Transferable[]; onEvent?(event: EventOf<T>): void } = {},
): Promise<Awaited<ReturnType<Tasks[T]>>> {
  return new Promise((resolve, reject) => {
    options.signal?.throwIfAborted();
    if (!worker) startWorker();
    const id = ++lastId;
    pending.set(id, { resolve, reject, onEvent: options.onEvent });
    post({ type: "run", id, task, input }, options.transfer);
    options.signal?.addEventListener("abort", () => {
      if (pending.delete(id)) post({ type: "cancel", id });
      reject(new KalamError("CANCELLED", "stopped"));
    });
  });
}
