// Pages use this too, so it imports nothing that they lack.
import { GreenroomError } from '../../node/errors/errors.ts'
import { startTimer, stopTimer } from '../../node/scopes/clock.ts'
import { hasEnded, type RunState } from '../kind/run-state.ts'

/** How long `result()` waits for a run's start, which may be a send that is on its way. @limit Internal */
const START_WAIT_MS = 30_000

/** @throws the run's error, or GreenroomError `NO_SUCH_RUN` */
export async function awaitResult<Result>(
  { workflow, key }: { readonly workflow: string; readonly key: string },
  watch: (signal: AbortSignal) => AsyncIterable<RunState<Result>>,
): Promise<Result> {
  const missing = new AbortController()
  let timer: ReturnType<typeof startTimer> | undefined
  let hasStarted = false
  try {
    for await (const state of watch(missing.signal)) {
      if (hasEnded(state)) return resultOf(state)
      if (state.status === 'new' && hasStarted) break
      hasStarted = state.status !== 'new'
      if (hasStarted) stopTimer(timer)
      else timer ??= startTimer(START_WAIT_MS, () => missing.abort(noSuchRun(workflow, key)))
    }
  } finally {
    stopTimer(timer)
  }
  throw noSuchRun(workflow, key)
}

function resultOf<Result>(state: RunState<Result>): Result {
  if (state.status === 'done') return state.result as Result
  // A user's view may leave the error out.
  throw 'error' in state ? state.error : new GreenroomError('RUN_FAILED', `the run has ended as ${state.status}`)
}

function noSuchRun(workflow: string, key: string): GreenroomError {
  return new GreenroomError(
    'NO_SUCH_RUN',
    `the run ${JSON.stringify(key)} of '${workflow}' was never started, was erased, or has been deleted after its keepMs: check the key`,
  )
}
