// Before a release on trial gets any call, it replays a sample of the open runs. A replay has no effects.
import { areaLog } from '../../../node/actor/log.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { GreenroomError } from '../../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'
import { dryReplay } from '../replay/dry-replay.ts'
import type { LoadTimer } from '../format/journal.ts'
import type { RunFinder } from '../format/run-finder.ts'
import { sampleOpenRuns } from './trial-sample.ts'

/** The time for the replays of a trial. If it is too short, the release warns and starts. @limit Internal */
const TRIAL_REPLAY_MS = 10_000
const NAMED_MISMATCHES = 3

interface RunSource {
  readonly finder: RunFinder
  readonly loadTimer: LoadTimer
}

/** Returns a warning if the check is incomplete or a wait would begin anew, and logs it. @throws GreenroomError `RUNS_DO_NOT_FIT`, or StoreFailed */
export async function checkOpenRuns(runs: RunSource): Promise<string | undefined> {
  if (!runs.finder.canFind) return warn('open runs were not checked, because the store cannot run queries')
  const { mismatches, warnings } = await replaySample(runs)
  if (mismatches.size > 0) throw mismatchError(mismatches)
  return warnings.length === 0 ? undefined : warn(warnings.join('; '))
}

/** `mismatches` names one run for each problem. */
async function replaySample({
  finder,
  loadTimer,
}: RunSource): Promise<{ mismatches: Map<string, string>; warnings: string[] }> {
  const scope = new CancelScope(currentScope())
  const mismatches = new Map<string, string>()
  const warnings = new Set<string>()
  const replayAll = async (): Promise<true> => {
    for (const kind of finder.workflows)
      for await (const found of sampleOpenRuns((query) => finder.find(kind, query))) {
        scope.throwIfCancelled()
        const problem = await dryReplay(loadTimer, kind, found, (text) => warnings.add(`runs of ${kind.name} ${text}`))
        if (problem !== undefined) mismatches.set(problem, `the run ${JSON.stringify(found.key)} of ${kind.name}`)
      }
    return true
  }
  try {
    const hasEnded = await waitAtMost(TRIAL_REPLAY_MS, scope.run(replayAll), { scopes: [scope] })
    if (hasEnded !== true)
      warnings.add(
        `only some open runs could be checked in ${TRIAL_REPLAY_MS} ms: 'greenroom runs check' can take longer`,
      )
    return { mismatches, warnings: [...warnings] }
  } finally {
    scope.cancel('the check of open runs is over')
    scope.close()
  }
}

function mismatchError(mismatches: ReadonlyMap<string, string>): GreenroomError {
  const lines = mismatches.entries().map(([problem, run]) => `${run} would be stuck, because ${problem}`)
  const override = 'With --ignore-runs, the release starts anyway, and such runs wait for code that fits'
  return new GreenroomError('RUNS_DO_NOT_FIT', [...lines.take(NAMED_MISMATCHES), override].join('\n'))
}

function warn(warning: string): string {
  areaLog('store').warn(warning)
  return warning
}
