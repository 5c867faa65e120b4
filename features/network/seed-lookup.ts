import { profiles } from '../../discovery/records/profile.ts'
import { SeedWatch } from '../../discovery/seeds/seed-watch.ts'
import type { FeatureHooks } from '../../nursery/runtime/feature.ts'
import { holdableWait } from '../../nursery/runtime/teardown.ts'

/** Keeps looking for roots at the `join` addresses that have no peer id. */
export function seedLookup(addresses: readonly string[]): FeatureHooks {
  return {
    async beforeJoin(runtime) {
      const { network, discovery, options } = runtime
      const watch = new SeedWatch({ network, discovery, seeds: addresses })
      runtime.atEnd(() => watch.close())
      await holdableWait(profiles[options.profile].joinWait, watch.first)
    },
  }
}
