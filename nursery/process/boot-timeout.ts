// Marks the starts that ran out of time, for a caller that sets the timeouts under another name.
import type { BootFailed } from '../../node/errors/errors.ts'

interface BootTimeout {
  readonly phase: 'import' | 'set-up'
  readonly ms: number
}

const timeouts = new WeakMap<BootFailed, BootTimeout>()

export function withBootTimeout(error: BootFailed, timeout: BootTimeout): BootFailed {
  timeouts.set(error, timeout)
  return error
}

/** The timeout that has failed a start, if one has. */
export function bootTimeoutOf(error: BootFailed): BootTimeout | undefined {
  return timeouts.get(error)
}
