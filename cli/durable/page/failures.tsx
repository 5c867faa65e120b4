import type { VNode } from 'preact'
import { count } from '../../kit/page/format.ts'
import { Badge } from '../../kit/page/parts/basics.tsx'
import type { EntityRow, WorkRow } from '../messages.ts'
import { PagedWork } from './work-list.tsx'

export function hasFailures({ failingTimers, parkedTimers = 0 }: EntityRow): boolean {
  return failingTimers + parkedTimers > 0
}

/** A kind's parked and failing work. @param props `shares` are the figures of its replicas */
export function Failures({ kind, shares }: { kind: string; shares: readonly EntityRow[] }): VNode | null {
  if (!shares.some(hasFailures)) return null
  const parked = shares.reduce((sum, { parkedTimers = 0 }) => sum + parkedTimers, 0)
  const failing = shares.reduce((sum, { failingTimers }) => sum + failingTimers, 0)
  const reported = shares.flatMap(({ failures }) => failures).map(rowOf)
  const revision = JSON.stringify([parked, failing, shares.map(({ timersFailed }) => timersFailed)])
  return (
    <section class="card entity" aria-label={`Failures of ${kind}`}>
      <header>
        <h2 class="clip">Failures of {kind}</h2>
        {parked > 0 && <Badge tone="bad">{count(parked)} parked</Badge>}
        {failing > 0 && <Badge tone="warn">{count(failing)} failing</Badge>}
      </header>
      <PagedWork query={{ kind }} choice={`${kind}-failures-page`} revision={revision} fallback={reported} />
    </section>
  )
}

function rowOf({ key, name, function: called, attempts, isParked, error }: EntityRow['failures'][number]): WorkRow {
  const work = name === undefined ? 'a send' : `timer:${name}`
  return { key, work, function: called ?? null, status: isParked ? 'parked' : 'failing', attempts, due: null, error }
}
