import { eventually } from './eventually.ts'
import { watchProcesses } from './process-watcher.ts'

/**
 * Returns a check for leaked processes, sockets, handles and timers. It records the present ones, and the check waits
 * until no additional ones remain.
 *
 * @param ms the timeout of the check in milliseconds; default 5,000
 * @returns the check to call after the test. It throws an Error that lists the leaks, and kills leaked processes.
 * @example
 * ```ts
 * import { beforeEach } from 'vitest'
 *
 * // vitest calls what a hook returns when the test is over; with node:test: t.after(watchLeftovers())
 * beforeEach(() => watchLeftovers())
 * ```
 */
export function watchLeftovers(ms = 5_000): () => Promise<void> {
  const processes = watchProcesses()
  const before = countResources()
  return async () => {
    await processes.expectNoneLeft(ms)
    await eventually('nothing is left', () => expectEmpty(resourcesBeyond(before)), ms)
  }
}

/** Counts the resources that keep the event loop alive, by kind, such as `Timeout` or `TCPSocketWrap`. */
function countResources(): Map<string, number> {
  const counts = new Map<string, number>()
  for (const kind of process.getActiveResourcesInfo()) counts.set(kind, (counts.get(kind) ?? 0) + 1)
  return counts
}

function resourcesBeyond(before: ReadonlyMap<string, number>): string[] {
  return [...countResources()]
    .map(([kind, count]) => [kind, count - (before.get(kind) ?? 0)] as const)
    .filter(([, more]) => more > 0)
    .map(([kind, more]) => `${more} × ${kind}`)
}

function expectEmpty(left: readonly string[]): true {
  if (left.length > 0) throw new Error(`still open: ${left.join(', ')}`)
  return true
}
