import { badOption, CommandError, EXIT } from '../../../../cli/command-error.ts'
import { showValue } from '../../../../cli/commands/call.ts'
import { readKey } from '../../../../cli/input/read-key.ts'
import type { Output } from '../../../../cli/output/output.ts'
import { fit, showCount, showTime, visible, widthOf } from '../../../../cli/output/text.ts'
import { toJson } from '../../../../cli/output/value.ts'
import { currentScope } from '../../../../node/scopes/cancel-scope.ts'
import { decode } from '../../../../rpc/codec/codec.ts'
import { type BulkStore, pathOf, SEND_PREFIX, splitPath, STORE_PAGE, unescapeText } from '../format.ts'
import type { StoredRow, StoredTimer } from '../store.ts'
import type { StoreOptions } from './declare.ts'
import { KIND, safeJson, valueField } from './export-format.ts'
import { withStore } from './with-store.ts'

/** Keys are padded to this many columns at most. */
const KEY_COLUMNS = 40

/** Lists the kinds, or the entities of one. Returns the exit code. */
export async function list(kind: string | undefined, options: StoreOptions['list']): Promise<number> {
  if (kind === undefined) {
    if ((options.prefix ?? options.after) !== undefined)
      throw badOption("--prefix and --after need a kind, as in 'greenroom entities list cart --prefix eu/'")
    return await withStore(options, listKinds)
  }
  const prefix = pathOf(kind, readKey(options.prefix ?? '', '--prefix'))
  const after = options.after === undefined ? undefined : pathOf(kind, readKey(options.after, '--after'))
  return await withStore(options, async (store, output) => {
    await checkKind(store, kind)
    let [left, last, hasMore] = [options.limit, after, false]
    // A page at a time, because the limit may be millions.
    while (!hasMore) {
      await currentScope().checkpoint()
      const page = await store.list(prefix, last)
      if (page.length === 0) break
      const rows = page.slice(0, left)
      await printRows(rows, output)
      hasMore = page.length > left
      left -= rows.length
      last = rows.at(-1)?.path ?? last
    }
    if (hasMore) {
      const key = showKey(splitPath(last!).key)
      const word = /^[\w./@:+-]+$/.test(key) ? key : `'${key.replaceAll("'", `'\\''`)}'`
      output.note(`there are more than these ${options.limit}: raise --limit, or continue with --after=${word}`)
    } else if (left === options.limit) output.note(`no entity of kind '${kind}' matches`)
  })
}

async function listKinds(store: BulkStore, output: Output): Promise<void> {
  const kinds = await store.kinds()
  if (output.json) return await output.document(kinds)
  if (kinds.length === 0) return output.note('it has no entities')
  await output.table(
    [
      { title: 'KIND', cell: ({ kind }) => visible(kind) },
      { title: 'ENTITIES', cell: ({ entities }) => String(entities), right: true },
      { title: 'TIMERS', cell: ({ timers }) => String(timers), right: true },
      { title: 'FAILING', cell: ({ failing }) => String(failing), right: true },
    ],
    kinds,
  )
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
    const [[row], pending] = await Promise.all([store.load([{ path }]), store.timersOf(path)])
    const { state, version } = row!
    if (!KIND.test(kind) || (state === undefined && pending.length === 0)) {
      await checkKind(store, kind)
      const why = `${store.location} has no ${kind} ${showKey(key)}, so it has its initial state: 'greenroom entities list ${kind}' lists the stored keys`
      throw new CommandError('NO_SUCH_ENTITY', EXIT.noActor, why)
    }
    const { timers = [], sends = [] } = Object.groupBy(pending, ({ name }) =>
      name.startsWith(SEND_PREFIX) ? 'sends' : 'timers',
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
      output.note(`these are the first ${STORE_PAGE} timers and sends: 'greenroom entities export' has all`)
  })
}

/** @throws CommandError `NO_SUCH_ENTITY` if nothing of this kind is stored */
async function checkKind(store: BulkStore, kind: string): Promise<void> {
  // Counting the kinds reads the whole store.
  if (KIND.test(kind) && (await store.list(`${kind}/`)).length > 0) return
  const kinds = (await store.kinds()).map((one) => one.kind)
  if (kinds.includes(kind)) return
  const others =
    kinds.length === 0 ? 'it is empty; choose another with --mesh or --store' : `it has ${kinds.join(', ')}`
  throw new CommandError('NO_SUCH_ENTITY', EXIT.noActor, `${store.location} has no kind '${kind}': ${others}`, {
    kinds,
  })
}

function nameOf({ name }: StoredTimer): string {
  return unescapeText(name.slice(name.indexOf(':') + 1))
}

function timerJson(timer: StoredTimer): object {
  const { due, attempts, error, body } = timer
  return { name: nameOf(timer), due, attempts, error: error || null, ...jsonFields('call', body) }
}

function showTimer({ due, attempts, error, body }: StoredTimer): string {
  const failures = attempts === 0 ? '' : `\n  ${showCount(attempts, 'failed attempt')}, the last: ${visible(error)}`
  return `due ${showTime(due)}: ${showStored(body, true)}${failures}`
}

/** A key as the command reads it. It is a JSON string if the bare text would be unsafe or ambiguous. */
function showKey(key: string): string {
  return /^$|^["{]|[\p{C}\p{Z}]/u.test(key) ? safeJson(key) : key
}

function showStored(bytes: Uint8Array, onOneLine: boolean): string {
  let value: unknown
  try {
    value = decode(bytes)
  } catch {
    return `(${bytes.length} damaged bytes)`
  }
  if (typeof value === 'string') return safeJson(value)
  // `inspect` escapes neither direction marks nor the message of an error.
  const text = showValue(value, onOneLine, false)
  return onOneLine ? visible(text) : text.split('\n').map(visible).join('\n')
}

/** The value as `--json` prints any result, and its encoding too if that is not exact. */
function jsonFields(name: string, bytes: Uint8Array): object {
  const fields = { [name]: null, [`${name}Bytes`]: null, ...valueField(name, bytes) }
  try {
    return fields[`${name}Bytes`] === null ? fields : { ...fields, [name]: toJson(decode(bytes)) }
  } catch {
    // It is cyclic or damaged.
    return fields
  }
}
