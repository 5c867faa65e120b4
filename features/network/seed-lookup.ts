import { isDeepStrictEqual } from 'node:util'
import { seedsNow } from '../../discovery/seeds/describe-seeds.ts'
import type { JoinSeeds } from '../../discovery/seeds/join-addresses.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import { expectSeeds } from '../../discovery/seeds/expect-seeds.ts'
import { SeedWatch } from '../../discovery/seeds/seed-watch.ts'
import { areaLog } from '../../node/actor/log.ts'
import { readEnv } from '../../node/input/environment.ts'
import type { FeatureHooks } from '../../nursery/runtime/feature.ts'
import { addRefusal } from '../../nursery/runtime/readiness.ts'

/** How long after its start a root can still turn out to be refused, as behind a late proxy. @limit Internal */
const NEWCOMER_MS = 60_000

/** Keeps looking for roots at the `join` addresses that have no peer id. Each has its own watch, so none delays another. */
export function seedLookup(join: JoinSeeds): FeatureHooks {
  const seeds = join.places
  const watches = new Map<string, SeedWatch>()
  return {
    beforeJoin(runtime) {
      const { network, discovery } = runtime
      const isRefused = judgeRefusals(watches)
      const tellElection = seedTeller(discovery, join, watches)
      const onRound = (): void => {
        isRefused()
        tellElection()
      }
      for (const seed of seeds) watches.set(seed, new SeedWatch({ network, discovery, seed, onRound }))
      runtime.atEnd(
        discovery.onEvent((event) => {
          if ((event.type === 'up' || event.type === 'updated') && event.record.parent === undefined) tellElection()
        }),
      )
      const why = `the roots at ${seeds.join(', ')} refuse its secret, or are not greenroom`
      addRefusal(runtime, () => (isRefused() ? why : undefined))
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

/** Returns a function that gives the election the seeds, if they have changed. */
function seedTeller(discovery: Discovery, join: JoinSeeds, watches: ReadonlyMap<string, SeedWatch>): () => void {
  const { state } = discovery
  const startedAt = discovery.now()
  const isPod = readEnv('KUBERNETES_SERVICE_HOST') !== undefined
  return () => {
    const found = seedsNow(state, join, (place) => watches.get(place)?.found, discovery.now() - startedAt, isPod)
    const seeds = { ...found, askedAt: Math.min(...watches.values().map(({ askedAt }) => askedAt)) }
    if (!isDeepStrictEqual(seeds, state.election.seeds)) discovery.feed({ type: 'seeds', seeds })
  }
}

/**
 * Returns a test of whether this root is refused by at least half of the others that answer. A root that has once been
 * accepted is never refused again, because the others then have the wrong secret.
 */
function judgeRefusals(watches: ReadonlyMap<string, SeedWatch>): () => boolean {
  const startedAt = performance.now()
  let isAccepted = false
  return () => {
    const answers = Array.from(watches.values(), (watch) => watch.answers)
    const count = (kind: 'accepted' | 'refused'): number => answers.reduce((sum, one) => sum + one[kind], 0)
    if (count('refused') > 0 && count('refused') >= count('accepted')) return !isAccepted
    isAccepted ||= answers.every(({ isComplete }) => isComplete) || performance.now() - startedAt > NEWCOMER_MS
    return false
  }
}
