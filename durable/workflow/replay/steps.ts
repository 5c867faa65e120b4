// Forms groups of the steps that a workflow's code calls, and answers them in an order that every replay repeats. Read
// step-group.ts first: it has the terms and the phases. wave-rules.ts has the order.
//
// A *held* `flow.shield` waits for the other branches: usually until a turn has brought no further step.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { Cancelled } from '../../../node/errors/errors.ts'
import { currentBranch, showCallSite } from '../format/call-site.ts'
import { type GroupStep, hasFailed, isShielded } from './group-step.ts'
import { HeldShields } from './held-shields.ts'
import type { OperationResult } from '../format/journal.ts'
import * as older from './older-orders.ts'
import { afterMicrotasks, type DecidedRace, type PromiseWatch } from './promise-watch.ts'
import type { Replay } from './replay.ts'
import { StepGroup, type WaveSummary } from './step-group.ts'
import type { Part } from './wave-rules.ts'

/** A replay waits this long for the rest of a stored group, plus twice the time that its calls first took. @limit Internal */
const GATHER_MS = 1_000
/** After the function has thrown, this many waves of steps throw `Cancelled`. Later steps never settle. @limit Internal */
// A branch may catch every error and go on for ever.
const MAX_CANCELLED_WAVES = 10
/** The most waves that a branch's shield waits after a race or a library's promise, which may leave branches running. @limit Internal */
const MAX_SHIELD_WAVES = 5

export const RACE_CURE =
  'race single steps right after their calls, or race children with flow.nursery(name, body, { first: true })'

interface StepsHost {
  /** Resolves when the operations before a group have ended. */
  readonly untilEarlierOperations: () => Promise<unknown>
  readonly run: (group: StepGroup) => Promise<void>
  readonly replayMismatch: (problem: string) => Promise<never>
  readonly refuse: (text: string) => void
  readonly warn: (text: string) => void
  readonly onResult: (result: OperationResult) => void
  /** Called for all steps of a wave before the code gets any of their answers. */
  readonly onAnswer: (step: GroupStep) => void
  readonly skipReplacement: (operation: GroupStep['operation']) => OperationResult | undefined
}

export class Steps {
  /** The steps that the code has called since the last wave ended. */
  group: StepGroup | undefined
  /** Resolves when the last group is over. */
  ended: Promise<void> | undefined
  /** Set while the answers of a wave are given in several parts. */
  answering: Promise<void> | undefined
  /** Set when the function has thrown. Only the steps of shields then begin. */
  hasFunctionThrown = false
  readonly #replay: Replay
  readonly #watch: PromiseWatch
  readonly #host: StepsHost
  #heldFailures = new older.HeldFailures()
  #heldShields = new HeldShields()
  /** Set once shields have been released one after another. The next step stores the order mark, so that replays do the same. */
  #hasOrderedShields = false
  /** Set once gathering has timed out, which means that changed code has taken a stored group apart. */
  #hasSplitGroup = false
  #lastWave: WaveSummary = { hasBranches: false, hasFailure: false, isCancelled: false, rules: older.rulesOf([]) }
  /** Set after a wave that may have left other branches at work. */
  #holdsNewShields = false
  #cancelledWaves = 0
  /** The tick in which the code has last called a step. */
  #calledTick = 0
  /** Numbers the calls of `#releaseUnlessStepsFollow`. Each call supersedes the earlier calls. */
  #lastReleaseId = 0

  constructor(replay: Replay, watch: PromiseWatch, host: StepsHost) {
    this.#replay = replay
    this.#watch = watch
    this.#host = host
  }

