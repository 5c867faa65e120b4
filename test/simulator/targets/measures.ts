import { profiles } from '../../../discovery/records/profile.ts'
import { minute } from './bench.ts'
import type { Target } from './bench.ts'
import { heal, succession } from './measure-arbiter.ts'
import { crash, hang, isolation, lostHost, sick } from './measure-detection.ts'
import { change, idle, storm } from './measure-spread.ts'
import { isWhole, startMesh, timeUntil } from './mesh.ts'

/** The numbers of roots that the table has columns for. */
export const SIZES: readonly number[] = [10, 100, 1_000]

/** The rows of the table; those that hurt a mesh most come last. */
export const targets: readonly Target[] = [
  {
    id: 'change',
    what: 'a change reaches 99.99 % of the nodes (p50 / p99)',
    anchor: 'Serf 2.0 / 2.2 s at 100 / 1,000',
    target: '≤ 0.5 / 1 s at 100 / 1,000',
    sizes: SIZES,
    measure: change,
  },
  {
    id: 'idle',
    what: 'idle traffic per root (sent, with framing)',
    anchor: 'memberlist 0.54, Rapid 0.71 KB/s',
    target: '≤ 1.5 KB/s at 1 s probes',
    sizes: SIZES,
    measure: (bench) => idle(bench, 1_500),
  },
  {
    id: 'idle-slow',
    what: 'the same with half as many probes',
    anchor: 'not known',
    target: '≤ 0.75 KB/s at 2 s probes',
    sizes: SIZES,
    measure: ({ roots }) => {
      const { lan } = profiles
      const profile = { ...lan, probe: { ...lan.probe, interval: 2 * lan.probe.interval } }
      const simulation = startMesh({ roots, seed: 1, profile })
      timeUntil(simulation, () => isWhole(simulation, roots), 5 * minute)
      simulation.clock.runUntil(simulation.now + minute)
      return idle({ simulation }, 750)
    },
  },
  {
    id: 'crash',
    what: 'a crash is known everywhere (p50 / p99)',
    anchor: 'actor-ts 5 s, Consul ~10 s',
    target: '≤ 0.5 / 2 s',
    sizes: SIZES,
    measure: crash,
  },
  {
    id: 'hang',
    what: 'a root that hangs is known everywhere (p50 / p99)',
    anchor: 'Lifeguard 12.45 / 17.9 s',
    target: '≤ 5 / 9 s',
    sizes: SIZES,
    measure: hang,
  },
  {
    id: 'host',
    what: 'a host that lost power is known everywhere (p50 / p99)',
    anchor: 'Lifeguard 12.45 / 17.9 s',
    target: '≤ 5 / 9 s',
    sizes: SIZES,
    measure: lostHost,
  },
  {
    id: 'succession',
    what: 'a new arbiter that all follow, after a crash (p50 / p99)',
    anchor: 'Akka 25–45 s, lease locks 15 s',
    target: '≤ 4 s: a lease and a second',
    sizes: SIZES,
    measure: (bench) => succession(bench, (simulation, arbiter) => simulation.crash(arbiter), 4_000),
  },
  {
    id: 'hung-arbiter',
    what: 'a new arbiter that all follow, after a hang (p50 / p99)',
    anchor: 'Akka 25–45 s, lease locks 15 s',
    target: '≤ 4.5 s',
    sizes: SIZES,
    measure: (bench) => succession(bench, (simulation, arbiter) => simulation.pause(arbiter, 60 * minute), 4_500),
  },
  {
    id: 'isolation',
    what: 'an isolated root drops all others (p50 / p99)',
    anchor: 'not known',
    target: '≤ 39 s, whatever their number',
    sizes: SIZES,
    measure: isolation,
  },
  {
    id: 'loss',
    what: '1 % of the nodes lose 80 % of all packets, for 3 min',
    anchor: 'Rapid exact, memberlist fails',
    target: 'exactly the faulty removed',
    sizes: [100, 1_000],
    measure: (bench) => sick(bench, 'loss'),
  },
  {
    id: 'flapping',
    what: '1 % of the nodes are silent for 20 s of every 40, for 3 min',
    anchor: 'Rapid exact, memberlist fails',
    target: 'exactly the faulty removed',
    sizes: [100, 1_000],
    measure: (bench) => sick(bench, 'flapping'),
  },
  {
    id: 'heal',
    what: 'two halves meet: one arbiter, equal digests',
    anchor: 'Akka downs one side',
    target: '≤ 10 s (500 + 500)',
    sizes: SIZES,
    measure: (bench) => heal(bench, 1 / 2),
  },
  {
    id: 'rack',
    what: 'a partitioned 1 % rejoins: one arbiter, equal digests',
    anchor: 'not known',
    target: '≤ 10 s',
    sizes: [1_000],
    measure: (bench) => heal(bench, 1 / 100),
  },
  {
    id: 'storm',
    what: 'all roots join at once: time to converge',
    anchor: 'Akka 155 s, Rapid ~45 s, memberlist 95 s',
    target: '≤ 15 s',
    sizes: SIZES,
    measure: storm,
  },
]
