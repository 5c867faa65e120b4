// Calls a function of store/postgres/application-functions.ts in an application's transaction.
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { StoreFailed } from '../store/store.ts'
import type { RunSql } from './clients.ts'
import type { StorePlace } from './store-place.ts'

/** A function's arguments after the first two. */
type Arguments = readonly (string | Uint8Array)[]

export interface StoreFunction {
  /** Calls the function, and returns its answer. */
  (...args: Arguments): Promise<string>
  /** Calls it for each of at least one row, in their order and in one statement. All calls must give the same answer. */
  each(rows: readonly Arguments[]): Promise<string>
  readonly transactionId: string
}

type FunctionName = 'request' | 'once'

/**
 * Checks that a transaction may call a function, and ties the calls to that transaction. They write nothing in another one,
 * as they would on a pool, without `begin`, or after the commit.
 *
 * @throws InvalidArgument, StoreFailed, GreenroomError `STORE_MISMATCH`, or the client's own error. So do the calls.
 */
export async function bindFunction(run: RunSql, place: StorePlace, name: FunctionName): Promise<StoreFunction> {
  const select = async (expression: string): Promise<string> => {
    const [answer] = await run(`select ${expression} as answer`)
    return checkAnswer(answer, place, name)
  }
  const transactionId = await select(probe(place.schema, name))
  const callOf = (expressions: readonly string[]): string =>
    `${place.schema}.${name}(${[literal(place.id), literal(transactionId), ...expressions].join(', ')})`
  const call = async (...args: Arguments): Promise<string> => await select(callOf(args.map(literal)))
  const each = async (rows: readonly Arguments[]): Promise<string> => {
    const columns = rows[0]!.map((_, index) => `column${index + 1}`)
    const values = rows.map((row) => `(${row.map(literal).join(', ')})`)
    return await select(`(select max(${callOf(columns)}) from (values ${values.join(', ')}) calls)`)
  }
  return Object.assign(call, { each, transactionId })
}

/** An expression that gives the transaction's id, or else what is missing. An error would abort the transaction. */
function probe(schema: string, name: FunctionName): string {
  const namespace = `to_regnamespace('${schema}')`
  const fn = `to_regproc('${schema}.${name}')`
  return `case when current_setting('transaction_read_only') = 'on' then 'read-only'
    when ${namespace} is null then 'other-store'
    when not has_schema_privilege(${namespace}, 'usage') then 'no-right'
    when ${fn} is null then 'no-function'
    when not has_function_privilege(${fn}, 'execute') then 'no-right'
    else cast(pg_current_xact_id() as text) end`
}

/** Each library has its own placeholders and conversions. Base64 has no character that one of them or SQL would interpret. */
function literal(value: string | Uint8Array | undefined): string {
  if (value === undefined) return 'null'
  if (typeof value !== 'string') return `decode('${Buffer.from(value).toString('base64')}', 'base64')`
  return /^[\w./-]*$/.test(value) ? `'${value}'` : `convert_from(${literal(Buffer.from(value))}, 'UTF8')`
}

function checkAnswer(answer: unknown, { schema, description }: StorePlace, name: FunctionName): string {
  if (typeof answer !== 'string')
    throw new InvalidArgument("the transaction's function has returned no rows: return the query's rows, or { rows }")
  switch (answer) {
    case 'no-transaction':
      throw new InvalidArgument(
        "the given client is in no transaction: send 'begin' on one connection first, and await this call before the commit",
      )
    case 'read-only':
      throw new InvalidArgument(
        "the transaction is read-only, as on a standby: begin one on the primary, without 'read only'",
      )
    case 'other-store':
      throw new GreenroomError(
        'STORE_MISMATCH',
        `the transaction's database does not hold ${description}: give all actors the URL of the application's database as their 'store'`,
      )
    case 'no-right':
      throw new StoreFailed(
        `the transaction's role lacks a right: run 'grant usage on schema ${schema} to ROLE; grant execute on function ${schema}.${name} to ROLE'`,
      )
    case 'no-function':
      throw new StoreFailed(
        `the schema ${schema} in the transaction's database lacks migration 5: run 'greenroom entities migrate'`,
      )
    default:
      return answer
  }
}
