// Replays a journal without effects, and records in which order the code asks for operations and gets their answers.
// An operation can depend only on those that were answered before the code asked for it.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { Cancelled } from '../../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import { baseNameOf, firstTryOf } from '../../kind/run-names.ts'
import type { Journal, OperationResult } from '../format/journal.ts'
import type { Finish, Operation } from '../format/operation-types.ts'
import type { OpenNursery, Outcome } from '../format/run.ts'
import { type Effects, never, type Observer } from '../replay/effects.ts'
import { Execution } from '../replay/execution.ts'
import type { RunView } from './draft.ts'

/** The time for each replay by which a retry finds out what to repeat. @limit Internal */
const RETRY_REPLAY_MS = 20_000

/** The message is the reason for refusing the retry. */
export class ReplayTimeout extends Error {}

/** One operation of a replay. `askedAt` and `answeredAt` are logical times, which count calls and answers. */
interface Call {
  readonly operation: Operation
  readonly askedAt: number
  /** The id of the operation or group that was last answered by then. */
  readonly follows: string
  /** What `flow.now()` has returned since that answer, if the code has read it. */
  readonly timeRead: number | undefined
  answeredAt: number
  /** The error objects that the code has got from the operation, for comparison by identity. */
  errors: unknown[]
}

export class Trace implements Effects, Observer {
  readonly observer: Observer = this
  /** By id. */
  readonly calls = new Map<string, Call>()
  /** Set if the function or a nursery's block throws, and does no new work before that. */
  failure: { readonly error: unknown } | undefined
  /** Set if the code does not fit the journal. */
  problem: string | undefined
  /** The name of a step whose stored results may now go to other branches. */
  shiftedStep: string | undefined
  replaceStep: Observer['replaceStep']
  readonly #journal: Journal
  readonly #stopped = Promise.withResolvers<true>()
  #time = 0
  #lastAnswered = ''
  #timeRead: number | undefined
  #blockFailure: Trace['failure']
  /** The steps since the last answer, with the sizes of their stored groups. */
  #wave: { readonly name: string; readonly size: number | undefined }[] = []
  #followsGroup = false
  /** Set once a retried step has been cancelled. Its `catch` would seem to run without the stored failure. */
  #isFrozen = false

  private constructor(journal: Journal) {
    this.#journal = journal
  }

  /** @param nurseries those that the retry opens again @param prepare called before the replay @throws ReplayTimeout */
  static async of(
    { kind, self, run }: RunView,
    journal: Journal,
    nurseries: OpenNursery[],
    prepare?: (trace: Trace) => void,
  ): Promise<Trace> {
    const trace = new Trace(journal)
    prepare?.(trace)
    // Within the row's transaction, each operation would seem to be inside a step.
    const scope = new CancelScope(currentScope().top)
    try {
      void scope.run(() => new Execution(kind, self.key, { ...run, nurseries }, journal, trace).run())
      const hasStopped = await waitAtMost(RETRY_REPLAY_MS, trace.#stopped.promise, { scopes: [currentScope()] })
      if (hasStopped === true) return trace
      throw new ReplayTimeout(`its replay takes over ${RETRY_REPLAY_MS} ms: move slow code into steps`)
    } finally {
      scope.cancel('the replay is over')
      scope.close()
    }
  }

  askedAt(id: string): number {
    return this.calls.get(id)?.askedAt ?? Infinity
  }

  answeredAt(id: string): number {
    return this.calls.get(id)?.answeredAt ?? Infinity
  }

  recordAsked(operation: Operation): void {
    if (this.#isFrozen) return
    const { type, id } = operation
    const entry = this.#journal.operations.get(id)
    this.calls.set(id, {
      operation,
      askedAt: ++this.#time,
      follows: this.#lastAnswered,
      timeRead: this.#timeRead,
      answeredAt: Infinity,
      errors: [],
    })
    // Two sorts of step are left out: a retried step keeps its number, and a step that a cancel has refused stores no
    // group.
    if (
      type === 'step' &&
      !(entry?.error instanceof Cancelled && entry.group === undefined) &&
      (entry !== undefined || id === firstTryOf(id))
    )
      this.#wave.push({ name: baseNameOf(id), size: entry && (entry.group?.[1] ?? 1) })
  }

  recordAnswered(operation: Operation, result: OperationResult): void {
    this.#isFrozen ||= result.id === undefined && 'error' in result && operation.id !== firstTryOf(operation.id)
    if (this.#isFrozen) return
    const call = this.calls.get(operation.id)!
    const sources = operation.type === 'join' ? this.#journal.childrenOf(operation.nursery) : [result]
    call.answeredAt = ++this.#time
    this.#timeRead = undefined
    this.#lastAnswered = result.group?.[0] ?? operation.id
    if (operation.type === 'join') this.#blockFailure = undefined
    call.errors = sources.filter((source) => 'error' in source).map(({ error }) => error)
    this.#checkWave()
    this.#wave = []
    this.#followsGroup = result.group !== undefined
  }

  recordTimeRead(time: number): void {
    this.#timeRead = time
  }

  recordBlockEnded(outcome: Outcome): void {
    this.#blockFailure = 'error' in outcome ? outcome : undefined
  }

  recordEnded(outcome: Outcome): void {
    if ('error' in outcome) this.failure = outcome
  }

  async perform(operation: Operation): Promise<OperationResult> {
    if (operation.type === 'start' && operation.isRetried === true) return {}
    if (operation.type === 'join') this.failure = this.#blockFailure
    return await this.#stop()
  }

  async runSteps(): Promise<never> {
    // Another branch may ask for a new step while a failure is ending the function or a block.
    await nextTurn()
    this.failure ??= this.#blockFailure
    return await this.#stop()
  }

  async finish({ status, outcome }: Finish): Promise<never> {
    // Its result may be one that cannot be stored.
    if (status !== 'done') this.failure ??= decode(outcome) as Trace['failure']
    return await this.#stop()
  }

  async restart(): Promise<never> {
    return await this.#stop()
  }

  async replayMismatch(problem: string): Promise<never> {
    this.problem = problem
    return await this.#stop()
  }

  show(): void {}

  warn(): void {}

  /**
   * Sets `shiftedStep` if a wave has grown. A branch that had thrown between two steps now calls its next step, which
   * may take the number of another branch's step.
   */
  #checkWave(): void {
    const wave = this.#wave
    const stored = wave.filter(({ size }) => size !== undefined)
    if (stored.some(({ size }) => size! >= wave.length)) return
    // A loop that now runs its steps together keeps their numbers.
    if (!this.#followsGroup && stored.every(({ size }) => size === 1)) return
    const byName = Map.groupBy(wave, ({ name }) => name)
    this.shiftedStep ??= stored.find(({ name }) => byName.get(name)!.length > 1)?.name
  }

  #stop(): Promise<never> {
    this.#checkWave()
    this.#stopped.resolve(true)
    return never()
  }
}
