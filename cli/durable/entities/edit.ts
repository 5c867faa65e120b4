// The subcommands that replace or delete one entity's state.
import { badOption, CommandError, EXIT } from '../../kit/command-error.ts'
import { readInput, readValue } from '../../kit/input/read-input.ts'
import { readKey } from '../../kit/input/read-key.ts'
import type { Output } from '../../kit/output/output.ts'
import * as shape from '../../../node/input/shapes.ts'
import { MAX_OPERATOR_TRIES, untilAccepted, writeOver } from '../../../durable/admin/contended-write.ts'
import { type BulkStore, MAX_STATE_BYTES, pack, pathOf, splitPath, toBytes } from '../../../durable/store/format.ts'
import type { StoreResult, StoreWrite } from '../../../durable/store/store.ts'
import { jsonFields, showKey, showStored } from '../show-stored.ts'
import type { StoreOptions } from './declare.ts'
import { safeJson, valueField } from './export-format.ts'
import { checkKind, isKind } from './kinds.ts'
import { withStore } from './with-store.ts'

/** Replaces or creates an entity's state. Its timers stay. Returns the exit code. */
export async function setState(kind: string, key: string, json: string, options: StoreOptions['set']): Promise<number> {
  if (!isKind(kind))
    throw badOption(`no kind can have the name ${safeJson(kind)}: 'greenroom entities' lists the kinds`)
  const path = pathOf(kind, readKey(key, 'the key'))
  const state = readState(json === '-' ? await readInput() : json, kind)
  return await withStore(options, async (store, output) => {
    const version = options.stateVersion ?? (await storedVersion(store, path))
    const before = await rewrite(store, path, (row) => {
      if (options.stateVersion === undefined && row.version !== version)
        throw needsVersion(`a replica has just migrated or deleted ${showEntity(path)}`)
      if (options.force !== true) checkIsJson(row, path)
      return { state, version }
    })
    if (output.json) return await printChange(path, version, before, output)
    await output.line(`${before.state === undefined ? 'created' : 'set'} ${showEntity(path)}, version ${version}`)
    await printBefore(before, output)
  })
}

/** Deletes an entity's state and timers, as `self.delete()` does. Returns the exit code. */
export async function deleteEntity(kind: string, key: string, options: StoreOptions['delete']): Promise<number> {
  const path = pathOf(kind, readKey(key, 'the key'))
  return await withStore(options, async (store, output) => {
    await checkKind(store, kind)
    const before = await rewrite(store, path, (row) => {
      if (row.state !== undefined) return { state: undefined, clearsTimers: true }
      const why = `${store.location} has no ${showEntity(path)}: 'greenroom entities list ${kind}' lists the stored keys`
      throw new CommandError('NO_SUCH_ENTITY', EXIT.noActor, why)
    })
    if (output.json) return await printChange(path, null, before, output)
    await output.line(`deleted ${showEntity(path)} and its timers`)
    await printBefore(before, output)
    if ((await store.timersOf(path)).length > 0)
      output.note(
        "sends to it remain, and will find the initial state: 'greenroom entities drop' takes them, with --waiting --running",
      )
  })
}

function readState(json: string, kind: string): Uint8Array {
  const value = readValue(json, 'the state')
  if (
    shape.fits(shape.object({ kind: shape.oneOf(kind), key: shape.string }), value) &&
    'stateBytes' in (value as object)
  )
    throw badOption("this is all that 'entities show --json' prints: give only its field 'state', as 'jq .state' does")
  const state = toBytes(pack(value, 'state'))
  if (state.length <= MAX_STATE_BYTES) return state
  throw badOption(`the state takes ${state.length} bytes, and at most ${MAX_STATE_BYTES} are allowed: make it smaller`)
}

/** The command does not know the kind's code. A wrong version would skip or repeat migrations, so it does not guess. */
async function storedVersion(store: BulkStore, path: string): Promise<number> {
  const { kind } = splitPath(path)
  const [[row], others] = await Promise.all([store.load([{ path }]), store.list(`${kind}/`)])
  const newest = Math.max(...others.map(({ version }) => version))
  const ofOthers = others.length === 0 ? 'nor is any other key of that kind' : `other keys have version ${newest}`
  if (row!.state === undefined) throw needsVersion(`${showEntity(path)} is not stored yet (${ofOthers})`)
  if (row!.version < newest) throw needsVersion(`${showEntity(path)} has version ${row!.version}, but ${ofOthers}`)
  return row!.version
}

function needsVersion(why: string): CommandError {
  return badOption(`${why}: give --state-version, the number of the kind's migrations that your state has had`)
}

/** Refuses to replace a state that JSON cannot express. A Date would become text, which the kind does not expect. */
function checkIsJson({ state }: StoreResult, path: string): void {
  if (state === undefined || 'state' in valueField('state', state)) return
  throw badOption(
    `the state of ${showEntity(path)} has values that JSON lacks, such as a Date, a Map or undefined: change it with a function of its kind, or replace it anyway with --force`,
  )
}

/** Returns the row that it has replaced. @throws CommandError `ENTITY_BUSY` */
async function rewrite(
  store: BulkStore,
  path: string,
  changesOf: (row: StoreResult) => Partial<StoreWrite>,
): Promise<StoreResult> {
  const before = await untilAccepted(async () => {
    const [row] = await store.load([{ path }])
    const applied = await store.commit([writeOver(path, row!, changesOf(row!))])
    return applied.length > 0 ? row : undefined
  })
  if (before !== undefined) return before
  const why = `replicas changed ${showEntity(path)} during each of ${MAX_OPERATOR_TRIES} tries, so nothing was written`
  throw new CommandError('ENTITY_BUSY', EXIT.failed, `${why}: try again, or pause the calls to that key`)
}

async function printChange(path: string, version: number | null, row: StoreResult, output: Output): Promise<void> {
  const before = row.state === undefined ? null : { version: row.version, ...jsonFields('state', row.state) }
  await output.line(safeJson({ ...splitPath(path), version, before }, 2))
}

async function printBefore({ version, state }: StoreResult, output: Output): Promise<void> {
  if (state !== undefined) await output.line(`before, in version ${version}: ${showStored(state, false)}`)
}

function showEntity(path: string): string {
  const { kind, key } = splitPath(path)
  return `${kind} ${showKey(key)}`
}
