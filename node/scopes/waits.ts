import { type CancelScope, currentScope, inherited, OWNER, type ScopeOwner } from './cancel-scope.ts'
import { noteInterrupted } from './cancellation-errors.ts'

/** A wait in progress, for display in actor trees. Pending calls are tracked by their lanes instead. */
export interface NamedWait {
  /** As in `sleeping for 100 ms`. */
  readonly what: string
  /** On the clock of `performance.now()`. */
  readonly since: number
  readonly scope: CancelScope
}

/** For actors that share this process. */
const waitsOfOwners = new WeakMap<ScopeOwner, Set<NamedWait>>()
const waitsOfProcess = new Set<NamedWait>()

/** Registers a wait until {@link endWait}. */
export function beginWait(what: string): NamedWait {
  const wait = { what, since: performance.now(), scope: currentScope() }
  waitsHere().add(wait)
  return wait
}

export function endWait(wait: NamedWait): void {
  waitsHere().delete(wait)
}

/** Shows `what` as a wait while `body` runs, and names it in the cancel that interrupts it. */
export async function withNamedWait<T>(what: string, body: () => Promise<T>): Promise<T> {
  const wait = beginWait(what)
  try {
    return await body()
  } catch (error) {
    noteInterrupted(error, what)
    throw error
  } finally {
    endWait(wait)
  }
}

/** The current actor's waits, oldest first. */
export function namedWaits(): NamedWait[] {
  return [...waitsHere()]
}

function waitsHere(): Set<NamedWait> {
  const owner = inherited(OWNER)
  return owner === undefined ? waitsOfProcess : waitsOfOwners.getOrInsertComputed(owner, () => new Set())
}
