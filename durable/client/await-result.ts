// Pages use this too, so it imports nothing from Node.
import { GreenroomError } from '../../node/errors/errors.ts'
import { startTimer, stopTimer } from '../../node/scopes/clock.ts'
import { hasEnded, type RunState } from '../kind/run-state.ts'

/** How long `result()` waits for a run's start, which may be a send that is on its way. @limit Internal */
const START_WAIT_MS = 30_000
/** A watch whose first state takes longer has waited for the store. */
const PROMPT_STATE_MS = 2_000

type Watch<Result> = (signal: AbortSignal) => AsyncIterable<RunState<Result>>

/** @throws the run's error, or GreenroomError `NO_SUCH_RUN` */
export async function awaitResult<Result>(
  { workflow, key }: { readonly workflow: string; readonly key: string },
  watch: Watch<Result>,
): Promise<Result> {
  let end = await watchUntilEnd(watch, false)
  // An outage may have hidden or delayed the start, so only a working store can say that the run is missing.
  while (end === 'unstarted') end = await watchUntilEnd(watch, true)
  if (end === 'missing') throw noSuchRun(workflow, key)
  return resultOf(end)
}

/** Returns the run's last state, `missing` if there is no such run, or `unstarted` after the wait for its start. */
async function watchUntilEnd<Result>(
  watch: Watch<Result>,
  hasWaited: boolean,
): Promise<RunState<Result> | 'missing' | 'unstarted'> {
  const unstarted = new AbortController()
  const openedAt = performance.now()
  let timer: ReturnType<typeof startTimer> | undefined
  let hasStarted = false
  try {
    for await (const state of watch(unstarted.signal)) {
      if (hasEnded(state)) return state
      const isPrompt = performance.now() - openedAt < PROMPT_STATE_MS
      if (state.status === 'new' && (hasStarted || (hasWaited && isPrompt))) break
      hasStarted = state.status !== 'new'
      if (hasStarted) stopTimer(timer)
      else timer ??= startTimer(START_WAIT_MS, () => unstarted.abort())
    }
    return 'missing'
  } catch (error) {
    if (unstarted.signal.aborted) return 'unstarted'
    throw error
  } finally {
    stopTimer(timer)
  }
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
