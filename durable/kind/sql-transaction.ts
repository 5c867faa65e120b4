/**
 * An open transaction in the PostgreSQL database that holds the store: a client of pg after `begin`, or the transaction of
 * Drizzle, Kysely, knex or postgres.js.
 *
 * For any other library, give a function that runs one statement in the transaction, and returns its rows or `{ rows }`.
 * The statement has no placeholders, so `values` is empty.
 *
 * @example
 * ```ts
 * await importing.get(id).with({ transaction: (text) => tx.$queryRawUnsafe(text) }).start()
 * ```
 */
export type SqlTransaction =
  | ((text: string, values: never[]) => PromiseLike<unknown>)
  | { readonly query: unknown }
  | { readonly execute: unknown }
  | { readonly executeQuery: unknown }
  | { readonly raw: unknown }
  | { readonly unsafe: unknown }
