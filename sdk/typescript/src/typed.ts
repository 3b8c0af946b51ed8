// Queries from a query builder, which carry their parameters and the type of their rows.
import { KalamError } from "./errors.js";
import type { Change, LiveEvent, Older, Snapshot } from "./events.js";
import type { QueryOptions, Result, Statement } from "./requests.js";
import type { Param } from "./values.js";

/** The options that decide whose rows a statement refers to, and the label of its changes. */
export type Scope = Pick<QueryOptions, "namespace" | "group" | "as" | "label">;

/**
 * A query whose rows have the type `T`, such as one that Kysely has built. The client only calls
 * `compile`; `execute` is the member from which TypeScript can infer `T`.
 */
export interface TypedQuery<T> {
  compile(): { readonly sql: string; readonly parameters: readonly unknown[]; readonly scope?: Scope };
  execute(): Promise<T[]>;
}

/** The row type of a query, or of a function that returns one: `RowOf<typeof query>`. */
export type RowOf<Q> = Q extends TypedQuery<infer T> ? T : Q extends (...args: never) => TypedQuery<infer T> ? T : never;

/** A row of a live query or list. An offline client sets `_pending` while the row shows a write that is still queued. */
export type Pending<T> = T & { _pending?: boolean };

/** `T`, or `never` if it is Kysely's summary of a write without RETURNING, which has no rows. */
export type Returned<T> =
  T extends { numInsertedOrUpdatedRows: bigint | undefined } | { numUpdatedRows: bigint } | { numDeletedRows: bigint } ? never : T;

/** The results of a transaction, each with the row type of its query. */
export type Results<Q> = { -readonly [I in keyof Q]: Q[I] extends TypedQuery<infer T> ? Result<Returned<T>> : Result };

/** An event from `subscribe` with a typed query. */
export type TypedEvent<T> =
  | Exclude<LiveEvent, Snapshot | Change | Older>
  | Omit<Snapshot, "rows"> & { rows: T[] }
  | Omit<Older, "rows"> & { rows: T[] }
  | Omit<Change, "rows" | "old" | "append"> & { old: Partial<T>[] }
    & ({ rows: T[]; append?: undefined } | { rows: Partial<T>[]; append: NonNullable<Change["append"]> });

/**
 * Returns the SQL of a query, and `options` with the parameters and the scope of a typed query added.
 * Fails if the two name different scopes.
 */
export function resolveQuery<O extends Scope>(
  query: string | Pick<TypedQuery<unknown>, "compile">, options: O,
): [string, O & { params?: Param[] }] {
  if (typeof query === "string") return [query, options];
  const { sql, parameters, scope } = query.compile();
  const merged = { ...options, params: [...parameters] as Param[] };
  for (const [name, value] of Object.entries(scope ?? {}) as [keyof Scope, string][]) {
    if (((merged as Scope)[name] ??= value) !== value) {
      throw new KalamError("INVALID_PARAMETER", `the query was built for ${name} "${value}", and can't run with another`);
    }
  }
  return [sql, merged];
}

/** Like {@link resolveQuery}, for the statements of a transaction. Fails unless all have the same scope. */
export function resolveQueries<O extends Scope>(queries: readonly (TypedQuery<unknown> | Statement)[], options: O): [Statement[], O] {
  let shared: O | undefined;
  const statements = queries.map((query) => {
    const [sql, { params = [], ...own }] = "compile" in query ? resolveQuery(query, options) : [query.sql, { ...options, params: query.params }];
    shared ??= own as O;
    if (own.namespace !== shared.namespace || own.group !== shared.group || own.as !== shared.as || own.label !== shared.label) {
      throw new KalamError("INVALID_PARAMETER", "a transaction's queries must have the same namespace, group, as and label");
    }
    return { sql, params };
  });
  return [statements, shared ?? options];
}
