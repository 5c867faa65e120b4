// Before a release on trial gets any call, it replays a sample of the open runs. A replay has no effects.
import { areaLog } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import type { Kind } from '../kind/kind.ts'
import { dryReplay } from './dry-replay.ts'
import type { LoadTimer } from './journal.ts'
import type { FoundRun, RunFinder } from './run-finder.ts'
import { fieldsOf } from './show-run.ts'

/** A trial replays the oldest and the newest waiting run of each shape, and this many running and queued ones. @limit Internal */
const SAMPLED_RUNS = 20
/** The time for those replays. If it is too short, the release warns and starts. @limit Internal */
const TRIAL_REPLAY_MS = 10_000
const NAMED_MISFITS = 3

interface RunSource {
  readonly finder: RunFinder
  readonly loadTimer: LoadTimer
}

/** @throws GreenroomError `RUNS_DO_NOT_FIT`, or StoreFailed */
export async function checkOpenRuns(runs: RunSource): Promise<void> {
  if (!runs.finder.canFind)
    return areaLog('store').warn('open runs were not checked, because the store cannot run queries')
  const scope = new CancelScope(currentScope())
  const misfits = new Map<string, string>()
  const replayAll = async (): Promise<true> => {
    for (const kind of runs.finder.workflows)
      for await (const found of sample(runs.finder, kind)) {
        scope.throwIfCancelled()
        const problem = await dryReplay(runs.loadTimer, kind, found)
        if (problem !== undefined) misfits.set(problem, `the run ${JSON.stringify(found.key)} of ${kind.name}`)
      }
    return true
  }
  try {
    const isComplete = await waitAtMost(TRIAL_REPLAY_MS, scope.run(replayAll), { scopes: [scope] })
    if (isComplete !== true) areaLog('store').warn(`only some open runs could be checked in ${TRIAL_REPLAY_MS} ms`)
  } finally {
    scope.cancel('the check of open runs is over')
    scope.close()
  }
  if (misfits.size === 0) return
  const lines = misfits.entries().map(([problem, run]) => `${run} would be stuck, because ${problem}`)
  throw new GreenroomError('RUNS_DO_NOT_FIT', [...lines.take(NAMED_MISFITS)].join('\n'))
}

/** Runs that are stuck already are left out, so that they block no deploy. */
async function* sample(finder: RunFinder, kind: Kind): AsyncGenerator<FoundRun, void> {
  for (const status of ['running', 'queued'])
    yield* finder.find(kind, { where: { status }, orderBy: { startedAt: 'asc' }, limit: SAMPLED_RUNS })
  for (let group = 'shape'; ;) {
    const where = { group: { gt: group, lt: 'shape!' } }
    const [oldest] = await Array.fromAsync(
      finder.find(kind, { where, orderBy: { group: 'asc', ticket: 'asc' }, limit: 1 }),
    )
    if (oldest === undefined) return
    yield oldest
    group = fieldsOf(oldest.run)['group'] as string
    for await (const newest of finder.find(kind, { where: { group }, orderBy: { ticket: 'desc' }, limit: 1 }))
      if (newest.key !== oldest.key) yield newest
  }
}
