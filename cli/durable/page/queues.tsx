import { computed } from '@preact/signals'
import type { VNode } from 'preact'
import { count, duration } from '../../kit/page/format.ts'
import { Badge } from '../../kit/page/parts/basics.tsx'
import { type Column, Table } from '../../kit/page/parts/table.tsx'
import { hrefWith } from '../../kit/page/route.ts'
import { actors } from '../../kit/page/state.ts'
import type { QueueFigures } from '../../../telemetry/entity-stats.ts'
import type { EntityReading } from '../messages.ts'

const ROWS_A_PAGE = 10

type QueueRow = QueueFigures & { readonly workflow: string }

/** The queues that are not known to be idle. Two replicas may report one while it moves between them. */
const queues = computed((): QueueRow[] => {
  const found = new Map<string, QueueRow>()
  for (const actor of actors.value.values()) {
    const reading: EntityReading | undefined = actor.reading
    for (const { kind, runs } of reading?.entities ?? [])
      if (runs?.queue) found.set(kind, { ...runs.queue, workflow: kind })
  }
  return [...found.values()]
    .filter((row) => row.depth !== 0 || hasPause(row))
    .sort((a, b) => (a.workflow < b.workflow ? -1 : 1))
})

const COLUMNS: readonly Column<QueueRow>[] = [
  { title: 'Queue', cell: ({ workflow }) => <a href={hrefWith({ workflow, status: 'queued' })}>{workflow}</a> },
  { title: 'Queued', cell: ({ depth }) => (depth === undefined ? 'unknown' : count(depth)) },
  { title: 'Oldest', cell: ({ oldestMs = 0 }) => (oldestMs === 0 ? '' : duration(oldestMs)) },
  { title: 'Paused', cell: (row) => (hasPause(row) ? <Pauses {...row.pauses!} /> : '') },
]

export function Queues(): VNode | null {
  if (queues.value.length === 0) return null
  return (
    <section class="card entity runs queues" aria-label="Queues">
      <Table columns={COLUMNS} rows={queues.value} size={ROWS_A_PAGE} keyOf={({ workflow }) => workflow} empty="" />
    </section>
  )
}

function Pauses({ isAll, tenantCount, tenants }: NonNullable<QueueFigures['pauses']>): VNode {
  if (isAll) return <Badge tone="warn">all</Badge>
  const names = tenants.join(', ') + (tenantCount > tenants.length ? ', …' : '')
  return (
    <>
      <Badge tone="warn">{tenantCount === 1 ? '1 tenant' : `${count(tenantCount)} tenants`}</Badge>
      <bdi class="clip muted" title={names}>
        {names}
      </bdi>
    </>
  )
}

function hasPause({ pauses }: QueueFigures): boolean {
  return pauses !== undefined && (pauses.isAll || pauses.tenantCount > 0)
}
