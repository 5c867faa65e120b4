import { badOption } from '../../kit/command-error.ts'
import { readKey } from '../../kit/input/read-key.ts'
import { showCount, visible } from '../../kit/output/text.ts'
import { addErased, erase, NOTHING_ERASED, pathsToErase } from '../../../durable/admin/erase.ts'
import { countQueueRows } from '../../../durable/admin/queue-rows.ts'
import type { Erased, EraseOptions } from '../../../durable/kind/query-types.ts'
import type { StoreOptions } from './declare.ts'
import { safeJson } from './export-format.ts'
import { isKind, storedKinds } from './kinds.ts'
import { withStore } from './with-store.ts'

/** How often a long erase says how far it is. */
const PROGRESS_MS = 5_000

/** Erases keys with all that is stored for them. Returns the exit code. */
export async function eraseEntities(kind: string, options: StoreOptions['erase']): Promise<number> {
  if (!isKind(kind))
    throw badOption(`no kind can have the name ${safeJson(kind)}: 'greenroom entities' lists the kinds`)
  const paths = pathsToErase(kind, readSelection(options))
  return await withStore(options, async (store, output) => {
    if (options.yes !== true) {
      const { count } = await store.countByFields({ kind, version: 0, ...paths, where: [] })
      const ofQueue = options.all === true ? await countQueueRows(store, kind) : 0
      throw badOption(
        `this would erase ${showEntities(count - ofQueue)} of '${kind}' for good, with their timers, sends, results and any child runs: add --yes`,
      )
    }
    let erased = NOTHING_ERASED
    let reportedAt = performance.now()
    for await (const step of erase(store, paths)) {
      erased = addErased(erased, step)
      if (output.json || performance.now() - reportedAt < PROGRESS_MS) continue
      output.note(`so far: ${showErased(erased)}`)
      reportedAt = performance.now()
    }
    if (output.json) return await output.document(erased)
    await output.line(`erased ${showErased(erased)}`)
    // Finding nothing is no error, so that an erase can be repeated.
    if (erased.entities + erased.timers + erased.results === 0) {
      const kinds = (await storedKinds(store)).map((one) => visible(one.kind))
      output.note(
        `nothing matched: the store has ${kinds.length === 0 ? 'no entities' : `the kinds ${kinds.join(', ')}`}`,
      )
    } else
      output.note(
        "still there: backups, exports, logs, the database's free space, copies in other entities, and for about a day the keys and ids of calls",
      )
  })
}

function readSelection({ prefix, key, all }: StoreOptions['erase']): EraseOptions {
  if ([prefix, key, all].filter((one) => one !== undefined).length !== 1)
    throw badOption('give exactly one of --prefix, --key and --all')
  if (key === '') throw badOption(`--key is empty, as an unset variable would be: for the empty key, give --key '""'`)
  if (key !== undefined) return { key: readKey(key, '--key') }
  if (prefix === undefined) return { all: true }
  const text = readKey(prefix, '--prefix')
  if (text === '')
    throw badOption('an empty --prefix would erase every key, as an unset variable would: if you mean that, give --all')
  return { prefix: text }
}

function showErased({ entities, timers, results }: Erased): string {
  const work = timers === 1 ? '1 timer or send' : `${timers} timers and sends`
  return `${showEntities(entities)}, ${work}, and ${showCount(results, 'stored result')}`
}

function showEntities(count: number): string {
  return count === 1 ? '1 entity' : `${count} entities`
}
