import type { VNode } from 'preact'
import { count } from '../../kit/page/format.ts'
import { Badge } from '../../kit/page/parts/basics.tsx'
import { useQuery } from '../../kit/page/request.ts'
import { href } from '../../kit/page/route.ts'
import type { TroubleCounts } from '../messages.ts'
import { useTicks } from './run-tree.tsx'

const COUNT_MS = 5_000
const MAX_LINKS = 8

/** Counts the failed and stuck runs in the store, with a link to each list of them. */
export function RunTroubles({ workflows }: { workflows: readonly string[] }): VNode {
  const { value = [], error } = useQuery<TroubleCounts[]>('/runs/troubles', { workflows }, useTicks(COUNT_MS))
  const counted = value.filter((one) => 'failed' in one)
  const uncounted = value.filter((one) => 'error' in one)
  const total = (status: 'failed' | 'stuck'): string => count(counted.reduce((sum, one) => sum + one[status], 0))
  const lists = (['stuck', 'failed'] as const)
    .flatMap((status) => counted.map((one) => ({ workflow: one.workflow, status, runs: one[status] })))
    .filter(({ runs }) => runs > 0)
  return (
    <section class="card run-troubles" aria-label="Failed and stuck runs">
      <h3>Runs</h3>
      {counted.length > 0 && (
        <strong>
          {total('failed')} failed, {total('stuck')} stuck
        </strong>
      )}
      {lists.slice(0, MAX_LINKS).map(({ workflow, status, runs }) => (
        <a class="clip" href={href('runs', { workflow, status })}>
          <Badge tone="bad">
            {workflow}: {count(runs)} {status}
          </Badge>
        </a>
      ))}
      {lists.length > MAX_LINKS && <small>and {count(lists.length - MAX_LINKS)} more</small>}
      {error !== undefined && <small>Not counted: {error}</small>}
      {uncounted.length > 0 && (
        <small>
          {count(uncounted.length)} of {count(value.length)} workflows not counted ({uncounted[0]!.workflow}:{' '}
          {uncounted[0]!.error})
        </small>
      )}
    </section>
  )
}
