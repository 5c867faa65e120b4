// A play is one execution of a scenario, in a fresh test mesh and with at most one fault.
import { setTimeout as delay } from 'node:timers/promises'
import { groupOfKind } from '../../discovery/records/overflow.ts'
import { loadClient } from '../../durable/client/handle.ts'
import type { HookedDriver } from '../../durable/workflow/driver/test-hooks.ts'
import type { LocalCalls, RunRef } from '../../durable/workflow/format/local-calls.ts'
import type { Operation, StepOperation } from '../../durable/workflow/format/operation-types.ts'
import { newRun, type Run } from '../../durable/workflow/format/run.ts'
import type { TreeRow } from '../../durable/workflow/format/tree-rows.ts'
import { readScan } from '../../durable/workflow/format/unstable-reads.ts'
import { readTree } from '../../durable/workflow/read/read-tree.ts'
import type { StepCode } from '../../durable/workflow/replay/step-attempt.ts'
import { areaLog } from '../../node/actor/log.ts'
import { visible } from '../../node/actor/safe-text.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError, InvalidArgument } from '../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { useClock, wallTime } from '../../node/scopes/clock.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { ManualClock } from '../fake-clock.ts'
import { openObservedMesh, type TestMesh } from '../test-mesh.ts'
import type { TestMeshOptions } from '../test-options.ts'
import { Activity, PATIENCE_MS } from './activity.ts'
import { Faults, type PossibleFault } from './faults.ts'
import { wrapClocks } from './later-dates.ts'
import { findOtherPath } from './other-paths.ts'
import type { PlayStore } from './play-store.ts'
import type { RunObserver } from './replays.ts'
import { type SeenRun, SeenRuns } from './seen-runs.ts'

const POLL_MS = 2
/** After work has lasted this long, the clock follows real time. The work may be waiting for a timeout. */
const FROZEN_MS = 250
const REPLAY_RULE =
  'If a replay of unchanged code takes another path, use flow.now() instead of Date and Temporal.Now, and get random numbers and other reads from a step'

/** The trees in the error of a play in which no single run is to blame. @limit Internal */
const DRAWN_TREES = 3

export interface PlayOptions {
  readonly mesh: TestMeshOptions
  readonly scenario: (mesh: TestMesh) => unknown
  readonly mustSucceed: boolean
  readonly timeoutMs: number
  /** The words of the fault. */
  readonly fault?: string | undefined
  /** The paths through the code that earlier plays have replayed. This play adds its own. */
  readonly replayed: Set<string>
}

interface Finding {
  readonly problem: string
  readonly cause?: unknown
  readonly culprit?: SeenRun
}

export interface PlayResult {
  readonly finding: (Finding & { readonly tree: string }) | undefined
  readonly possible: readonly PossibleFault[]
  readonly met: PossibleFault | undefined
}

/** @throws InvalidArgument */
export async function play(options: PlayOptions): Promise<PlayResult> {
  const { store: database, modules = [] } = options.mesh
  if (database === undefined) return await playInMesh(options, undefined)
  const store = new (await import('./play-store.ts')).PlayStore(database)
  try {
    return await playInMesh({ ...options, mesh: { ...options.mesh, store: store.url } }, store)
  } finally {
    // A transaction that the scenario has left open can hold this up. That must not hide the play's result.
    const from = modules.flatMap((module) => (typeof module === 'object' && 'url' in module ? module.url : []))
    await store
      .drop(from)
      .catch((error: unknown) => areaLog('store').warn(`the schema of a play was not dropped: ${describeError(error)}`))
  }
}

async function playInMesh(options: PlayOptions, store: PlayStore | undefined): Promise<PlayResult> {
  const clock = new ManualClock(undefined, () => store?.isBusy === true)
  const restoreClock = useClock(clock)
  if (restoreClock === undefined)
    throw new InvalidArgument(
      "checkWorkflows has its own fake clock, but there is one already: remove fakeClock(), and await each check before the next. If an earlier check's test has timed out, give it more time",
    )
  const one = new Play(options, clock, store)
  let mesh: TestMesh | undefined
  readScan.isOn = false
  try {
    mesh = await openObservedMesh(options.mesh, one)
    return await mesh.act(async () => await one.run(mesh!))
  } finally {
    one[Symbol.dispose]()
    await mesh?.[Symbol.asyncDispose]()
    readScan.isOn = true
    restoreClock()
    clock.resumeInRealTime()
  }
}

class Play implements RunObserver, Disposable {
  readonly #options: PlayOptions
  readonly #clock: ManualClock
  readonly #store: PlayStore | undefined
  readonly #runs = new SeenRuns()
  readonly #activity: Activity
  readonly #faults: Faults
  readonly #stuck = Promise.withResolvers<Finding>()
  #phase: 'scenario' | 'review' | 'over' = 'scenario'
  #restoreClocks: (() => void) | undefined

  constructor(options: PlayOptions, clock: ManualClock, store: PlayStore | undefined) {
    this.#store = store
    this.#options = options
    this.#clock = clock
    this.#activity = new Activity(this.#runs, options.timeoutMs / 2)
    this.#faults = new Faults(options.fault, this.#runs, async () => await clock.advance(0))
  }

