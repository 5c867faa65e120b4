import { CommandError, EXIT } from '../../kit/command-error.ts'
import type { Output } from '../../kit/output/output.ts'
import { visible } from '../../kit/output/text.ts'
import { parkedPages } from '../../../durable/admin/find-work.ts'
import { countQueueRows } from '../../../durable/admin/queue-rows.ts'
import { statusOf } from '../../../durable/admin/read-work.ts'
import { OVERDUE_MS } from '../../../durable/admin/work.ts'
import { duePages } from '../../../durable/store/paging.ts'
import { type BulkStore, OWN_PREFIX, splitPath } from '../../../durable/store/format.ts'
import { KIND } from './export-format.ts'

const COUNTS = ['entities', 'timers', 'failing', 'parked', 'running', 'overdue'] as const

type KindRow = { readonly kind: string } & Record<(typeof COUNTS)[number], number>

/** Whether a program can have a kind of this name. */
export function isKind(kind: string): boolean {
  return KIND.test(kind) && `${kind}/` !== OWN_PREFIX
}

/** The stored kinds, without greenroom's own. This reads the whole store. */
export async function storedKinds(store: BulkStore): ReturnType<BulkStore['kinds']> {
  return (await store.kinds()).filter(({ kind }) => `${kind}/` !== OWN_PREFIX)
}

/** @throws CommandError `NO_SUCH_ENTITY` if nothing of this kind is stored */
export async function checkKind(store: BulkStore, kind: string): Promise<void> {
  if (isKind(kind) && (await store.list(`${kind}/`)).length > 0) return
  const kinds = (await storedKinds(store)).map((one) => one.kind)
  if (kinds.includes(kind)) return
  const others =
    kinds.length === 0 ? 'it is empty; choose another with --mesh or --store' : `it has ${kinds.join(', ')}`
  throw new CommandError('NO_SUCH_ENTITY', EXIT.noActor, `${store.location} has no kind '${kind}': ${others}`, {
    kinds,
  })
}

export async function listKinds(store: BulkStore, output: Output): Promise<void> {
  const rows = await countKinds(store)
  if (output.json) return await output.document(rows)
  if (rows.length === 0) return output.note('it has no entities')
  const counts = COUNTS.map((name) => ({
    title: name.toUpperCase(),
    cell: (row: KindRow) => String(row[name]),
    right: true,
  }))
  await output.table([{ title: 'KIND', cell: ({ kind }) => visible(kind) }, ...counts], rows)
  if (rows.some(({ failing, parked }) => failing + parked > 0))
    output.note("'greenroom entities failing' lists the failing and parked work")
}

async function countKinds(store: BulkStore): Promise<KindRow[]> {
  const stored = await storedKinds(store)
  const rows = new Map(stored.map((row) => [row.kind, { ...row, parked: 0, running: 0, overdue: 0 }]))
  for (const row of rows.values()) row.entities = Math.max(0, row.entities - (await countQueueRows(store, row.kind)))
  const kinds = [...rows.keys()]
  const now = Date.now()
  for (const pages of [duePages(store, kinds, now), parkedPages(store, kinds)]) {
    for await (const page of pages) {
      for (const timer of page) {
        const row = rows.get(splitPath(timer.path).kind)!
        const status = statusOf(timer)
        if (status === 'parked' || status === 'running') row[status] += 1
        else if (now - timer.due > OVERDUE_MS) row.overdue += 1
      }
    }
  }
  // The store's `failing` includes parked work. It was counted earlier, so the difference can be negative.
  return Array.from(rows.values(), (row) => ({ ...row, failing: Math.max(0, row.failing - row.parked) }))
}
