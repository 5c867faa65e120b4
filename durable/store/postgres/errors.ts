// What can go wrong with PostgreSQL, whether it passes by itself, and its cure.
import type Pg from 'pg'
import { showStore } from '../store-url.ts'
import { StoreFailed } from '../store.ts'
import { parsePostgresUrl, showUser } from './url.ts'

export const CHECK_SERVER = 'check that the server runs and can be reached'
export const CORRECT_LOGIN = 'correct the user and password in the URL, PGPASSWORD or ~/.pgpass, and check pg_hba.conf'
const CREATE_DATABASE = 'create the database with createdb, or correct the URL'
const NAME_PRIMARY = 'wait for the failover to end, or name the primary server in the URL and let it accept writes'
const FREE_CONNECTIONS = 'allow more connections on the server, or set a lower connection_limit in the URL'

export const TOO_MANY_CONNECTIONS = '53300'
/** The SQLSTATE of an entry that is too long for its index, among others. */
export const LIMIT_EXCEEDED = '54000'

/** Cures by SQLSTATE. None of these errors passes by itself. */
const CURES: readonly (readonly [RegExp, string])[] = [
  [/^28000/, `${CORRECT_LOGIN}. If that allows only plain text, add sslmode=disable to the URL`],
  [/^28/, CORRECT_LOGIN],
  [/^3D000/, CREATE_DATABASE],
  [/^53100/, 'free some space on its disk'],
  [
    /^42501/,
    "connect as the database's owner, or grant this user rights on the store's schema and its tables. An administrator can also apply the SQL that 'greenroom entities migrate --sql' prints",
  ],
  [/^(42P07|42723)/, "something else in this schema has that name, so choose another 'schema' in the URL"],
  [/^42703/, "it lacks a migration, so run 'greenroom entities migrate' as the owner of its tables"],
  [/^54000/, "if that is an index of fields, run 'greenroom entities migrate' as the owner of the store's tables"],
  [/^2BP01/, 'drop the views that are built on it, and create them again afterwards'],
  [/^GR001/, 'upgrade greenroom'],
  [/^(GR002|3F000|42P01|42883)/, 'restore the database, or restart all replicas to use the new one'],
  [/^GR003/, "run ALTER ROLE with SET default_transaction_isolation = 'read committed' for this user"],
]

/** Poolers such as PgBouncer give all their errors one of these codes, so only the text tells them apart. */
const POOLER_CODES = /^(08P01|XX000)$/
const POOLER_CURES: readonly (readonly [RegExp, string])[] = [
  [/authentication failed|wrong password|no such user|user not found|login rejected/i, CORRECT_LOGIN],
  [/no such database|database .* does not exist/, CREATE_DATABASE],
  [/(SSL|TLS).* required/, 'set sslmode=verify-full in the URL'],
  [/unsupported startup parameter/, 'remove it from the URL, or add it to ignore_startup_parameters of PgBouncer'],
]

/** Lost connections, conflicts, exhausted resources, locks, shutdowns, and a row that an import has just inserted. */
const TRANSIENT = /^(08|25P0[34]|40|53|55P03|57|23505)/
/** The server's functions that raise 55000 in recovery. Unlike the message, their names are not translated. */
const NEEDS_PRIMARY = /^(pg_current_wal_|pg_walfile_name|pg_switch_wal|LockAcquire)/

interface FaultOptions {
  /** The SQLSTATE or the system's code. */
  readonly code?: string | undefined
  readonly isTransient?: boolean
  /** Whether the server accepts no writes. */
  readonly isReadOnly?: boolean
}

/** A failure with its cure. It never holds the original error, which may lead to the client and its password. */
export class Fault extends Error {
  readonly cure: string
  readonly code: string
  readonly isTransient: boolean
  readonly isReadOnly: boolean

  constructor(why: string, cure: string, { code = '', isTransient = false, isReadOnly = false }: FaultOptions = {}) {
    super(why)
    this.cure = cure
    this.code = code
    this.isTransient = isTransient
    this.isReadOnly = isReadOnly
  }
}

/** The fault of a server that accepts no writes. It may be promoted at any moment. */
export function readOnlyFault(why: string, code?: string): Fault {
  return new Fault(why, NAME_PRIMARY, { code, isTransient: true, isReadOnly: true })
}

/** Whether the server sent this error, and so has ended the statement. */
export function isFromServer(error: unknown): boolean {
  return (error as Partial<Pg.DatabaseError>).severity !== undefined
}

/** Classifies an error of the server, of `pg` or of the network. */
export function faultOf(error: unknown): Fault {
  if (error instanceof Fault) return error
  const { code: given, message = '', routine = '' } = error as Partial<Pg.DatabaseError>
  // The code of a DOMException is a number.
  const code = typeof given === 'string' ? given : ''
  const why = message || code
  if (!isFromServer(error)) return new Fault(why, CHECK_SERVER, { code, isTransient: true })
  if (isReadOnly(code, why, routine)) return readOnlyFault(why, code)
  const cure = POOLER_CODES.test(code) ? findCure(POOLER_CURES, why) : findCure(CURES, code)
  if (cure !== undefined) return new Fault(why, cure, { code })
  if (code === TOO_MANY_CONNECTIONS) return new Fault(why, FREE_CONNECTIONS, { code, isTransient: true })
  const isTransient = TRANSIENT.test(code)
  return new Fault(why, isTransient ? CHECK_SERVER : "see the server's log", { code, isTransient })
}

/** One fault for several attempts. It has the cure of the first one that will not pass by itself. */
export function joinFaults(faults: readonly Fault[], isTransient: boolean): Fault {
  const { cure, code } = faults.find((fault) => !fault.isTransient) ?? faults.at(-1)!
  const reasons = new Set(faults.map((fault) => fault.message))
  return new Fault([...reasons].join('; '), cure, { code, isTransient })
}

/** The error for the store's user. The `code` of its cause is the SQLSTATE. */
export function explain(error: unknown, url: string): StoreFailed {
  const { message, cure, code, isTransient } = faultOf(error)
  const why = hideUser(message, url)
  const cause = Object.assign(new Error(why), { code })
  return new StoreFailed(`the store ${showStore(url)} failed (${why}): ${cure}`, { cause, isTransient })
}

/** The SQLSTATE of an error that {@link explain} has made. */
export function sqlStateOf(error: unknown): string | undefined {
  return (error as { cause?: { code?: string } }).cause?.code
}

function isReadOnly(code: string, message: string, routine: string): boolean {
  if (code === '25006' || (code === '55000' && NEEDS_PRIMARY.test(routine))) return true
  // These codes have other meanings too, so only PostgreSQL's text tells.
  return /^(55000|0A000|XX000)$/.test(code) && /recovery is in progress|during recovery/.test(message)
}

function findCure(cures: typeof CURES, text: string): string | undefined {
  return cures.find(([pattern]) => pattern.test(text))?.[1]
}

/** The server repeats the user's name, and a mistyped colon makes the password a part of that. */
function hideUser(message: string, url: string): string {
  const parts = parsePostgresUrl(url)?.parts
  const user = parts?.get('user') ?? ''
  const shown = showUser(user, parts?.has('password') === true)
  if (shown === user) return message
  // The server cuts a long name, so this looks for the longest start of it.
  for (let length = user.length; length > shown.length; length--)
    if (message.includes(user.slice(0, length))) return message.replaceAll(user.slice(0, length), () => shown)
  return message
}
