import { targetOf } from '../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import { failAfter } from '../../node/scopes/timeouts.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { VITALS } from '../../nursery/events/builtins.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { ActorVitals } from '../../nursery/events/actor-vitals.ts'
import { readVitalsOf } from '../../nursery/inspect/read-vitals.ts'
import { mapConcurrently } from '../../node/async/map-concurrently.ts'

/** Per root, oldest first. The rest count as silent. @limit Telemetry */
const MAX_SCRAPED_ACTORS = 256
/** Timeout per actor and per scrape. @limit Telemetry, with SCRAPE_MS */
const SCRAPE_ACTOR_MS = 1_000
const SCRAPE_MS = 5_000
/** Maximum concurrent requests. */
const ASKED_AT_ONCE = 16

/** The vitals of a root and its descendants. */
export interface TreeReadings {
  readonly readings: readonly ActorVitals[]
  /** Number of actors that timed out or exceeded the limit. */
  readonly silent: number
}

/** Reads the vitals of every actor in a root's tree, for a metrics scrape. */
export async function readTreeOf(runtime: ActorRuntime): Promise<TreeReadings> {
  const { scope, self, discovery } = runtime
  const below: ActorRecord[] = []
  let silent = 0
  for (const record of discovery.state.registry.actors()) {
    if (record.root !== self.id || record.peerId === self.id) continue
    if (below.length < MAX_SCRAPED_ACTORS) below.push(record)
    else silent += 1
  }
  const readings = [await readVitalsOf(runtime, 0)]
  const until = performance.now() + SCRAPE_MS
  const askActor = async (record: ActorRecord): Promise<void> => {
    const ms = Math.min(SCRAPE_ACTOR_MS, until - performance.now())
    try {
      if (ms <= 0) throw new Error('no time is left')
      const portal = runtime.rpc.portal(targetOf(record))
      readings.push(await failAfter(ms, async () => await ask(portal, VITALS, 0)))
    } catch {
      silent += 1
    }
  }
  await scope.run(async () => await mapConcurrently(below, ASKED_AT_ONCE, askActor))
  return { readings, silent }
}
