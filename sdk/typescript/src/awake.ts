/**
 * Calls `f` when the device has lost its network or has one again, and when the page is looked at
 * again: timers may have stood still, and connections may be gone without a sign. Returns what ends that.
 */
export function onAwake(f: () => void): () => void {
  const page = globalThis.document as Document | undefined; // none in workers and in Node
  const shown = (): void => {
    if (page?.visibilityState === "visible") f();
  };
  const listen = (method: "addEventListener" | "removeEventListener"): void => {
    globalThis[method]?.("online", f);
    globalThis[method]?.("offline", f);
    page?.[method]("visibilitychange", shown);
  };
  listen("addEventListener");
  return () => listen("removeEventListener");
}
