// The public types for retrying runs, and for changing many at once.
import type { AnyFields, EntityFilter } from './query-types.ts'

/** Options for a run's `retry`. */
export interface RunRetryOptions {
  /**
   * The operation to go back to: `extract`, `extract#2` for the second of that name, `pages/17` for a child, or `pages/17/ocr`
   * for an operation of that child. The run must have ended, but need not have failed. Default: it goes on from its failure.
   *
   * That operation and all later ones are done again with new idempotency keys, so `once` writes again too. Only a named step
   * that had failed keeps its key. Steps that ran together with it, and the other children of its nursery, stay finished.
   * Signals that were received since then must be sent again. The next step of a loop, as a refusal names it, repeats nothing.
   */
  readonly from?: string | undefined
  /**
   * Says that the steps in the `catch` and `finally` blocks of the run and its children have undone nothing, as when they only set
   * a status. All then go on from their failures, and keep their keys. The steps that followed from a failure are forgotten, so
   * any that the code reaches again run a second time, with new keys. A refusal lists them. Default: false, so such a run is refused.
   */
  readonly ignoreCleanUp?: boolean | undefined
  /**
   * Lets each unfinished child begin again if it has done work after its failure or cancel, or was deleted after its `keepMs`. All
   * its steps then run with new idempotency keys. It excludes `ignoreCleanUp`. Default: false, so the retry is refused.
   */
  readonly restartChildren?: boolean | undefined
}

/** Options for a workflow's `retry` and `cancel`. One of `where` and `prefix` is required. */
export interface BulkOptions<Fields = AnyFields> extends EntityFilter<Fields> {
  /** Called before the first run is changed, and after each. Default: none. */
  readonly onProgress?: ((progress: BulkReport) => void) | undefined
  /** Interrupts it, as a cancel does. Default: none. */
  readonly signal?: AbortSignal | undefined
}

/** What a workflow's `retry` or `cancel` has done. */
export interface BulkReport {
  /** The runs that matched at the start. It touches no more than that. */
  readonly total: number
  /** The runs that it has retried or cancelled. */
  readonly changed: number
  /** The runs that needed nothing, or no longer matched when their turn came. */
  readonly skipped: number
  /** The runs that cannot be retried. */
  readonly refused: number
  /** The first 100 of those. */
  readonly refusals: readonly { readonly key: string; readonly reason: string }[]
  /** The first 100 runs whose retry had to assume something, such as that a loop has skipped no item. Absent if none. */
  readonly warnings?: readonly { readonly key: string; readonly reason: string }[]
}
