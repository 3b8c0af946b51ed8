// Refuses writes that would store a temporary key. One inside a longer text, such as
// "card-pending:...", is not replaced, and would refer to no row once the insert has been sent.
import { KalamError } from "../errors.js";
import type { Json } from "../wire.js";
import { is, tokenize, type Token } from "./sql/tokens.js";
import { replaceKeys, type WireStatement } from "./temporary-keys.js";

/** Also matches the form that a key has in a URL. */
const anyKey = /pending(?::|%3a)[0-9a-f]{32}\.\d+\.\d+/i;

/** Returns an error if a value would still contain a temporary key after the replacement of keys. */
export function embeddedKeyError(value: Json): KalamError | undefined {
  const [key] = anyKey.exec(JSON.stringify(replaceKeys(value, () => "")) ?? "") ?? [];
  return key === undefined ? undefined : new KalamError("INVALID_PARAMETER",
    `the write would store the temporary key ${key} as part of a text; build the text from await db.realKey(key), ` +
    "or give the table a UUID key and set the client option deviceKeys");
}

/** Like {@link embeddedKeyError}, for the values that statements write. Conditions are exempt, so that such rows can be repaired. */
export function storedKeyError(statements: WireStatement[]): KalamError | undefined {
  const suspects = statements.filter((statement) => anyKey.test(JSON.stringify(statement)));
  return embeddedKeyError(suspects.map(({ sql, params }) => writtenValues(tokenize(sql), params, false)));
}

function writtenValues(tokens: Token[], params: Json[], inWrite: boolean): Json[] {
  let writes = inWrite;
  return tokens.flatMap((token, i): Json[] => {
    if (is(token, "insert", "replace", "update", "call") && tokens[i + 1]?.kind !== "group") writes = true;
    else if (is(token, "where", ";")) writes = false;
    if (token.kind === "group") return writtenValues(token.inner, params, writes);
    return !writes ? [] : [token.kind === "param" ? params[Number(token.text)] ?? null : token.text];
  });
}
