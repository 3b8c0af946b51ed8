import type { Json } from "../../wire.js";
import { coerce, familyOf, type ColumnType, type Known } from "../sql/types.js";

const emptyValues: Record<string, Json> = {
  integer: 0, float: 0, Decimal: 0, Text: "", Bytes: "", Time: "00:00:00", Uuid: "00000000-0000-0000-0000-000000000000",
};

/**
 * Returns what a new row shows in a NOT NULL column whose value the server will choose. JSON and
 * vectors have no placeholder, since the application expects a certain shape.
 */
export function placeholder(type: ColumnType, now: string): Known {
  const family = familyOf(type);
  const value = family === "instant" ? now : family === "Enum" ? type.labels?.[0] : emptyValues[family];
  return coerce(value, type) ?? value;
}
