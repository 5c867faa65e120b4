import { setTimeout as delay } from 'node:timers/promises'

/** Waits for a condition. The first releases have nothing like it. */
export async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  const end = performance.now() + 25_000
  while (!(await holds())) {
    if (performance.now() > end) throw new Error(`timed out waiting until ${what}`)
    await delay(50)
  }
}
