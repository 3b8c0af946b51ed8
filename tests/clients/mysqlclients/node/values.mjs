// Values that need escaping, for all JavaScript programs.
export const text = "Grüße, 世界 🙂 'single' \"double\" back\\slash\nline";
export const bytes = Buffer.from(Array.from({ length: 256 }, (_, i) => i));
export const json = { tags: ["a", "ü"], n: 1.5, ok: true, none: null };
export const moment = new Date("2024-02-29T12:34:56.789Z");
