// Shortens the waits of deploy/waits.ts, in this process and in those that it starts.
import { afterEach, beforeEach } from 'vitest'
import { WAIT_SCALE_VARIABLE } from '../../deploy/waits.ts'

const DEFAULT_SCALE = 0.2

/** The variables for a single command with short waits. */
export const SCALED_WAITS = { [WAIT_SCALE_VARIABLE]: String(DEFAULT_SCALE) }

/** Scales the waits in each test of the file. */
export function useScaledWaits(scale = DEFAULT_SCALE): void {
  beforeEach(() => setWaitScale(scale))
  afterEach(() => {
    delete process.env[WAIT_SCALE_VARIABLE]
  })
}

/** Gives one test of such a file another scale. A process that has already started keeps its own. */
export function setWaitScale(scale: number): void {
  process.env[WAIT_SCALE_VARIABLE] = String(scale)
}
