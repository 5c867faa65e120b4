import type { FakeClock } from '../../testing/index.ts'

const STEP_MS = 50

/**
 * Advances a fake clock in small steps until a condition holds or a promise settles.
 *
 * @returns the milliseconds that it advanced
 * @throws Error if that takes more than `maxMs` of the clock
 */
export async function advanceUntil(
  clock: FakeClock,
  what: string,
  goal: Promise<unknown> | (() => unknown),
  maxMs = 60_000,
): Promise<number> {
  let isSettled = false
  if (typeof goal !== 'function')
    void Promise.allSettled([goal]).then(() => {
      isSettled = true
    })
  const isReached = typeof goal === 'function' ? goal : () => isSettled
  for (let ms = 0; ms <= maxMs; ms += STEP_MS) {
    await clock.advance(ms === 0 ? 0 : STEP_MS)
    if (await isReached()) return ms
  }
  throw new Error(`${what}: not within ${maxMs} ms of the fake clock`)
}
