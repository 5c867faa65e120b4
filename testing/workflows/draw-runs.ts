import type { LocalCalls } from '../../durable/workflow/format/local-calls.ts'
import { readTree } from '../../durable/workflow/read/read-tree.ts'
import { newRun } from '../../durable/workflow/format/run.ts'
import type { TreeRow } from '../../durable/workflow/format/tree-rows.ts'
import { groupOfKind } from '../../discovery/records/overflow.ts'
import { visible } from '../../node/actor/safe-text.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { SeenRun, SeenRuns } from './seen-runs.ts'

/** The trees in the error of a play in which no single run is to blame. @limit Internal */
const DRAWN_TREES = 3

/** Draws the tree that a run is in, or else the first trees. It reads the copies, because skipped time deletes runs. */
export async function drawRuns(runs: SeenRuns, culprit: SeenRun | undefined): Promise<string> {
  const { latest } = runs
  const tops = culprit ? [runs.topOf(culprit)] : [...latest.values()].filter(({ run }) => run.parent === undefined)
  const calls: Pick<LocalCalls, 'load' | 'loadTimer'> = {
    load: async (path) => latest.get(path)?.run ?? newRun(),
    loadTimer: async ({ path, name }) => await latest.get(path)?.pages.get(name),
  }
  const isServed = (name: string): boolean => currentRuntime().discovery.directory.members(groupOfKind(name)).length > 0
  const options = { calls, now: wallTime(), withErrors: true, isServed }
  const trees = tops.slice(0, DRAWN_TREES).map(async ({ ref }) => await readTree(options, ref.kind.name, ref.key))
  const lines = (await Promise.all(trees)).flat().map(drawRow)
  if (tops.length > DRAWN_TREES) lines.push(`  … ${tops.length - DRAWN_TREES} more runs`)
  return lines.join('\n')
}

function drawRow({ depth, type, name, workflow, status, attempt, error }: TreeRow): string {
  const label = type === 'run' ? `${workflow} ${JSON.stringify(name)}` : `${type} ${name}`
  const notes = [status, attempt && `attempt ${attempt}`, error].filter(Boolean).join(', ')
  return '  '.repeat(depth + 1) + visible(type === 'omitted' ? `… ${name}` : `${label}: ${notes}`)
}
