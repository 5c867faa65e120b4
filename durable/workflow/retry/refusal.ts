import { showId } from '../../kind/run-names.ts'
import type { OperationEntry } from '../journal.ts'

/** A run cannot be retried. The message is the rest of a sentence that ends with "because". */
export class RetryRefusal extends Error {}

/** A run has undone some of its work. A child then begins again. */
export class CleanedUp extends RetryRefusal {
  readonly work: readonly OperationEntry[]

  /** @param work the operations of its clean-up */
  constructor(work: readonly OperationEntry[]) {
    super(
      `it has cleaned up with '${showId(work[0]!.id)}', so going on could build on work that was undone. If no clean-up of it or its children undoes anything, add --ignore-clean-up. Otherwise give --from the first operation to do again, or use --from-start. Both repeat finished steps with new idempotency keys`,
    )
    this.work = work
  }
}
