import type { Output } from '../../kit/output/output.ts'
import { type Column, drawTable } from '../../kit/output/table.ts'
import { showTime, visible } from '../../kit/output/text.ts'
import { failingPages } from '../../../durable/admin/find-work.ts'
import { reloadTimers, workOf } from '../../../durable/admin/read-work.ts'
import type { Work } from '../../../durable/admin/work.ts'
import { type BulkStore, splitPath } from '../../../durable/store/format.ts'
import { showKey } from '../show-stored.ts'
import type { StoreOptions } from './declare.ts'
import { safeJson } from './export-format.ts'
import { checkKind, storedKinds } from './kinds.ts'
import { withStore } from './with-store.ts'

type Row = { readonly kind: string } & Work

const COLUMNS: readonly Column<Row>[] = [
  { title: 'KIND', cell: ({ kind }) => visible(kind) },
  { title: 'KEY', cell: ({ key }) => showKey(key) },
  { title: 'WORK', cell: ({ work }) => showKey(work) },
  { title: 'FUNCTION', cell: (row) => visible(row.function ?? '(damaged)') },
  { title: 'ATTEMPTS', cell: ({ attempts }) => String(attempts), right: true },
  { title: 'NEXT', cell: ({ status, due }) => (status === 'running' || due === null ? status : showTime(due)) },
  { title: 'LAST ERROR', cell: ({ error }) => visible(error ?? '') },
]

/** Lists parked and failing timers and sends. Returns the exit code. */
export async function listFailing(kind: string | undefined, options: StoreOptions['failing']): Promise<number> {
  return await withStore(options, async (store, output) => {
    let found = 0
    for await (const page of failingPages(store, await chooseKinds(store, kind))) {
      const timers = await reloadTimers(store, page.slice(0, Math.max(0, options.limit - found)))
      const rows = timers.map((timer) => ({ kind: splitPath(timer.path).kind, ...workOf(timer) }))
      await printRows(rows, found === 0, output)
      found += page.length
    }
    if (found === 0) output.note('no timer or send is failing or parked')
    if (found > options.limit) output.note(`these are ${options.limit} of ${found}: raise --limit`)
  })
}

async function chooseKinds(store: BulkStore, kind: string | undefined): Promise<string[]> {
  if (kind === undefined) return (await storedKinds(store)).map((one) => one.kind)
  await checkKind(store, kind)
  return [kind]
}

async function printRows(rows: readonly Row[], isFirst: boolean, output: Output): Promise<void> {
  if (rows.length === 0) return
  // No line is cut to the terminal, because users copy its start into commands, and its end is the error.
  const lines = output.json ? rows.map((row) => safeJson(row)) : drawTable(COLUMNS, rows).slice(isFirst ? 0 : 1)
  for (const line of lines) await output.line(line)
}
