import { pause } from '../../node/async/wait-at-most.ts'
import type { ChildRecorder } from '../../nursery/events/report.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'

/** Also the longest gap between two starts that count as one after the other. */
const POLL_MS = 100

/**
 * Waits for the actors and pool workers that are starting now, and for those that follow directly.
 *
 * @param deadline by `performance.now()`
 * @returns the names of those that are still starting at the deadline
 */
export async function untilChildrenStarted(runtime: ActorRuntime, deadline: number): Promise<string[]> {
  const awaited = new Set(startingChildren(runtime))
  const late = (): ChildRecorder[] => [...awaited].filter(isStarting)
  let wasStarting = awaited.size > 0
  while ((wasStarting || late().length > 0) && performance.now() < deadline) {
    wasStarting = late().length > 0
    await pause(POLL_MS, { scopes: [runtime.scope] })
    // A program that retries, or starts an actor for each job, would never be done.
    if ([...awaited].some(({ ended }) => ended)) continue
    for (const child of startingChildren(runtime)) awaited.add(child)
  }
  return [...new Set(late().map(({ name }) => name))]
}

function startingChildren(runtime: ActorRuntime): ChildRecorder[] {
  return runtime.nurseries().flatMap(({ recorder }) => recorder.alive().filter(isStarting))
}

/** An actor that has no host yet does not count, because that host may join only after this deploy. */
function isStarting({ kind, state, process }: ChildRecorder): boolean {
  if (kind !== 'actor' || state !== 'starting' || process === undefined) return false
  return process.pid !== undefined || process.host !== undefined
}
