// Browser storage is only a convenience here. It can be blocked, full or damaged, and the console
// then works without it.

type Area = "localStorage" | "sessionStorage";

/** Keys include the page's path, because one origin can have several servers behind a proxy. */
function fullKey(key: string): string {
  return `kalamdb:${location.pathname}:${key}`;
}

export function readStored<T>(area: Area, key: string): T | undefined {
  try {
    return (JSON.parse(globalThis[area].getItem(fullKey(key)) ?? "null") as T | null) ?? undefined;
  } catch {
    return undefined;
  }
}

/** Stores a value, or removes it if it is undefined. */
export function writeStored(area: Area, key: string, value: unknown): void {
  try {
    if (value === undefined) globalThis[area].removeItem(fullKey(key));
    else globalThis[area].setItem(fullKey(key), JSON.stringify(value));
  } catch (error) {
    console.warn(`could not store ${key}`, error);
  }
}
