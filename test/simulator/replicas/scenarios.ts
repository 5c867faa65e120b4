// What `replicas` promises of time, on a network of the profile `lan`. Each throws `Broken`.
import type { SimulatedActor } from '../actor.ts'
import { Broken } from '../laws/law.ts'
import type { Scenario } from '../mutants/scenarios.ts'
import { between } from '../rng.ts'
import { Callers } from './callers.ts'
import { hintOf } from './play.ts'

const KILL_MS = 20_000
const HANDOVER_MS = 1_000
/** Longer than a new caller abstains. */
const SETTLE_MS = 15_000

/** Three callers, of which one works. With odd seeds the arbiter is another root, and with every third they are children. */
function working(seed: number, core: Parameters<Scenario>[1]): Callers {
  const callers = new Callers({ seed, replicas: 3, profile: 'lan', core })
  if (seed % 2 === 1) callers.startRoot()
  for (let started = 0; started < 3; started++) {
    const root = callers.startRoot()
    callers.wait(1_500)
    callers.call(seed % 3 === 0 ? callers.simulation.startChild(`${root.id}.child`, root) : root)
  }
  callers.untilWork('the work begins', 30_000)
  callers.wait(SETTLE_MS)
  return callers
}

function rootOf({ simulation }: Callers, { root }: SimulatedActor): SimulatedActor {
  return simulation.get(root)!
}

export const killedHolder: Scenario = (seed, core) => {
  const callers = working(seed, core)
  callers.simulation.crash(rootOf(callers, callers.workers[0]!), seed % 4 < 2)
  callers.wait(300)
  callers.untilWork('another works within 20 s of a kill', KILL_MS - 300)
  return undefined
}

/** The arbiter, which calls nothing, is killed or loses power. */
export const killedArbiter: Scenario = (seed, core) => {
  const callers = working(2 * seed + 1, core)
  const { runs, simulation } = callers
  simulation.crash(
    simulation.roots().find((root) => simulation.isArbiter(root))!,
    seed % 2 === 0,
  )
  callers.wait(30_000)
  if (callers.runs === runs && callers.workers.length === 1) return undefined
  return new Broken('the work goes on while the arbiter is replaced', `${callers.runs - runs} new runs`)
}

/** Each caller in turn leaves in order, and is replaced. */
export const orderlyRollout: Scenario = (seed, core) => {
  const callers = working(seed, core)
  for (const old of callers.living) {
    callers.leave(old)
    callers.untilWork('an orderly handover takes under a second', HANDOVER_MS)
    callers.wait(100)
    callers.call(callers.startRoot({ peers: callers.simulation.roots().map(hintOf) }))
    callers.wait(SETTLE_MS)
  }
  return undefined
}

/** The arbiter and the holder stop within milliseconds of each other, in either order. */
export const leavingTogether: Scenario = (seed, core) => {
  const callers = working(2 * seed + 1, core)
  const { simulation } = callers
  const [holder] = callers.workers
  const arbiter = simulation.roots().find((root) => simulation.isArbiter(root))!
  simulation.clock.after(between(simulation.rng, 0, 4), () => simulation.give(arbiter, { type: 'leave' }))
  simulation.clock.after(between(simulation.rng, 0, 4), () => callers.leave(holder!))
  callers.untilWork('an orderly handover takes under a second', HANDOVER_MS, (worker) => worker !== holder)
  return undefined
}

/** The holder is cut off, and later a caller that waits. */
export const splitAndHealed: Scenario = (seed, core) => {
  const callers = working(seed, core)
  const [first] = callers.workers
  callers.move([first!], 1)
  callers.untilWork('the work moves to the majority', 40_000, (worker) => worker !== first)
  callers.wait(60_000)
  const { runs } = callers
  callers.move([first!], 0)
  callers.wait(60_000)
  if (callers.runs === runs && callers.workers.length === 1) return undefined
  return new Broken('a minority that returns does not displace the holder', `${callers.runs - runs} new runs`)
}

/** One of three callers has an arbiter of its own. A token from that could displace the holder when they meet. */
export const loneCaller: Scenario = (seed, core) => {
  const callers = new Callers({ seed, replicas: 3, profile: 'lan', core })
  const root = callers.call(callers.startRoot())
  callers.wait(5_000)
  const isCandidate = root.core.claims.own.values().some(({ fence }) => fence !== undefined)
  return isCandidate ? new Broken('a minority gets no candidate', `${root.id} has a token`) : undefined
}

/** The voters have backed a higher token than those of the first two candidates. */
export const outdatedCandidate: Scenario = (seed, core) => {
  const callers = new Callers({ seed, replicas: 3, profile: 'lan', core })
  const roots = [callers.startRoot(), callers.startRoot(), callers.startRoot()]
  callers.wait(SETTLE_MS)
  for (const root of roots) callers.call(root)
  callers.wait(100)
  const { fence } = roots.flatMap(({ core }) => [...core.claims.own.values()]).find((one) => one.fence !== undefined)!
  const backs = { fence: { ...fence!, serial: fence!.serial + 2 }, at: 0, profile: 'lan' } as const
  for (const root of roots) root.core.claims.voters.get('job')!.backs = backs
  callers.untilWork('a candidate without a majority lets the next one try', 40_000)
  const { serial } = [...callers.workers[0]!.core.claims.own.values()][0]!.fence!
  return serial >= backs.fence.serial
    ? undefined
    : new Broken('a voter backs no lower token', `it has backed ${serial}`)
}
