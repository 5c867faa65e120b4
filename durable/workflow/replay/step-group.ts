// A group of steps, and the phases in which it settles. steps.ts takes each group through them.
//
// To *answer* a step is to settle the promise that `flow.step` has returned. A *group* is the steps that the workflow's code
// calls before any of them is answered, as in a `Promise.all`. Each step commits when it ends, but the answers wait until all
// have ended, and then come as one *wave*. So the code sees the same order in a replay, where all results are there at once.
// A *branch* is one of the code's concurrent chains of awaits. The steps that the branches call next form the next group.
// A *shield* is a call of `flow.shield`: clean-up that ignores cancels. An *order mark* is a journal entry that names the
// order in which the later waves are answered.
//
// The phases come in this order. A group skips each phase that it does not need: see `NEEDS_PHASE`.
//
//   phase      purpose                                                        lasts
//   opened     earlier starts and cancels of children go first                until they have ended
//   yielding   each branch takes the last wave, and calls a step or throws    all microtasks, or one turn after a failure
//   aligning   in a replay, slower branches get time to call their steps      one turn
//   gathering  in a replay, the code calls the rest of the stored group       until all are called, or a timeout
//   matching   in a replay, new steps get their values from `changes.added`   microtasks, or for ever after a mismatch
//   running    driver/step-runner.ts runs the steps that lack a result        until all have a result
//   answering  the code gets the wave, and no further step can join           microtasks
//
// *Turn* means a turn of the event loop. These waits decide which steps share a group, and how steps of one name are numbered.
// Stored runs replay by those numbers: do not add or remove a wait, not even an `await`.
import { Condition } from '../../../node/async/condition.ts'
import type { GroupMark } from '../format/run.ts'
import type { GroupStep } from './group-step.ts'
import { rulesOf } from './older-orders.ts'
import type { PromiseWatch } from './promise-watch.ts'
import type { Replay } from './replay.ts'
import type { WaveFacts, WaveRules } from './wave-rules.ts'

type Phase = 'opened' | 'yielding' | 'aligning' | 'gathering' | 'matching' | 'running' | 'answering'
type LaterPhase = Exclude<Phase, 'opened'>

/** Each condition is checked only when its phase is next, because steps join the group meanwhile. */
const NEEDS_PHASE: Readonly<Record<LaterPhase, (group: StepGroup, replay: Replay) => boolean>> = {
  yielding: ({ hasEnded, lastWave, steps }) =>
    !hasEnded || lastWave.hasFailure || lastWave.rules.alwaysYields || rulesOf(steps).alwaysYields,
  // A new step needs the turn too, because changed code may call it just before the stored steps.
  aligning: ({ hasEnded, lastWave }, replay) => (hasEnded ? lastWave.hasBranches : replay.forbidsNewSteps),
  gathering: ({ steps }, replay) => !replay.isGathered(steps.length),
  matching: (group, replay) => replay.forbidsNewSteps && group.needsResults,
  running: (group, replay) => !replay.forbidsNewSteps && group.needsResults,
  answering: ({ isAbandoned }) => !isAbandoned,
}

/** What the next group must know of a wave. */
export interface WaveSummary extends WaveFacts {
  readonly rules: WaveRules
}

/** A step by itself is a group of one. */
export class StepGroup {
  /** In the order of the calls. */
  readonly steps: GroupStep[] = []
  /** Notified when a step joins or ends, and when the group is abandoned. */
  readonly changed = new Condition()
  /** The wave before this group. */
  readonly lastWave: WaveSummary
  phase: Phase = 'opened'
  /** Set, in any phase, if the code will not use the results. No further attempt then begins. */
  isAbandoned = false
  /** Set if a shield waits for this group, and would begin at another point in a replay without the order mark. */
  holdsShield = false
  /** When the first and the last step were called, by `performance.now()`. */
  readonly #firstAt = performance.now()
  #lastAt = 0
  readonly #replay: Replay
  readonly #watch: PromiseWatch
  readonly #names = new Set<string>()
  #isRace = false

  constructor(lastWave: WaveSummary, replay: Replay, watch: PromiseWatch) {
    this.lastWave = lastWave
    this.#replay = replay
    this.#watch = watch
  }

  /** Stored with each step, so that a replay can gather the same group. A single step needs no mark. */
  get mark(): GroupMark | undefined {
    const { steps } = this
    if (steps.length === 1) return undefined
    this.#isRace ||= this.#watch.isRacing
    const isNumberedByEnds = this.lastWave.hasBranches && this.#names.size < steps.length
    return [
      steps[0]!.operation.id,
      steps.length,
      Math.floor(this.#lastAt - this.#firstAt),
      this.#isRace,
      isNumberedByEnds,
    ]
  }

  get hasEnded(): boolean {
    return this.steps.every(({ result }) => result !== undefined)
  }

  get needsResults(): boolean {
    return !this.hasEnded && !this.isAbandoned
  }

  /** Moves on to a phase. Returns false if the group skips that phase. */
  tryEnter(phase: LaterPhase): boolean {
    const isNeeded = NEEDS_PHASE[phase](this, this.#replay)
    if (isNeeded) this.phase = phase
    return isNeeded
  }

  add(step: GroupStep): void {
    if (this.steps.length > 0) this.#lastAt = performance.now()
    this.steps.push(step)
    this.#names.add(step.code.name)
    this.changed.notify()
  }

  abandon(): void {
    this.isAbandoned = true
    this.changed.notify()
  }
}
