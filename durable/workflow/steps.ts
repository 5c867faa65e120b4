// The code's side of a run's steps. It forms groups, and answers their steps in an order that every replay repeats.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { Cancelled } from '../../node/errors/errors.ts'
import type { Ending } from './journal.ts'
import type { Replay } from './replay.ts'
import { type Member, StepGroup } from './step-group.ts'

/** A replay waits this long for the rest of a stored group, and twice the time that its calls first took. @limit Internal */
const GATHER_MS = 1_000

interface StepsHost {
  /** Resolves when the operations before a group have ended. */
  readonly untilFree: () => Promise<unknown>
  readonly run: (group: StepGroup) => Promise<void>
  readonly misfit: (problem: string) => Promise<never>
  readonly warn: (text: string) => void
  readonly onEnding: (ending: Ending) => void
  readonly skipReplacement: (operation: Member['operation']) => Ending | undefined
}

export class Steps {
  /** The steps that have not been answered, except for held failures. */
  group: StepGroup | undefined
  /** Resolves when the last group is over. */
  ended: Promise<void> | undefined
  /** Steps that have failed while other branches of the code go on with further steps. */
  readonly heldFailures: Member[] = []
  /** Set after a step of several has failed. `Promise.all` then rejects, while a limiter goes on with the rest of its queue. */
  mayHaveStragglers = false
  readonly #replay: Replay
  readonly #host: StepsHost
  #gatherMs = GATHER_MS
  /** Whether the last group had several steps. */
  #hadBranches = false
  /** Whether the code has got a failure since the last group began. */
  #hasThrown = false
  #holdsShields = false
  readonly #heldShields: (() => void)[] = []
  /** Counts the waits for a quiet turn, of which only the last acts. */
  #releases = 0

  constructor(replay: Replay, host: StepsHost) {
    this.#replay = replay
    this.#host = host
  }

  add(member: Member): void {
    if (this.group === undefined) {
      this.group = new StepGroup()
      this.group.followsBranches = this.#hadBranches
      this.ended = this.#complete(this.group)
    }
    if (this.group.isUnderWay) this.#warnOfNamesake(this.group, member)
    this.group.add(member)
  }

  /**
   * Returns a promise if a shield must wait until the other branches have no further step. `Promise.all` can reject while
   * they go on, and clean-up must come after their effects. After a cancel they have none.
   */
  holdShield(): Promise<void> | undefined {
    if (!this.#holdsShields) return undefined
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#heldShields.push(resolve)
    void this.#releaseUnlessStepsFollow()
    return promise
  }

  /** Ends all holding, because the code has gone on to an operation that is no step. */
  releaseAll(): void {
    this.#holdsShields = false
    this.#releaseShields()
    this.#throwHeldFailures()
  }

  /** Waits until no branch has a further step. */
  async untilQuiet(): Promise<void> {
    do {
      await this.ended
      await nextTurn()
    } while (this.group?.isAbandoned === false || this.#holdsAny)
  }

  /** Answers nothing any more, and begins no further attempt. */
  abandon(): void {
    this.group?.abandon()
    this.heldFailures.length = 0
    this.#heldShields.length = 0
  }

  async #complete(group: StepGroup): Promise<void> {
    await this.#host.untilFree()
    if (this.#hasThrown) await this.#letFailureSpread(group)
    // Other branches get as far as they did while the steps ran. Changed code may ask for a new step before the stored ones.
    if (group.hasEnded ? this.#hadBranches : this.#replay.blocksSteps) await nextTurn()
    if (!this.#replay.isGathered(group.members.length)) await this.#gather(group)
    this.#replay.closeGroup(group.members.length)
    if (this.#replay.replacements !== undefined && !this.#replay.blocksSteps)
      for (const member of group.members) member.ending ??= this.#host.skipReplacement(member.operation)
    if (!this.#replay.blocksSteps) while (!group.hasEnded && !group.isAbandoned) await this.#run(group)
    else if (!group.hasEnded && !group.isAbandoned) await this.#matchChanges(group)
    if (!group.isAbandoned) this.#answer(group)
  }

  /** A limiter calls its next steps while a failure is ending the function. They must not begin, or a retry could not place them. */
  async #letFailureSpread(group: StepGroup): Promise<void> {
    this.#hasThrown = false
    if (group.hasEnded) return
    await nextTurn()
    // The function's end waits for a turn too.
    await nextTurn()
  }

  async #run(group: StepGroup): Promise<void> {
    setImmediate(() => {
      group.isUnderWay = true
    })
    await this.#host.run(group)
  }

  #warnOfNamesake({ members }: StepGroup, { code: { name } }: Member): void {
    if (!members.some(({ code }) => code.name === name)) return
    this.#host.warn(
      `calls several steps '${name}' in an order that depends on timing, so a replay could swap their results: give each its own name, or move the wait before it into the step`,
    )
  }

  /** Waits until the code has asked for all steps of a stored group. Otherwise steps of one name could swap their results. */
  async #gather(group: StepGroup): Promise<void> {
    const isGathered = (): boolean => group.isAbandoned || this.#replay.isGathered(group.members.length)
    await waitAtMost(this.#gatherMs + 2 * this.#replay.gatheringMs, group.changed.until(isGathered))
    // The code no longer calls them together, and may have thousands of such groups.
    if (!isGathered()) this.#gatherMs = 0
  }

  /** Gives added steps their values. Other new ones must wait, because an answer may yet lead to the rest of the journal. */
  async #matchChanges({ members }: StepGroup): Promise<void> {
    for (const member of members) member.ending ??= this.#replay.added('step', member.operation.id)
    if (members.every(({ ending }) => ending === undefined))
      await this.#host.misfit(this.#replay.describeMisfit('step', members[0]!.operation.id))
  }

  /** Answers the successes now, and the failures once no branch has a further step. So no `catch` runs beside a step. */
  #answer({ members }: StepGroup): void {
    this.group = undefined
    this.#hadBranches = members.length > 1
    let hasSuccess = false
    for (const member of members) {
      const { ending } = member
      if (ending === undefined) {
        this.add(member)
        continue
      }
      this.#host.onEnding(ending)
      if ('error' in ending) this.heldFailures.push(member)
      else member.answer(ending)
      hasSuccess ||= !('error' in ending)
    }
    this.mayHaveStragglers ||= this.#hadBranches && this.heldFailures.length > 0
    const isCancelled = this.heldFailures.some(({ ending }) => ending!.error instanceof Cancelled)
    this.#holdsShields = !isCancelled && (this.#hadBranches || this.heldFailures.length > 0)
    if (!hasSuccess) this.#throwHeldFailures()
    if (this.#holdsAny) void this.#releaseUnlessStepsFollow()
  }

  get #holdsAny(): boolean {
    return this.heldFailures.length + this.#heldShields.length > 0
  }

  /** Shields go first, because a failure may lead to a `catch` around them. */
  async #releaseUnlessStepsFollow(): Promise<void> {
    const turn = ++this.#releases
    while (this.#holdsAny) {
      await nextTurn()
      if (turn !== this.#releases || this.group !== undefined) return
      if (this.#heldShields.length > 0) this.#releaseShields()
      else this.#throwHeldFailures()
    }
  }

  #releaseShields(): void {
    for (const release of this.#heldShields.splice(0)) release()
  }

  #throwHeldFailures(): void {
    this.#hasThrown ||= this.heldFailures.length > 0
    for (const { answer, ending } of this.heldFailures.splice(0)) answer(ending!)
  }
}