  async run(mesh: TestMesh): Promise<PlayResult> {
    const { timeoutMs } = this.#options
    const scope = new CancelScope(currentScope())
    this.#activity.follow(scope, await loadClient())
    const ends = [this.#stuck.promise, this.#passTime(), this.#playAndReview(scope, mesh)]
    const end = (await waitAtMost(timeoutMs, Promise.race(ends))) ?? this.#describeTimeout()
    this.#phase = 'over'
    const { met, possible } = this.#faults
    return {
      finding: end === 'passed' ? undefined : { ...end, tree: await drawRuns(this.#runs, end.culprit ?? met?.victim) },
      possible: [...possible.values()],
      met,
    }
  }

  async beforeOperation(ref: RunRef, operation: Operation): Promise<void> {
    if (operation.type === 'start') this.#runs.recordStart(ref, operation)
    await this.#faults.beforeOperation(this.#runs.latest.get(ref.path)!, operation)
  }

  wrapStep(driver: HookedDriver, { id }: StepOperation, given: StepCode): StepCode {
    const { path } = driver.ref
    const code = this.#faults.wrapStep(this.#runs.latest.get(path)!, driver, id, given)
    return { ...code, fn: (step) => this.#activity.runStep({ path, id }, () => code.fn(step)) }
  }

  onCommit(ref: RunRef, run: Run, calls: LocalCalls): void {
    this.#runs.onCommit(ref, run, calls)
    this.#activity.onChange()
    if (run.status !== 'stuck') return
    const culprit = this.#runs.latest.get(ref.path)!
    this.#stuck.resolve({ problem: `${culprit.name} is stuck, because ${run.problem}\n${REPLAY_RULE}`, culprit })
  }

  [Symbol.dispose](): void {
    this.#phase = 'over'
    this.#restoreClocks?.()
    this.#activity[Symbol.dispose]()
  }

  async #playAndReview(scope: CancelScope, mesh: TestMesh): Promise<Finding | 'passed'> {
    try {
      await scope.run(this.#options.scenario, mesh)
    } catch (cause) {
      return { problem: describeError(cause), cause }
    }
    if (this.#phase === 'scenario') this.#phase = 'review'
    await this.#untilRunsRest()
    return (await this.#findOtherPaths()) ?? this.#findNoSuccess() ?? 'passed'
  }

  /** A scenario must accept failed runs, so its own assertions also pass for code that always fails. */
  #findNoSuccess(): Finding | undefined {
    const { mustSucceed, fault } = this.#options
    const tops = this.#runs.rounds.filter(({ run }) => run.parent === undefined)
    if (tops.length === 0) return { problem: 'it has started no run: start one, and await its result()' }
    const hasSuccess = tops.some(({ run }) => run.status === 'done' || run.round !== undefined)
    if (hasSuccess || !mustSucceed || fault !== undefined) return undefined
    return {
      problem:
        'no run that it has started has succeeded: await the result() of one that does. If none is meant to, add the option mustSucceed: false',
    }
  }

  /** Lets the runs that the scenario has left open go on to their next wait, because they may get stuck on the way. */
  async #untilRunsRest(): Promise<void> {
    const until = performance.now() + PATIENCE_MS
    do await this.#clock.advance(0)
    while (this.#phase === 'review' && this.#activity.findWorker() !== undefined && performance.now() < until)
  }

  async #findOtherPaths(): Promise<Finding | undefined> {
    const { replayed, fault } = this.#options
    for (const culprit of this.#runs.rounds.slice()) {
      const { begunAt, shape, status } = culprit.run
      const path = `${culprit.name} ${shape} ${status}`
      if (this.#phase === 'over' || begunAt === undefined || replayed.has(path)) continue
      replayed.add(path)
      this.#restoreClocks ??= wrapClocks()
      const problem = await findOtherPath(culprit, fault !== undefined)
      if (problem !== undefined)
        return { problem: `in a replay of ${culprit.name}, ${problem}\n${REPLAY_RULE}`, culprit }
    }
    return undefined
  }

  /** Skips to the next timer whenever all wait. Before the play's end, it returns only if nothing can happen any more. */
  async #passTime(): Promise<Finding | 'passed'> {
    const [clock, activity] = [this.#clock, this.#activity]
    for (;;) {
      const before = activity.judge()
      await clock.advance(0)
      if (this.#phase === 'over') return 'passed'
      // Work that has only just ended may have consequences that are still on their way.
      const state = this.#phase === 'review' || before === 'working' ? 'working' : await this.#judgeWithStore()
      if (state === 'working') await this.#passRealTime()
      else if (clock.skip(Infinity)) activity.forgetPolls()
      else if (state === 'waiting' && activity.stillMs > 2 * PATIENCE_MS)
        return { problem: 'the scenario hangs: it waits for a run, but no step is running and no timer is set' }
      else await delay(POLL_MS)
    }
  }

  /** Whatever has happened during the look at the store may have made a further request. */
  async #judgeWithStore(): Promise<ReturnType<Activity['judge']>> {
    const [store, activity] = [this.#store, this.#activity]
    const state = activity.judge()
    if (store === undefined || state === 'working') return state
    const since = performance.now()
    const hasRequests = await store.hasRequests()
    await this.#clock.advance(0)
    const hasChanged = performance.now() - since > activity.stillMs
    return hasRequests || hasChanged || store.isBusy || this.#phase !== 'scenario' ? 'working' : activity.judge()
  }

  async #passRealTime(): Promise<void> {
    const since = performance.now()
    await delay(POLL_MS)
    if (this.#activity.stillMs > FROZEN_MS) this.#clock.skip(Math.round(performance.now() - since))
  }

  #describeTimeout(): Finding {
    const what = this.#phase === 'review' ? 'the replays of its runs have' : 'the scenario has'
    const worker = this.#activity.findWorker()
    const why = worker === undefined ? '' : `, and ${worker} is still working`
    return { problem: `${what} not ended in ${this.#options.timeoutMs} ms${why}: if it does not hang, raise timeoutMs` }
  }
}

/** Draws the tree that a run is in, or else the first trees. It reads the copies, because skipped time deletes runs. */
async function drawRuns(runs: SeenRuns, culprit: SeenRun | undefined): Promise<string> {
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
