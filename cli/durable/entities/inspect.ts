import { isQueueRow } from '../../../durable/admin/queue-rows.ts'
import { workOf } from '../../../durable/admin/read-work.ts'
import { pathOf, splitPath, STORE_PAGE, unescapeText } from '../../../durable/store/format.ts'
import { listPages } from '../../../durable/store/paging.ts'
import type { Store, StoredRow, StoredTimer } from '../../../durable/store/store.ts'
import { sourceOf } from '../../../durable/store/timer-names.ts'
import { isWork } from '../../../durable/store/timer-status.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { badOption, CommandError, EXIT } from '../../kit/command-error.ts'
import { readKey } from '../../kit/input/read-key.ts'
import type { Output } from '../../kit/output/output.ts'
import { fit, showCount, showTime, visible, widthOf } from '../../kit/output/text.ts'
import { jsonFields, showKey, showStored } from '../show-stored.ts'
import type { StoreOptions } from './declare.ts'
import { safeJson } from './export-format.ts'
import { checkKind, isKind, listKinds } from './kinds.ts'
import { withStore } from './with-store.ts'

/** Keys are padded to this many columns at most. */
const KEY_COLUMNS = 40

/** Lists the kinds, or the entities of one. Returns the exit code. */
export async function list(kind: string | undefined, options: StoreOptions['list']): Promise<number> {
  const isQuery = (options.where ?? options.orderBy ?? options.cursor) !== undefined
  if (kind === undefined) {
    if (isQuery || (options.prefix ?? options.after) !== undefined)
      throw badOption(
        "--prefix and --after need a kind, and so does a query, as in 'greenroom entities list cart --prefix eu/'",
      )
    return await withStore(options, listKinds)
  }
  const prefix = pathOf(kind, readKey(options.prefix ?? '', '--prefix'))
  const after = options.after === undefined ? undefined : pathOf(kind, readKey(options.after, '--after'))
  return await withStore(options, async (store, output) => {
    await checkKind(store, kind)
    const print = async (rows: readonly StoredRow[]): Promise<void> => await printRows(rows, output)
    const { count, next } = isQuery
      ? await (await import('./find.ts')).printMatches(store, kind, options, print)
      : await printByKeys(store, { prefix, after, limit: options.limit }, print)
    if (next !== undefined) output.note(`there are more than these ${count}: raise --limit, or continue with ${next}`)
    else if (count === 0) output.note(`no entity of kind '${kind}' matches${patternHint(options.where)}`)
  })
}

/** A hint if a filter looks like a pattern. `*`, `%` and `|` are not refused, because real values have them too. */
function patternHint(filters: readonly string[] = []): string {
  if (!filters.some((filter) => /[*%|]/.test(filter))) return ''
  return ': a filter takes *, % and | as plain text. For several values, write status=open,status=closed'
}

/** Prints a page at a time, because the limit may be millions. Returns what `printMatches` does. */
async function printByKeys(
  store: Store,
  { prefix, after, limit }: { prefix: string; after: string | undefined; limit: number },
  print: (rows: readonly StoredRow[]) => Promise<void>,
): Promise<{ count: number; next: string | undefined }> {
  let [count, last] = [0, after]
  for await (const page of listPages(store, prefix, after)) {
    await currentScope().checkpoint()
    const entities = page.filter((row) => !isQueueRow(row))
    const rows = entities.slice(0, limit - count)
    await print(rows)
    count += rows.length
    const hasMore = entities.length > rows.length
    last = (hasMore ? rows : page).at(-1)?.path ?? last
    if (hasMore) return { count, next: `--after=${shellWord(showKey(splitPath(last!).key))}` }
  }
  return { count, next: undefined }
}

function shellWord(text: string): string {
  return /^[\w./@:+-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`
}

async function printRows(rows: readonly StoredRow[], output: Output): Promise<void> {
  if (output.json) {
    for (const { path, version, state } of rows)
      await output.line(safeJson({ ...splitPath(path), version, ...jsonFields('state', state) }))
    return
  }
  const keys = rows.map(({ path }) => showKey(splitPath(path).key))
  const width = Math.min(KEY_COLUMNS, Math.max(...keys.map(widthOf)))
  for (const [i, key] of keys.entries()) {
    const start = `${key}${' '.repeat(Math.max(0, width - widthOf(key)))}  `
    const state = showStored(rows[i]!.state, true)
    // Only the state is cut, so that the key can be copied.
    await output.line(start + (output.width ? fit(state, Math.max(1, output.width - widthOf(start))) : state))
  }
}

/** Prints one entity with its timers and sends. Returns the exit code. */
export async function show(kind: string, given: string, options: StoreOptions['show']): Promise<number> {
  const key = readKey(given, 'the key')
  const path = pathOf(kind, key)
  return await withStore(options, async (store, output) => {
    const [[row], stored] = await Promise.all([store.load([{ path }]), store.timersOf(path)])
    const pending = stored.filter(isWork)
    const { state, version } = row!
    if (!isKind(kind) || (state === undefined && pending.length === 0)) {
      await checkKind(store, kind)
      const why = `${store.location} has no ${kind} ${showKey(key)}, so it has its initial state: 'greenroom entities list ${kind}' lists the stored keys`
      throw new CommandError('NO_SUCH_ENTITY', EXIT.noActor, why)
    }
    const { timers = [], sends = [] } = Object.groupBy(pending, (timer) =>
      sourceOf(timer).type === 'timer' ? 'timers' : 'sends',
    )
    if (output.json) {
      const stored = state
        ? { version, ...jsonFields('state', state) }
        : { version: null, state: null, stateBytes: null }
      await output.line(
        safeJson({ kind, key, ...stored, timers: timers.map(timerJson), sends: sends.map(timerJson) }, 2),
      )
    } else {
      await output.line(`${kind} ${showKey(key)}${state ? `, version ${version}` : ' has its initial state'}`)
      if (state) await output.line(showStored(state, false))
      for (const timer of timers) await output.line(`timer ${showKey(nameOf(timer))} ${showTimer(timer)}`)
      for (const send of sends) await output.line(`send ${showTimer(send)}`)
    }
    if (pending.length === STORE_PAGE)
      output.note(
        `these are the first ${STORE_PAGE} timers and sends: 'greenroom entities export' has all, and 'failing' lists the parked ones`,
      )
  })
}

function nameOf({ name }: StoredTimer): string {
  return unescapeText(name.slice(name.indexOf(':') + 1))
}

function timerJson(timer: StoredTimer): object {
  const { work, id, status, attempts, error } = workOf(timer)
  return { name: nameOf(timer), work, id, status, due: timer.due, attempts, error, ...jsonFields('call', timer.body) }
}

function showTimer(timer: StoredTimer): string {
  const { status, attempts, error } = workOf(timer)
  const when = status === 'parked' || status === 'running' ? status : `due ${showTime(timer.due)}`
  const call = `${when}: ${showStored(timer.body, true)}`
  if (attempts > 0) return `${call}\n  ${showCount(attempts, 'failed attempt')}, the last: ${visible(error ?? '')}`
  // A manual retry and the `otherwise` option reset `attempts`, but keep the last error.
  return error === null ? call : `${call}\n  after the failure: ${visible(error)}`
}
