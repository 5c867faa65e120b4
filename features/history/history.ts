// The public functions. They load their implementations at first use.
import { describeError, InvalidArgument, LimitExceeded } from '../../node/errors/errors.ts'
import type { HistoryEntry } from '../../node/history/history-entry.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../../node/input/read-options.ts'
import { toDate } from '../../node/scopes/times.ts'
import { MAX_NAMED_ACTORS } from '../../nursery/events/observed.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { listing } from '../../rpc/streams/watcher.ts'
import type {
  Explanation,
  HistoryGap,
  HistoryOptions,
  HistorySourceOptions,
  HistoryVerification,
} from './history-types.ts'
import type * as Syncing from './store/sync-spool.ts'

/** JSON data of a program's entry. @limit History */
const MAX_ENTRY_DATA_BYTES = 64 * 1024
const MAX_NAME_LENGTH = 256

/** Kept, because resolving an import takes longer than writing an entry. */
let syncing: Promise<typeof Syncing> | undefined

const time = option.number('a date, or milliseconds since the epoch', (ms) => ms >= 0 && ms < 2 ** 48)
const SOURCE_OPTIONS: OptionTypes<HistorySourceOptions> = { mesh: option.string(), timeoutMs: option.milliseconds(1) }
const HISTORY_OPTIONS: OptionTypes<HistoryOptions> = {
  ...SOURCE_OPTIONS,
  since: (value, path) => {
    const date = toDate(value)
    return time(date instanceof Date ? date.getTime() : date, path)
  },
  actors: option.list(readName, MAX_NAMED_ACTORS),
  types: option.list(readName, MAX_NAMED_ACTORS),
  follow: option.boolean,
}

/**
 * Adds an entry of type `custom` to the history. As soon as the function returns, the entry survives a kill of the
 * process. Once the promise resolves with true, it also survives a power cut. In `data`, maps and sets become arrays,
 * and errors and bigints become text.
 *
 * @param name 1 to 256 characters; it becomes the entry's `what`
 * @param data an object that is stored as JSON, at most 64 KiB
 * @returns false if history is off or the entry could not be written, as on a full disk
 * @throws InvalidArgument if the name is invalid or the data cannot be written as JSON
 * @throws LimitExceeded if the data is too large
 * @throws GreenroomError `NO_ACTOR` when no actor is running in this process
 * @example
 * ```ts
 * await recordHistory('deploy', { version: '1.4.2' })
 * ```
 */
export async function recordHistory(name: string, data?: object): Promise<boolean> {
  const fact = { type: 'custom', what: readName(name, 'the name of an entry'), data: readData(data) }
  const { history } = currentRuntime()
  if (history?.record(fact) === undefined) return false
  syncing ??= import('./store/sync-spool.ts')
  const { syncSpool } = await syncing
  return await syncSpool(history.directory).then(
    () => true,
    () => false,
  )
}

/**
 * Yields the history of all machines, oldest first, and a gap for whatever cannot be read. It needs no actor. With no
 * mesh running it reads this machine's files. A cancel point.
 *
 * @throws InvalidArgument if an option is invalid
 * @example
 * ```ts
 * for await (const item of readHistory({ mesh: 'studio', types: ['ended'] }))
 *   console.log('missing' in item ? item.why : `${item.subject?.name}: ${item.what}`)
 * ```
 */
export function readHistory(options: HistoryOptions = {}): AsyncGenerator<HistoryEntry | HistoryGap, void> {
  return listing('reading the history', readItems(options))
}

async function* readItems(options: HistoryOptions): AsyncGenerator<HistoryEntry | HistoryGap, void> {
  const checked = readOptions('readHistory', options, HISTORY_OPTIONS)
  const { readPages } = await import('./query/read-pages.ts')
  for await (const { gaps, entries } of readPages(checked)) {
    for (const gap of gaps) yield gap
    for (const entry of entries) yield entry
  }
}

/**
 * Follows recorded causes from an actor's end back to the first cause. That is an error, a signal or an operator's
 * action, in any process and on any machine.
 *
 * @param actor a name, a peer id or its last 4 or more characters. Of several actors, the last to end is explained.
 * @throws GreenroomError `NOT_IN_HISTORY` if neither the history nor the mesh has such an actor
 * @example
 * ```ts
 * const { cause } = await explainActor('chorus', { mesh: 'studio' })
 * console.log(cause?.why)
 * ```
 */
export async function explainActor(actor: string, options: HistorySourceOptions = {}): Promise<Explanation> {
  const { explain } = await import('./query/explain.ts')
  return await explain(readName(actor, 'the actor'), readOptions('explainActor', options, SOURCE_OPTIONS))
}

/**
 * Checks the hashes and signatures of every reachable history log. It also compares each with its copies on other
 * machines.
 *
 * Plain reading does less. It checks only checksums, which catch accidents but not forgery, and it reads a copy only if
 * the machine itself does not answer. So verify the history after you have restored a machine from a backup. Its
 * entries from after the backup exist only in the copies, and plain reading shows them only while the machine is down.
 *
 * A check cannot show that a machine wrote the truth in the first place. Nor does it notice if a machine has deleted its
 * oldest entries early, or has rewritten entries of which no copy is left.
 *
 * Machines that were cloned with their state directory share one signing key, and show as `rewritten`. To avoid that,
 * delete the history log from the image.
 *
 * @throws InvalidArgument if an option is invalid
 * @example
 * ```ts
 * for (const { host, why } of (await verifyHistory({ mesh: 'studio' })).problems) console.error(`${host}: ${why}`)
 * ```
 */
export async function verifyHistory(options: HistorySourceOptions = {}): Promise<HistoryVerification> {
  const { verifyStores } = await import('./query/verify-stores.ts')
  return await verifyStores(readOptions('verifyHistory', options, SOURCE_OPTIONS))
}

function readName(value: unknown, path: string): string {
  if (typeof value === 'string' && value !== '' && value.length <= MAX_NAME_LENGTH) return value
  throw new InvalidArgument(`${path} must be a string of 1 to ${MAX_NAME_LENGTH} characters, got ${showGiven(value)}`)
}

function readData(data: unknown): Record<string, unknown> | undefined {
  if (data === undefined) return undefined
  let json: string | undefined
  try {
    json = JSON.stringify(data, keepContents)
  } catch (cause) {
    throw new InvalidArgument(`the data of an entry cannot be written as JSON: ${describeError(cause)}`, { cause })
  }
  if (json?.startsWith('{') !== true)
    throw new InvalidArgument(`the data of an entry must be an object, such as { value }, got ${showGiven(data)}`)
  const bytes = Buffer.byteLength(json)
  if (bytes > MAX_ENTRY_DATA_BYTES)
    throw new LimitExceeded(
      'MAX_ENTRY_DATA_BYTES',
      `the data of an entry has ${bytes} bytes, more than ${MAX_ENTRY_DATA_BYTES}: store it elsewhere and record where`,
    )
  return JSON.parse(json) as Record<string, unknown>
}

/** JSON would store these values as `{}`, or refuse them. */
function keepContents(_key: string, value: unknown): unknown {
  if (value instanceof Map || value instanceof Set) return [...value]
  return value instanceof Error || typeof value === 'bigint' ? describeError(value) : value
}
