import { showId } from '../../kind/run-names.ts'
import type { OperationEntry } from '../journal.ts'

/** A run cannot be retried. The message is the rest of a sentence that ends with "because". */
export class RetryRefusal extends Error {}

/** A run has undone some of its work. A child then begins again. */
export class CleanedUp extends RetryRefusal {
  /** @param failed the id of the step or child whose failure has led to the clean-up, if any */
  constructor(cleanUp: OperationEntry, failed: string | undefined) {
    const ifHarmless = failed === undefined ? '' : ` If it has undone nothing, use --from '${showId(failed)}'.`
    super(
      `it has cleaned up with '${showId(cleanUp.id)}', so going on could build on work that was undone.${ifHarmless} To do the undone work again, name its first operation with --from, or use --from-start`,
    )
  }
}
