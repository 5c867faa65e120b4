// Work that the workflow's code has gone past, and that its driver has not committed yet. Deferring it saves commits: the
// starts of many children share one, and so do a run's last step and its end. After a crash, a replay repeats the work.
//
//   from           to        by           when
//   empty, starts  starts    addStart     the code starts a child that need not wait
//   starts         empty     clearStarts  any commit has succeeded, because each carries the starts
//   empty          step      addStep      a single step has succeeded with a small result
//   step           empty     takeStep     the function ends, and the step is committed with that end
//   step           flushing  flush        any other effect begins, a turn of the event loop passes, or the driver ends
//   flushing       empty                  the step's commit has succeeded. If it fails, each later flush fails too.
//
// Starts and a step are never pending together. The driver commits the starts before it runs a step, and flushes a step before
// it starts a child.
import type { Journal } from '../format/journal.ts'
import type { StartOperation, StepOperation } from '../format/operation-types.ts'

/** Starts of children that share a commit, and the size of their arguments. */
const MAX_DEFERRED_STARTS = 256
const MAX_DEFERRED_BYTES = 4 * 1024 * 1024

export interface DeferredStep {
  readonly operation: StepOperation
  /** The records of the step's calls to entities, which its commit deletes. */
  readonly spentRecords: readonly string[]
}

type State =
  | { readonly name: 'empty' }
  | { readonly name: 'starts'; readonly starts: StartOperation[] }
  | { readonly name: 'step'; readonly step: DeferredStep }
  | { readonly name: 'flushing'; readonly committed: Promise<void> }

export class PendingCommit {
  /** The encoded value of `flow.show`. It goes with the next commit, in any state. */
  shown: Uint8Array | undefined
  readonly #journal: Pick<Journal, 'take'>
  readonly #commitStep: (step: DeferredStep) => Promise<void>
  #state: State = { name: 'empty' }

  constructor(journal: Pick<Journal, 'take'>, commitStep: (step: DeferredStep) => Promise<void>) {
    this.#journal = journal
    this.#commitStep = commitStep
  }

  get starts(): readonly StartOperation[] {
    return this.#state.name === 'starts' ? this.#state.starts : []
  }

  get step(): DeferredStep | undefined {
    return this.#state.name === 'step' ? this.#state.step : undefined
  }

  /** Whether the starts must be committed before another is added. */
  get isFull(): boolean {
    const bytes = this.starts.reduce((sum, start) => sum + start.bytes, 0)
    return this.starts.length >= MAX_DEFERRED_STARTS || bytes > MAX_DEFERRED_BYTES
  }

  addStart(operation: StartOperation): void {
    if (this.#state.name !== 'starts') this.#state = { name: 'starts', starts: [] }
    this.#state.starts.push({ ...operation, isDeferred: true })
  }

  addStep(step: DeferredStep): void {
    this.#state = { name: 'step', step }
  }

  /** Removes the deferred step. The caller must commit it. */
  takeStep(): DeferredStep | undefined {
    const { step } = this
    if (step !== undefined) this.#state = { name: 'empty' }
    return step
  }

  /** Commits the deferred step by itself, or joins that commit. Returns undefined if there is nothing to wait for. */
  flush(): Promise<void> | undefined {
    if (this.#state.name === 'flushing') return this.#state.committed
    const step = this.takeStep()
    if (step === undefined) return undefined
    const committed = this.#commitStep(step).then(() => {
      // The code has the result already, so nothing else would remove the entry from memory.
      this.#journal.take(step.operation.id)
      this.#state = { name: 'empty' }
    })
    this.#state = { name: 'flushing', committed }
    return committed
  }

  clearStarts(): void {
    if (this.#state.name === 'starts') this.#state = { name: 'empty' }
  }

  /** Forgets a value that has been stored, unless the code has shown a newer value meanwhile. */
  clearShown(stored: Uint8Array | undefined): void {
    if (this.shown === stored) this.shown = undefined
  }
}
