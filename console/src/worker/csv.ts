import type { Value } from "@kalamdb/client";

/** Tells spreadsheets that a file is in UTF-8. */
export const byteOrderMark = "\ufeff";

export function valueText(value: Value): string | null {
  if (value === null) return null;
  return typeof value === "object" ? JSON.stringify(value) : String(value);
}

/**
 * Returns a line of CSV for spreadsheets. Like `kalam --format csv-safe`, it puts an apostrophe
 * wherever text could start a formula. `numeric` marks the fields that need none.
 */
export function csvLine(fields: (string | null)[], numeric: boolean[] = []): string {
  return `${fields.map((field, i) => {
    if (field === null) return "";
    const safe = numeric[i] ? field : field.replace(/(^|[;\t\r\n])(?=[ "]*[=+\-@])/g, "$1'");
    return safe === "" || /[",;\t\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
  }).join(",")}\r\n`;
}

/** Removes the apostrophes that {@link csvLine} adds. */
export function withoutFormulaGuards(field: string): string {
  return field.replace(/(^|[;\t\r\n])'(?=[ "]*[=+\-@])/g, "$1");
}
