const given = new Set<string>();

/** Warns on the console of a likely mistake, once for each message. */
export function warn(message: string): void {
  if (!given.has(message)) console.warn(`KalamDB: ${message}`);
  given.add(message);
}
