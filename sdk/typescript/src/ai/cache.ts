/** The estimated memory of an entry, without its key and value. */
const entryBytes = 200;

/** A map that evicts its least recently used entries to stay within a size in bytes. */
export class ByteCache {
  private readonly entries = new Map<string, { value: unknown; bytes: number }>();
  private bytes = 0;

  get<T>(key: string): T | undefined {
    const entry = this.entries.get(key);
    if (!entry) return undefined;
    this.entries.delete(key);
    this.entries.set(key, entry);
    return entry.value as T;
  }

  /** Stores a value, unless it alone exceeds `maxBytes`, which is the limit of the whole cache. */
  set(key: string, value: unknown, valueBytes: number, maxBytes: number): void {
    this.delete(key);
    const bytes = entryBytes + 2 * key.length + valueBytes;
    if (bytes <= maxBytes) {
      this.entries.set(key, { value, bytes });
      this.bytes += bytes;
    }
    for (const oldest of this.entries.keys()) {
      if (this.bytes <= maxBytes) break;
      this.delete(oldest);
    }
  }

  private delete(key: string): void {
    this.bytes -= this.entries.get(key)?.bytes ?? 0;
    this.entries.delete(key);
  }
}

/** The rows and files that routes have read. It belongs to the process, because a route may create a client per request. */
export const routeCache = new ByteCache();
