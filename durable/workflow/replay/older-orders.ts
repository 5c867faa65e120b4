// How the waves replay that releases 0.6.0 and 0.7.0 have stored. No migration can reorder them, because their order has
// decided what the code called next. The last order mark before a wave chooses its rules:
//
//   mark    stored by   order of the answers
//   ends    0.8.0 on    see wave-rules.ts
//   calls   0.7.0       in what may be a race, one at a time as the steps ended. Otherwise the successes before the first
//                       failure, then the failures together with the other successes.
//   none    0.6.0       the successes as they were called. Failures beside them are held.
//
// New runs use these rules too, in two cases. A run stores its mark only with the first group that has several steps or
// holds a shield, so its single steps before that have none. And steps that the function's error has cancelled are not
// stored, and count as `calls`.
import { numberOf } from '../../kind/run-names.ts'
import { type GroupStep, hasFailed } from './group-step.ts'
import type { Replay } from './replay.ts'
import { BY_ENDS, oneAtATime, type Part, positionOf, type WaveRules } from './wave-rules.ts'

const BY_CALLS: WaveRules = {
  ...BY_ENDS,
  partsOf(wave) {
    // The steps before the mark count as ended in the order of their calls.
    const endOf = (step: GroupStep): number => (isMarked(step) ? positionOf(step) : 0)
    const byEnd = wave.toSorted((a, b) => endOf(a) - endOf(b))
    return wave.some(mayHaveRaced) ? oneAtATime(byEnd) : splitAtFailure(wave, byEnd)
  },
  mayDecideRace: (wave) => wave.some(mayHaveRaced),
  // An unused promise counts as a join of branches too.
  countsForShields: () => true,
}

const UNMARKED: WaveRules = {
  mayDecideRace: () => false,
  // These steps have waited before they ran only after a failure.
  alwaysYields: false,
  holdsNewShields: ({ hasBranches, hasFailure, isCancelled }) => (hasBranches || hasFailure) && !isCancelled,
  countsForShields: () => false,
  skipsCancelledGroup: false,
}

/** The rules of the newest mark among some steps. @param hasCancelledSteps whether the function's error has cancelled any */
export function rulesOf(steps: readonly GroupStep[], hasCancelledSteps = false): WaveRules {
  if (steps.some(({ result }) => result?.order === 'ends')) return BY_ENDS
  return hasCancelledSteps || steps.some(isMarked) ? BY_CALLS : UNMARKED
}

/** The failures of unmarked waves. They wait until no branch has a further successful step, or a marked wave comes. */
export class HeldFailures {
  readonly steps: GroupStep[] = []

  /** Holds a wave's failures, and returns its successes. If it has none, this returns all failures instead. */
  filter(wave: readonly GroupStep[]): GroupStep[] {
    const successes = wave.filter((step) => !hasFailed(step))
    for (const step of wave.filter(hasFailed)) this.steps.push(step)
    return successes.length > 0 ? successes : this.take()
  }

  take(): GroupStep[] {
    return this.steps.splice(0)
  }
}

/** Without a mark, a replayed shield does not wait for the open group. */
export function beginsShieldAtOnce(replay: Replay, group: readonly GroupStep[]): boolean {
  return isBeforeMark(replay) || group.some((step) => step.result !== undefined && !isMarked(step))
}

/** Without a mark, all held shields begin together. A run that has no mark yet keeps to that while no shield is an outer one. */
export function releasesShieldsTogether(replay: Replay, lastWave: WaveRules, hasShieldInBranch: boolean): boolean {
  return isBeforeMark(replay) || (lastWave === UNMARKED && hasShieldInBranch)
}

/** Without a mark, a race may come after the wave in which its steps have ended. */
export function allowsLateRace(replay: Replay): boolean {
  return isBeforeMark(replay)
}

/** Whether 0.7.0 has stored the group that is being gathered as a race. That includes one by hand, which the hooks do not see. */
export function gathersStoredRace(replay: Replay): boolean {
  return replay.gatheredMarks.some((mark) => mark.length === 4 && mark[3] === true)
}

/** Stands in for a mark's `isNumberedByEnds`, which 0.7.0 has not stored. Any later step of a name in its races counts. */
export function mayBeNumberedByEnds(step: GroupStep): boolean {
  return mayHaveRaced(step) && numberOf(step.operation.id) > 1
}

function splitAtFailure(byCall: readonly GroupStep[], byEnd: readonly GroupStep[]): Part[] {
  const failures = byEnd.filter(hasFailed)
  const earlier = new Set(failures.length === 0 ? byCall : byEnd.slice(0, byEnd.indexOf(failures[0]!)))
  const later = byCall.filter((step) => !earlier.has(step) && !hasFailed(step))
  return [byCall.filter((step) => earlier.has(step)), [...failures, ...later]]
}

/** Release 0.7.0 has stored `isRace` as false if it was unsure, and left it out otherwise. */
function mayHaveRaced({ result }: GroupStep): boolean {
  return result?.group?.[3] !== undefined
}

function isMarked({ result }: GroupStep): boolean {
  return result?.order !== undefined
}

/** Whether the code has yet to reach work that was stored without a mark. */
function isBeforeMark({ nextOrder }: Replay): boolean {
  return nextOrder === undefined
}
