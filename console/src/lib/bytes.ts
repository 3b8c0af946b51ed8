// The console shows and reads BYTES in hexadecimal, as in 0x00FF. The API and files use base64.
import { inputError } from "./errors";

export const hexAdvice = "write bytes as pairs of hexadecimal digits, such as 0x00FF";

/** Removes spaces and the optional prefix 0x. */
export function hexDigits(text: string): string {
  return text.replace(/\s/g, "").replace(/^0x/i, "");
}

export function isHex(text: string): boolean {
  const digits = hexDigits(text);
  return digits.length % 2 === 0 && !/[^0-9a-f]/i.test(digits);
}

export function hexToBytes(text: string): Uint8Array {
  if (!isHex(text)) throw inputError(hexAdvice);
  const digits = hexDigits(text);
  return new Uint8Array(digits.length / 2).map((_, i) => parseInt(digits.slice(2 * i, 2 * i + 2), 16));
}

export function base64ToHex(base64: string): string {
  const bytes = atob(base64);
  const digits = new Uint8Array(2 * bytes.length).map((_, i) =>
    "0123456789ABCDEF".charCodeAt((bytes.charCodeAt(i >> 1) >> (i % 2 ? 0 : 4)) & 15));
  return `0x${new TextDecoder().decode(digits)}`;
}
