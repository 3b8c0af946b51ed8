const given = new Set<string>();

/** Warns on the console of a likely mistake, once for each message. */
export function warn(message: string): void {
  if (!given.has(message)) console.warn(`KalamDB: ${message}`);
  given.add(message);
}

/** Returns the server's warnings, and prints the one about a forgotten group, whose only other sign is an empty screen. */
export function serverWarnings(warnings: string[] = []): string[] {
  for (const message of warnings) if (message.includes("names no group")) warn(message);
  return warnings;
}
