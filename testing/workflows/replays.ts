// Makes the runs of a test mesh replay after their waits, as they do in production after a long one.
import { baseNameOf } from '../../durable/kind/run-names.ts'
import { hasEnded } from '../../durable/kind/run-state.ts'
import type { LocalCalls, RunRef } from '../../durable/workflow/format/local-calls.ts'
import type { Operation, StepOperation } from '../../durable/workflow/format/operation-types.ts'
import type { Run } from '../../durable/workflow/format/run.ts'
import type { StepCode } from '../../durable/workflow/replay/step-attempt.ts'
import { type HookedDriver, type TestHooks, testHooks } from '../../durable/workflow/driver/test-hooks.ts'

/**
 * The replays of one run in a test mesh read this many entries, and a few more for each that it stores. Beyond that it
 * replays only after the first wait of each of its first names.
 * @limit Internal, with READS_PER_ENTRY REPLAYED_NAMES
 */
// A replay after each of thousands of waits would take quadratic time.
const REPLAYED_ENTRIES = 20_000
const READS_PER_ENTRY = 2
const REPLAYED_NAMES = 20

/** Sees the runs of a mesh, and may inject faults. */
export type RunObserver = Omit<TestHooks, 'replaysAfter'>

export class Replays implements TestHooks {
  /** By path, the `progress` of each run whose replay has not reached an effect yet. */
  readonly underWay = new Map<string, number>()
  /** By path, what the replays of each open run have used. */
  readonly #spent = new Map<string, { entries: number; readonly names: Set<string> }>()
  readonly #observer: RunObserver | undefined

  constructor(observer?: RunObserver) {
    this.#observer = observer
  }

  replaysAfter({ path }: RunRef, run: Run, id: string): boolean {
    const spent = this.#spent.getOrInsert(path, { entries: 0, names: new Set() })
    const isNewName = spent.names.size < REPLAYED_NAMES && !spent.names.has(baseNameOf(id))
    if (isNewName) spent.names.add(baseNameOf(id))
    else if (spent.entries > REPLAYED_ENTRIES + READS_PER_ENTRY * run.entries) return false
    spent.entries += replayCost(run)
    this.underWay.set(path, run.progress)
    return true
  }

  beforeOperation(ref: RunRef, operation: Operation): Promise<void> | undefined {
    this.underWay.delete(ref.path)
    return this.#observer?.beforeOperation(ref, operation)
  }

  wrapStep(driver: HookedDriver, operation: StepOperation, code: StepCode): StepCode {
    this.underWay.delete(driver.ref.path)
    return this.#observer?.wrapStep(driver, operation, code) ?? code
  }

  onCommit(ref: RunRef, run: Run, calls: LocalCalls): void {
    if (run.status !== 'running' || run.progress !== this.underWay.get(ref.path)) this.underWay.delete(ref.path)
    if (hasEnded(run)) this.#spent.delete(ref.path)
    this.#observer?.onCommit(ref, run, calls)
  }
}

/** Whether a run of any test mesh is replaying. That can take many turns of the event loop, and sets no timer. */
export function isReplaying(): boolean {
  return testHooks.values().some((hooks) => hooks instanceof Replays && hooks.underWay.size > 0)
}

/** The entries that a replay reads: those of the round, and the unread signals of earlier ones. */
export function replayCost({ entries, round, unread }: Run): number {
  if (round === undefined) return entries
  return unread.values().reduce((sum, count) => sum + count, entries - round.firstEntry)
}
