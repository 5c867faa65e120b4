import { now } from '../../node/scopes/clock.ts'
import type { EntityStats } from '../../telemetry/entity-stats.ts'
import { splitPath } from '../store/format.ts'
import type { Activation } from '../transaction/batches.ts'
import { MAX_SHOWN_KEYS } from '../transaction/kind-counts.ts'

/** The vitals name a key whose function has run for this long. @limit Internal */
const HELD_KEY_MS = 1_000

/** The keys whose functions have been running for longest. */
export function heldKeys(active: readonly Activation[]): EntityStats['heldKeys'] {
  const time = now()
  return active
    .flatMap(({ invocation }) => invocation ?? [])
    .filter(({ since }) => time - since >= HELD_KEY_MS)
    .toSorted((a, b) => a.since - b.since)
    .slice(0, MAX_SHOWN_KEYS)
    .map(({ of, since }) => ({ key: splitPath(of.path).key, function: of.name, heldMs: Math.round(time - since) }))
}
