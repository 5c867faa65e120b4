import { setTimeout as delay } from 'node:timers/promises'
import { currentSignal } from '../scopes/cancel-scope.ts'

/** Waits until a condition holds that has no event. It polls in real time. A cancel point. */
export async function pollUntil(isDone: () => boolean, everyMs: number = 10): Promise<void> {
  while (!isDone()) await delay(everyMs, undefined, { signal: currentSignal() })
}
