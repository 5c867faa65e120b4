import type { Kind } from '../../kind/kind.ts'
import { waitsInVain } from '../format/changes.ts'
import type { FoundRun, RunFinder } from '../format/run-finder.ts'
import { fieldsOf } from '../format/show-run.ts'

/** Yields the runs that wait for a removed operation. Of each other shape it reads only one. @throws StoreFailed */
export async function* findRemovedWaits(finder: RunFinder, kind: Kind): AsyncGenerator<FoundRun, void> {
  for (let group = 'shape'; ;) {
    const where = { group: { gt: group, lt: 'shape!' } }
    const [first] = await Array.fromAsync(
      finder.find(kind, { where, orderBy: { group: 'asc', ticket: 'asc' }, limit: 1 }),
    )
    if (first === undefined) return
    group = fieldsOf(first.run)['group'] as string
    if (waitsInVain(kind.workflow!, first.run))
      yield* finder.find(kind, { where: { group }, orderBy: { ticket: 'asc' } })
  }
}