  add(step: GroupStep): void {
    if (this.#cancelledWaves >= MAX_CANCELLED_WAVES && isCancellable(step)) return
    const group = this.group ?? this.#openGroup()
    group.add(step)
    this.#calledTick = this.#watch.tick
  }

  /**
   * Returns a promise if a shield must wait. `Promise.all` can reject while its branches go on, and clean-up must come after
   * all their effects. But if the code still awaits all branches, the shield is inside one of them. It then usually waits
   * for only one wave, because the other branches may go on until the shield stops them.
   */
  holdShield(): Promise<void> | undefined {
    const { followsCombinator, followsUnknownCombinator } = this.#watch
    // Only a timer or I/O wakes the code while steps run. If nothing awaits them any more, it has won a race by hand.
    if (this.group?.phase === 'running' && !this.#watch.hasOpenCombinator && !this.#watch.mayHaveStragglers)
      this.#watch.timerWinTick = this.#watch.tick
    if (!this.#holdsNewShields) {
      if (this.group === undefined || !this.#shieldWouldOvertake(this.group)) return undefined
      this.group.holdsShield = true
    }
    // Right after a `Promise.all` or its like has settled, this shield may be outside the branches, whose shields go first.
    const held = this.#heldShields.hold(
      followsCombinator ? currentBranch().length : Infinity,
      followsUnknownCombinator ? MAX_SHIELD_WAVES : 1,
    )
    void this.#releaseUnlessStepsFollow()
    return held
  }

  /** Releases all held failures and shields, because the code has gone on to an operation that is not a step. */
  releaseAll(): void {
    this.#holdsNewShields = false
    while (this.#holdsAny) this.#releaseNext()
  }

  /** Waits until no branch has a further step. */
  untilNoMoreSteps(): Promise<void> {
    return this.#watch.outside(async () => {
      do {
        await this.ended
        await nextTurn()
      } while (this.group?.isAbandoned === false || this.#holdsAny)
    })
  }

  /** Answers no further wave, and begins no further attempt. */
  abandon(): void {
    this.group?.abandon()
    this.#heldFailures = new older.HeldFailures()
    this.#heldShields = new HeldShields()
  }

  #openGroup(): StepGroup {
    const group = new StepGroup(this.#lastWave, this.#replay, this.#watch)
    this.group = group
    this.ended = this.#watch.outside(() => this.#settle(group))
    return group
  }

  /** Whether a shield that began now would overtake the open group. */
  #shieldWouldOvertake({ steps, phase }: StepGroup): boolean {
    if (phase === 'running') return true
    if (older.beginsShieldAtOnce(this.#replay, steps)) return false
    // Shields that begin side by side do not wait for each other.
    const isBesideShields = steps.every(isShielded) && !this.#watch.followsCombinator
    return !isBesideShields
  }

  /** Takes a group through the phases that step-group.ts lists. */
  async #settle(group: StepGroup): Promise<void> {
    await this.#host.untilEarlierOperations()
    if (group.tryEnter('yielding')) await this.#yieldToCode(group)
    if (group.tryEnter('aligning')) await nextTurn()
    if (group.tryEnter('gathering')) await this.#gather(group)
    if (this.#hasSplitGroup) await this.#refuseSplit(group)
    this.#replay.closeGroup(group.steps.length)
    if (this.hasFunctionThrown) this.#cancel(group)
    this.#skipReplacements(group)
    if (group.tryEnter('matching')) await this.#matchChanges(group)
    else while (group.tryEnter('running')) await this.#run(group)
    if (group.tryEnter('answering')) this.#answerWave(group)
  }

  /** Waits until each branch has called its next step or has thrown. No step may begin while a failure is ending the function. */
  async #yieldToCode(group: StepGroup): Promise<void> {
    await this.answering
    await (group.lastWave.hasFailure ? nextTurn() : afterMicrotasks())
    if (!hasNoEffect(group) && !this.#racesAgainstShield(group)) return
    this.#releaseNext()
    await afterMicrotasks()
  }

  /** Whether a held shield races against a group. It would lose by waiting for that group. */
  #racesAgainstShield({ holdsShield }: StepGroup): boolean {
    if (!holdsShield || !this.#hasShieldInBranch) return false
    return this.#watch.isRacing || older.gathersStoredRace(this.#replay)
  }

  /**
   * Fails the new steps outside shields with `Cancelled`, so that the remaining branches run their clean-up. Nothing is
   * stored, because each replay throws at the same point.
   */
  #cancel({ steps }: StepGroup): void {
    const cancelled = steps.filter(isCancellable)
    const error = new Cancelled('its workflow', 'another branch has failed')
    for (const step of cancelled) step.result = { error }
    if (cancelled.length > 0) this.#cancelledWaves += 1
  }

  /** Keeps an added step from repeating the effect of a removed step. See replacements.ts. */
  #skipReplacements({ steps }: StepGroup): void {
    if (this.#replay.replacements === undefined || this.#replay.forbidsNewSteps) return
    for (const step of steps) step.result ??= this.#host.skipReplacement(step.operation)
  }

  async #run(group: StepGroup): Promise<void> {
    group.holdsShield ||= this.#hasShieldInBranch || this.#hasOrderedShields
    await this.#host.run(group)
    // Only a step that joins the group stores a timer's win, because a replay then waits for that step.
    if (this.#watch.timerWinTick > this.#calledTick && !this.hasFunctionThrown) this.#refuseTimerRace(group)
  }

  #refuseTimerRace({ steps }: StepGroup): void {
    const { name, site } = steps[0]!.code
    const text = `races the step '${name}'${showCallSite(site)} against a plain timer or request, whose win a replay does not repeat: give the step a timeoutMs, or race another step`
    // Another replica may replay the run at once, with the step as the winner. The run then never shows as stuck.
    this.#host.warn(text)
    this.#host.refuse(text)
  }

  /** Waits until the code has asked for all steps of a stored group. Otherwise steps of one name could swap their results. */
  async #gather(group: StepGroup): Promise<void> {
    const isGathered = (): boolean => group.isAbandoned || this.#replay.isGathered(group.steps.length)
    // Code that has split one group may have split thousands, so only the first gets the full wait.
    const marginMs = this.#hasSplitGroup ? 0 : GATHER_MS
    await waitAtMost(marginMs + 2 * this.#replay.gatheringMs, group.changed.until(isGathered))
    if (isGathered()) return
    this.#hasSplitGroup = true
    // The missing step may follow a timer that has won the first time, and takes longer than this wait.
    if (this.#watch.isRacing) this.#refuseTimerRace(group)
  }

  /** Refuses changed code that splits a stored group, if its steps of one name could then swap their results. */
  async #refuseSplit({ steps }: StepGroup): Promise<void> {
    const split = steps.find((step) => isNumberedByEnds(step) && steps.length < step.result!.group![1])
    if (split !== undefined)
      await this.#host.replayMismatch(
        `the code no longer calls '${split.code.name}' together with the steps beside it. Those of one name were numbered as earlier steps ended, and could swap their results: keep them together until this run has ended`,
      )
  }

