// Gives real keys to the requests that are not queued.
import { reasonOf } from "../backoff.js";
import { KalamError } from "../errors.js";
import type { Call } from "../http.js";
import type { Json } from "../wire.js";
import { embeddedKeyError, storedKeyError } from "./embedded-keys.js";
import type { Outbox } from "./outbox.js";
import {
  checkPastedKeys, collectKeys, replaceInStatement, replaceKeys, writeOf, type KeyLookup, type WireStatement,
} from "./temporary-keys.js";

/** How long to wait for an insert that is still pending. */
export interface Patience {
  ms?: number | undefined;
  signal?: AbortSignal | undefined;
}

/** Waits until the insert of a temporary key has ended, and returns the real key. */
export async function awaitRealKey(outbox: Outbox | undefined, temporaryKey: string, { ms, signal }: Patience): Promise<Json> {
  await outbox?.readNew(); // another tab may just have stored the insert
  const insert = outbox?.get(writeOf(temporaryKey));
  if (outbox && insert) {
    await new Promise<void>((resolve, reject) => {
      const end = (error?: unknown): void => {
        stop();
        clearTimeout(timer);
        signal?.removeEventListener("abort", abort);
        if (error) reject(error);
        else resolve();
      };
      const abort = (): void => end(reasonOf(signal!));
      const stop = outbox.changes.add(() => insert.outcome && end());
      const timer = ms === undefined || ms >= 2 ** 31 ? undefined : setTimeout(() => end(new KalamError("UNREACHABLE",
        "the request has the temporary key of a row that is still unsent; try again later, or use mutate, which waits")), ms);
      signal?.addEventListener("abort", abort);
      if (signal?.aborted) abort();
    });
  }
  const real = await outbox?.realKey(temporaryKey);
  if (real !== undefined) return real;
  const reason = insert?.outcome?.error?.message ?? "its insert was refused, made on another device, or applied over an hour ago";
  throw new KalamError("NOT_FOUND", `the real key for ${temporaryKey} is not known: ${reason}`);
}

/** Returns the result of `replace` with real keys, or undefined if it looks up none, so that such a request need not wait. */
export function withAwaitedKeys<T>(replace: (lookup: KeyLookup) => T, realKey: (temporaryKey: string) => Promise<Json>): Promise<T> | undefined {
  const keys = collectKeys(replace);
  if (keys.length === 0) return undefined;
  return Promise.all(keys.map(async (key) => [key, await realKey(key)] as const)).then((pairs) => {
    const real = new Map(pairs);
    return replace((key) => real.get(key));
  });
}

/** Replaces the temporary keys of anything that has the fields `sql` and perhaps `params`. */
export function replaceInQuery<Q extends object>(query: Q, real: KeyLookup): Q {
  const { sql, params } = query as Partial<WireStatement>;
  checkPastedKeys(sql!);
  const replaced = replaceInStatement({ sql: sql!, params: params ?? [] }, real);
  const error = storedKeyError([replaced]);
  if (error) throw error;
  return { ...query, sql: replaced.sql, ...(params && { params: replaced.params }) };
}

/** Replaces the temporary keys of a request with statements, or with a procedure's arguments by name. */
export function replaceInCall(call: Call, real: KeyLookup): Call {
  if (call.path.startsWith("/v1/api/call/")) {
    const error = embeddedKeyError(call.json as Json);
    if (error) throw error;
    return { ...call, json: replaceKeys(call.json as Json, real) };
  }
  if (call.json === undefined) return call; // a form, whose statement `exec` has handled
  const json = call.json as { statements?: WireStatement[] };
  return { ...call, json: json.statements ? { ...json, statements: json.statements.map((one) => replaceInQuery(one, real)) } : replaceInQuery(json, real) };
}
