import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import type { LiveStats } from '../../telemetry/live-stats.ts'

const rows = new RuntimeState<Set<() => LiveStats>>()

/** Lists a row in the actor's vitals. `read` is called for each reading. Returns a function that removes the row. */
export function addLiveStats(runtime: ActorRuntime, read: () => LiveStats): () => void {
  const readers = rows.ensure(runtime, () => new Set())
  readers.add(read)
  return () => void readers.delete(read)
}

/** The actor's rows. Undefined if it has none. */
export function liveStatsOf(runtime: ActorRuntime): LiveStats[] | undefined {
  const readers = rows.of(runtime)
  return readers?.size ? Array.from(readers, (read) => read()) : undefined
}