  /**
   * Gives each step in `changes.added` its declared value. Other new steps wait for the next group, because this wave's
   * answers may still lead the code to the rest of the journal. If no step can be answered, the code does not fit the run.
   */
  async #matchChanges({ steps }: StepGroup): Promise<void> {
    for (const step of steps) step.result ??= this.#replay.added('step', step.operation.id)
    if (steps.every(({ result }) => result === undefined))
      await this.#host.replayMismatch(this.#replay.describeMismatch('step', steps[0]!.operation.id))
  }

  /** Ends a group, and answers its steps. A step that `matching` has left without a result moves to the next group. */
  #answerWave({ steps }: StepGroup): void {
    const wave = steps.filter(({ result }) => result !== undefined)
    this.group = undefined
    this.#recordWave(wave, steps.length > 1)
    for (const step of steps) {
      if (step.result === undefined) this.add(step)
      else this.#host.onResult(step.result)
    }
    const { partsOf } = this.#lastWave.rules
    this.#countWaveForShields()
    if (partsOf === undefined) this.#answerAtOnce(this.#heldFailures.filter(wave))
    else this.answering = this.#answerInParts([...this.#heldFailures.take(), ...wave], partsOf)
    if (this.#holdsAny) void this.#releaseUnlessStepsFollow()
  }

  /** Records what the steps and shields that follow a wave must wait for. */
  #recordWave(wave: readonly GroupStep[], hasBranches: boolean): void {
    const failures = [...this.#heldFailures.steps, ...wave.filter(hasFailed)]
    const hasFailure = failures.length > 0
    const isCancelled = failures.some(({ result }) => result!.error instanceof Cancelled)
    const rules = older.rulesOf(wave, this.#cancelledWaves > 0)
    this.#lastWave = { hasBranches, hasFailure, isCancelled, rules }
    this.#watch.mayHaveStragglers ||= hasBranches && hasFailure
    this.#holdsNewShields = rules.holdsNewShields(this.#lastWave, this.#holdsAny)
  }

  #countWaveForShields(): void {
    if (!this.#hasShieldInBranch || !this.#lastWave.rules.countsForShields(this.#watch)) return
    // The shield will begin beside other branches. A sleep or another wait inside it must let those branches finish first.
    this.#watch.mayHaveStragglers = true
    this.#heldShields.countWave()
  }

  async #answerInParts(wave: readonly GroupStep[], partsOf: (wave: readonly GroupStep[]) => Part[]): Promise<void> {
    for (const step of wave) this.#host.onAnswer(step)
    const parts = partsOf(wave)
    if (this.#lastWave.rules.mayDecideRace(wave)) await this.#answerFairly(parts)
    else for (const part of parts) await this.#answerPart(part)
    // A shield decides what to undo, so it comes after the answers.
    if (this.#heldShields.releaseDue()) {
      this.#watch.recordAnswer()
      await afterMicrotasks()
    }
    this.answering = undefined
  }

  /**
   * Answers the parts in turn. Then refuses an unfair race: a branch was ahead, and may have lost only because its next step
   * had to wait for this wave.
   */
  async #answerFairly(parts: readonly Part[]): Promise<void> {
    const doubtful: DecidedRace[] = []
    let delayed: GroupStep | undefined
    for (const part of parts) {
      delayed = this.group?.steps[0]
      await this.#answerPart(part)
      if (delayed !== undefined) doubtful.push(...this.#watch.decidedRaces)
    }
    const unfair = doubtful.filter(({ hasDroppedLoser }) => hasDroppedLoser())
    if (unfair.length === 0) return
    const { name, site } = delayed!.code
    const text = `has delayed the step '${name}'${showCallSite(site)} until the end of a race, which its branch may have lost for that reason: ${RACE_CURE}`
    // Libraries race whole functions to limit how many run. Any winner is right then.
    if (unfair.some(({ isWonByStep }) => isWonByStep)) await this.#host.replayMismatch(`it ${text}`)
    else this.#host.warn(text)
  }

  async #answerPart(part: Part): Promise<void> {
    if (part.length === 0) return
    this.#watch.recordAnswer()
    for (const { answer, result } of part) answer(result!)
    await afterMicrotasks()
  }

  #answerAtOnce(steps: readonly GroupStep[]): void {
    this.#watch.recordAnswer()
    for (const step of steps) {
      this.#host.onAnswer(step)
      step.answer(step.result!)
    }
  }

  /** Whether a held shield is inside a branch, and not the clean-up after a failed `Promise.all`. */
  get #hasShieldInBranch(): boolean {
    return this.#heldShields.size > 0 && this.#watch.awaitsAllBranches
  }

  get #holdsAny(): boolean {
    return this.#heldFailures.steps.length + this.#heldShields.size > 0
  }

  /** Releases held shields and failures, turn by turn, until the code calls a step. That step's wave calls this again. */
  async #releaseUnlessStepsFollow(): Promise<void> {
    const id = ++this.#lastReleaseId
    while (this.#holdsAny) {
      await nextTurn()
      if (id !== this.#lastReleaseId || this.group !== undefined) return
      this.#releaseNext()
    }
  }

  /** Shields go first, because a failure may lead to a `catch` around them. */
  #releaseNext(): void {
    if (this.#heldShields.size === 0) return this.#answerAtOnce(this.#heldFailures.take())
    this.#watch.recordAnswer()
    if (older.releasesShieldsTogether(this.#replay, this.#lastWave.rules, this.#hasShieldInBranch))
      return this.#heldShields.releaseAll()
    this.#heldShields.releaseNext()
    this.#hasOrderedShields ||= this.#heldShields.size > 0
  }
}

/** Whether held shields need not wait for a group. After a cancel, steps outside shields have no effect. */
function hasNoEffect({ lastWave, steps }: StepGroup): boolean {
  return lastWave.isCancelled && lastWave.rules.skipsCancelledGroup && !steps.some(isShielded)
}

function isNumberedByEnds(step: GroupStep): boolean {
  return step.result?.group?.[4] ?? older.mayBeNumberedByEnds(step)
}

function isCancellable(step: GroupStep): boolean {
  return step.result === undefined && !isShielded(step)
}
