// Stores the app's own files, so that it opens without a network. The client stores the data.
declare const self: ServiceWorkerGlobalScope;
declare const BUILD_ID: string; // from vite.config.ts

async function storeFiles(): Promise<void> {
  const manifest: Record<string, { file: string; css?: string[] }> = await (await fetch("/files.json")).json();
  const files = Object.values(manifest).flatMap(({ file, css = [] }) => [file, ...css]);
  await (await caches.open(BUILD_ID)).addAll([...new Set(["/", ...files])]);
  await self.skipWaiting();
}

async function dropOldFiles(): Promise<void> {
  for (const name of await caches.keys()) if (name !== BUILD_ID) await caches.delete(name);
}

async function respond(request: Request): Promise<Response> {
  const stored = await caches.match(request, { ignoreVary: true });
  if (!stored) return fetch(request);
  // Only the page changes under the same name, so only the page is worth a short wait for the network.
  if (request.mode !== "navigate") return stored;
  return fetch(request.url, { signal: AbortSignal.timeout(2000) }).catch(() => stored);
}

self.addEventListener("install", (event) => event.waitUntil(storeFiles()));
self.addEventListener("activate", (event) => event.waitUntil(dropOldFiles()));
self.addEventListener("fetch", (event) => {
  const { origin, pathname } = new URL(event.request.url);
  if (origin === location.origin && !pathname.startsWith("/v1/")) event.respondWith(respond(event.request));
});

export {};
