import type { Cancelled } from '../../node/errors/errors.ts'
import { hasWhyCode } from '../../node/errors/why-code.ts'

const crashes = new WeakSet<Cancelled>()

/** Marks the reason with which an actor stops after an uncaught error or a simulated kill. Returns it. */
export function asCrash(reason: Cancelled): Cancelled {
  crashes.add(reason)
  return reason
}

/** Whether an actor stops although nobody has asked it to: it has crashed, or an ancestor has. */
export function isCrash(reason: Cancelled): boolean {
  return crashes.has(reason) || hasWhyCode(reason, 'orphaned')
}
