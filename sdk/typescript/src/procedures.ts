// Calls of procedures, with the types from `kalam schema ts`.
import type { QueryOptions, Result } from "./requests.js";
import type { TypedQuery } from "./typed.js";
import { KalamError } from "./errors.js";
import { encodeExactly, type Param } from "./values.js";
import type { Json } from "./wire.js";

type Arguments = Param[] | Record<string, Param>;

/** The part of a client that calls procedures. */
interface Caller {
  call<T>(procedure: string, args?: Arguments, o?: QueryOptions): Promise<Result<T>>;
}

/** A call that has not been sent. Run it with `execute`, or pass it to `query`, `transaction` or `mutate`. */
export interface TypedCall<T> extends TypedQuery<T> {
  /** Sends the call like the client's `call`, and returns its rows. */
  execute(options?: QueryOptions): Promise<T[]>;
}

/** Builds a call of one of the procedures `P`, with its arguments by position or by name. */
export type CallBuilder<P extends Record<keyof P, { args: unknown; row: unknown }>> = <N extends keyof P & string>(
  procedure: N, ...args: [] extends P[N]["args"] ? [args?: P[N]["args"]] : [args: P[N]["args"]]
) => TypedCall<P[N]["row"]>;

/** Returns a function that builds typed calls. `P` is the interface `Procedures` from `kalam schema ts`. */
export function procedures<P extends Record<keyof P, { args: unknown; row: unknown }>>(client: Caller): CallBuilder<P> {
  return ((procedure: string, args: Arguments = []): TypedCall<unknown> => {
    const sql = callOf(procedure, args);
    return {
      compile: () => ({ sql, parameters: Array.isArray(args) ? args : [encodeNamed(args)] }),
      execute: async (options) => (await client.call(procedure, args, options)).rows,
    };
  }) as CallBuilder<P>;
}

/** Returns the CALL statement for a procedure and its arguments. Fails if either is not valid. */
export function callOf(procedure: string, args: Arguments): string {
  if (!/^([a-z]\w*\.)?[a-z]\w*$/i.test(procedure)) {
    throw new KalamError("INVALID_PARAMETER",
      `"${procedure}" is not a valid procedure name; use one such as app.buy`);
  }
  if (typeof args !== "object") {
    throw new KalamError("INVALID_PARAMETER", "the arguments must be an array or an object");
  }
  return `CALL ${procedure}${Array.isArray(args) ? `(${args.map(() => "?").join(", ")})` : " USING (?)"}`;
}

/** Converts arguments by name to JSON. */
export function encodeNamed(args: Record<string, Param>): Record<string, Json> {
  return Object.fromEntries(Object.entries(args).map(([name, value]) => [name, encodeExactly(value)]));
}
