import { expectSeeds } from '../../discovery/seeds/expect-seeds.ts'
import { SeedWatch } from '../../discovery/seeds/seed-watch.ts'
import { areaLog } from '../../node/actor/log.ts'
import type { FeatureHooks } from '../../nursery/runtime/feature.ts'
import { refusingSeed } from '../../nursery/runtime/readiness.ts'

/** Keeps looking for roots at the `join` addresses that have no peer id. Each has its own watch, so none delays another. */
export function seedLookup(seeds: readonly string[]): FeatureHooks {
  const watches = new Map<string, SeedWatch>()
  return {
    beforeJoin(runtime) {
      const { network, discovery } = runtime
      for (const seed of seeds) watches.set(seed, new SeedWatch({ network, discovery, seed }))
      refusingSeed.set(runtime, () => seeds.find((seed) => watches.get(seed)!.isRefused))
      runtime.atEnd(() => {
        for (const watch of watches.values()) watch.close()
      })
    },
    afterSync(runtime) {
      const { discovery } = runtime
      const expected = [...watches].map(([seed, watch]) => ({
        what: `the roots at ${seed}`,
        isPresent: () => watch.isPresent,
      }))
      runtime.atEnd(expectSeeds(discovery, expected))
      if (discovery.state.links.size > 0) return
      for (const [seed, { unanswered }] of watches)
        if (unanswered !== undefined)
          areaLog('discovery').warn(`this root starts alone, and keeps trying to join through ${seed}: ${unanswered}`)
    },
  }
}
