// Every actor loads this file, so it imports only the types of the implementation.
import type { Feature } from '../../nursery/runtime/feature.ts'
import { liveStatsOf } from './stats.ts'

/** Presence and shared maps, and the statistics of all live state. */
export const liveState: Feature = {
  vitals(runtime) {
    const live = liveStatsOf(runtime)
    return live && Promise.resolve({ live })
  },
}
