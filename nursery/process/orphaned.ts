// An orphan passes its cancel's `why` on to its children, also to those on hosts of released builds. Do not reword it.
import { Cancelled } from '../../node/errors/errors.ts'

const ORPHANED = 'it is gone'

/** The reason with which an actor ends when its parent or another ancestor has died. */
export function orphanedBy(ancestor: 'the parent' | 'an ancestor'): Cancelled {
  return new Cancelled(ancestor, ORPHANED)
}

export function isOrphaned({ why }: Cancelled): boolean {
  return why === ORPHANED
}
