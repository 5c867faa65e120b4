import type { EntityQuery } from '../../kind/query-types.ts'
import type { FoundRun } from '../format/run-finder.ts'
import { fieldsOf } from '../format/show-run.ts'

/** A trial replays the oldest and the newest waiting run of each shape, and this many running and queued ones. @limit Internal */
const SAMPLED_RUNS = 20

/** Yields the runs of one workflow that a query selects. */
type FindRuns = (query: EntityQuery) => AsyncIterable<FoundRun>

/** Yields open runs that stand for the others. Runs that are stuck already are left out, so that they block no deploy. */
export async function* sampleOpenRuns(find: FindRuns): AsyncGenerator<FoundRun, void> {
  for (const status of ['running', 'queued'])
    yield* find({ where: { status }, orderBy: { startedAt: 'asc' }, limit: SAMPLED_RUNS })
  for (let group = 'shape'; ;) {
    const where = { group: { gt: group, lt: 'shape!' } }
    const [oldest] = await Array.fromAsync(find({ where, orderBy: { group: 'asc', ticket: 'asc' }, limit: 1 }))
    if (oldest === undefined) return
    yield oldest
    group = fieldsOf(oldest.run)['group'] as string
    for await (const newest of find({ where: { group }, orderBy: { ticket: 'desc' }, limit: 1 }))
      if (newest.key !== oldest.key) yield newest
  }
}
