import type { ProfileName } from '../../../discovery/records/profile.ts'
import type { SimulatedActor } from '../actor.ts'
import { cut } from '../network.ts'
import type { Disturbance } from '../network.ts'
import type { Place } from '../places.ts'
import { rootName } from '../plan.ts'
import { settledBreaches } from '../settled.ts'
import { Simulation } from '../simulation.ts'
import type { CoreUnderTest, SimulationOptions } from '../simulation-options.ts'
import { Broken } from '../laws/law.ts'
import { registryLaws } from '../laws/registry-laws.ts'

/** A run made for one rule; gives how a law was broken, if it was. */
export type Scenario = (seed: number, core: CoreUnderTest | undefined) => Broken | undefined

/** Halves that know each other from seeds which are gone for good: nobody shows them to each other again. */
export const seedsGone: Scenario = (seed, core) => {
  // The seeds are a majority of the electors, so there will be no arbiter.
  const simulation = meshOf(8, seed, core, { joining: 'list', laws: [registryLaws] })
  const [first, second, third, ...others] = simulation.roots()
  const left = new Set(others.slice(0, 2).map(({ place }) => place))
  const halves: Disturbance = { weather: (from, to) => (left.has(from) === left.has(to) ? undefined : cut) }
  simulation.network.disturb(halves)
  simulation.clock.runUntil(simulation.now + 30_000)
  for (const gone of [first, second, third]) if (gone !== undefined) simulation.crash(gone)
  simulation.clock.runUntil(simulation.now + 10_000)
  simulation.network.mend(halves)
  simulation.spreadNews()
  return unsettledAfter(simulation, 30_000, 'parts of a mesh find each other again without those that joined them')
}

/** Who suspects somebody is stopped, and goes on when the time of the suspicion, and of its refutation, has passed. */
export const sleptOverIt: Scenario = (seed, core) => {
  const simulation = meshOf(8, seed, core)
  const [accused, ...others] = simulation.roots()
  if (accused === undefined) return undefined
  const suspects = (): typeof others =>
    others.filter((root) => root.core.liveness.suspicions.get(accused.id)?.own === true)
  simulation.pause(accused, 1_400)
  const until = simulation.now + 1_400
  while (suspects().length === 0 && simulation.now < until) simulation.clock.runUntil(simulation.now + 5)
  const [sleeper] = suspects()
  if (sleeper === undefined) return undefined
  const { verdicts } = sleeper.core.counters
  simulation.pause(sleeper, 20_000)
  simulation.clock.runUntil(simulation.now + 21_000)
  if (sleeper.core.counters.verdicts === verdicts) return undefined
  return new Broken('who was stopped passes no verdict on waking', `${sleeper.id} calls somebody dead`)
}

/** A root is cut off until it is suspected, and all its connections are made anew. */
export const newLinks: Scenario = (seed, core) => {
  const simulation = meshOf(8, seed, core)
  const [accused, ...others] = simulation.roots()
  if (accused === undefined) return undefined
  const alone: Disturbance = {
    weather: (from, to) => (from !== to && (from === accused.place || to === accused.place) ? cut : undefined),
  }
  const accusers = (): typeof others => others.filter(({ core: { liveness } }) => liveness.suspicions.has(accused.id))
  const runWhile = (goesOn: () => boolean): void => {
    for (let steps = 0; steps < 3_000 && goesOn(); steps++) simulation.clock.runUntil(simulation.now + 1)
  }
  simulation.network.disturb(alone)
  runWhile(() => accusers().length === 0)
  simulation.network.mend(alone)
  for (const link of accused.links.values()) simulation.breakLink(link)
  runWhile(() => !accusers().some(({ links }) => links.has(accused.id)))
  const { refutations } = accused.core.counters
  simulation.clock.runUntil(simulation.now + 20)
  if (accusers().length === 0 || accused.core.counters.refutations > refutations) return undefined
  return new Broken('a suspect hears of it as soon as there is a link to it', `${accused.id} has refuted nothing`)
}

/** A parent learns of its child's exit while the child's first record is still on its way. */
export const exitBeforeRecord: Scenario = (seed, core) => {
  const simulation = meshOf(3, seed, core)
  const parent = simulation.roots()[0]!
  const child = simulation.startChild(`${parent.id}.brief`, parent)
  const give = simulation.give.bind(simulation)
  let isListed = false
  simulation.give = (actor, input) => {
    if (actor !== parent || input.type !== 'message' || input.from !== child.id) return give(actor, input)
    simulation.give = give
    simulation.crash(child)
    give(parent, { type: 'childExited', peerId: child.id })
    give(parent, input)
    isListed = parent.core.registry.get(child.id) !== undefined
  }
  simulation.clock.runUntil(simulation.now + 1_000)
  return isListed ? new Broken('a parent never lists a child that has exited', `${child.id} is listed`) : undefined
}

/** Three of five hosts lose power at one moment. */
export const lostPower: Scenario = (seed, core) => {
  const simulation = meshOf(5, seed, core)
  for (const root of simulation.roots().slice(2)) simulation.crash(root, true)
  // sooner than a lone accuser waits
  simulation.clock.runUntil(simulation.now + 0.8 * simulation.profile.suspicion.max)
  const seen = simulation.roots().map(({ core: { registry } }) => registry.rootCount)
  if (seen.every((count) => count === 2)) return undefined
  return new Broken(
    'the last of several hosts that lost power is out as soon as the first',
    `they show ${seen.join(', ')} roots`,
  )
}

/** Four of six hosts lose power, so that the two others take themselves for cut off. One of them is accused. */
export const accusedSurvivor: Scenario = (seed, core) => {
  const simulation = meshOf(6, seed, core)
  const [accused, other, ...gone] = simulation.roots()
  if (accused === undefined || other === undefined) return undefined
  for (const root of gone) simulation.crash(root, true)
  const { health } = accused.core.liveness
  while (!health.cutOff && simulation.now < 30_000) simulation.clock.runUntil(simulation.now + 5)
  const { refutations } = accused.core.counters
  const accusation = { peerId: accused.id, inc: accused.inc, rev: 0, by: other.id, age: 0 }
  const message = { type: 'facts', facts: [{ kind: 'suspect', accusation }], claim: null } as const
  simulation.give(accused, { type: 'message', from: other.id, via: 'stream', message })
  if (accused.core.counters.refutations > refutations) return undefined
  return new Broken('a survivor of a small mesh refutes an accusation', `${accused.id} has refuted nothing`)
}

/** A root hears nobody for a little longer than anybody is suspected. */
export const heardNobody: Scenario = (seed, core) => {
  const simulation = meshOf(16, seed, core)
  const [deaf] = simulation.roots()
  if (deaf === undefined) return undefined
  simulation.network.disturb({ weather: (from, to) => (from !== to && to === deaf.place ? cut : undefined) })
  simulation.clock.runUntil(simulation.now + 2.3 * simulation.profile.suspicion.max)
  const { rootCount } = deaf.core.registry
  if (rootCount === 1) return undefined
  return new Broken('who hears nobody gives all others up at one moment', `${deaf.id} shows ${rootCount} roots`)
}

/** A few of 60 roots, from one on, are cut off together from all others, for so many times the longest suspicion. */
export const cutOffTogether =
  (few: number, suspicions: number, first = 0): Scenario =>
  (seed, core) => {
    const simulation = meshOf(60, seed, core)
    const part = simulation.roots().slice(first, first + few)
    const places = new Set(part.map(({ place }) => place))
    simulation.network.disturb({ weather: (from, to) => (places.has(from) === places.has(to) ? undefined : cut) })
    simulation.clock.runUntil(simulation.now + suspicions * simulation.profile.suspicion.max)
    const seen = part.map(({ core: { registry } }) => registry.rootCount)
    if (seen.every((count) => count === few)) return undefined
    return new Broken(
      'a few that were cut off together are soon among themselves',
      `they show ${seen.join(', ')} roots`,
    )
  }

/** Three of 40, one with a child, are cut off until they have given the others up, a root joins them, and all meet again. */
export const backAgain: Scenario = (seed, core) => {
  const simulation = meshOf(40, seed, core)
  const part = simulation.roots().slice(-3)
  const [one] = part
  if (one === undefined) return undefined
  const child = simulation.startChild('the child', one)
  simulation.clock.runUntil(simulation.now + 2_000)
  const places = new Set(part.map(({ place }) => place))
  const apart: Disturbance = { weather: (from, to) => (places.has(from) === places.has(to) ? undefined : cut) }
  simulation.network.disturb(apart)
  simulation.clock.runUntil(simulation.now + 6 * simulation.profile.suspicion.max)
  simulation.startRoot('newcomer', { place: one.place, peers: [{ peerId: one.id, addrs: [one.address] }] })
  simulation.clock.runUntil(simulation.now + 10_000)
  const refuted = (): number => simulation.running().reduce((sum, actor) => sum + actor.core.counters.refutations, 0)
  const before = refuted()
  // it is the last one to hear that the others live
  simulation.pause(child, 7_000)
  simulation.network.mend(apart)
  simulation.spreadNews()
  const broken = unsettledAfter(simulation, 20_000, 'a few that come back are soon part of the mesh again')
  const times = refuted() - before
  if (broken !== undefined || times <= 2 * part.length) return broken
  return new Broken('nobody has to refute what a few have said who were cut off', `${times} refutations`)
}

/** A firewall rejects all packets between two of five roots, for a minute. */
export const rejected: Scenario = (seed, core) => {
  const simulation = meshOf(5, seed, core, { seeds: 1 })
  const pair = simulation.roots().slice(-2)
  const refuses = (...ends: Place[]): boolean => pair.every(({ place }) => ends.includes(place))
  simulation.network.disturb({ weather: (from, to) => (refuses(from, to) ? cut : undefined), refuses })
  for (const link of pair[0]?.links.values() ?? []) if (refuses(link.a.place, link.b.place)) simulation.breakLink(link)
  simulation.clock.runUntil(simulation.now + 60_000)
  const most = Math.max(...pair.map((root) => root.core.counters.verdicts))
  if (most <= 1) return undefined
  return new Broken('a root behind a firewall is not declared dead again and again', `${most} verdicts`)
}

/** Two `wan` electors grant a claim. The holder is cut off, and an elector with `loopback` returns and may win. */
export const shorterSuccessor: Scenario = (seed, core) => {
  const { simulation, arbiter, followers } = electorsOf(3, 'wan', seed, core)
  const [short] = followers
  if (short === undefined) return undefined
  simulation.crash(short)
  simulation.clock.runUntil(simulation.now + 60_000)
  claimAndCutOff(simulation, arbiter)
  return competeAfterRestart(simulation, short)
}

/** A holder with `wan` is cut off, and its arbiter with `loopback` restarts. */
export const longerHolder: Scenario = (seed, core) => {
  const { simulation, arbiter } = electorsOf(1, 'loopback', seed, core)
  claimAndCutOff(simulation, simulation.startRoot('holder', { profile: 'wan' }))
  simulation.crash(arbiter)
  return competeAfterRestart(simulation, arbiter)
}

/** An arbiter with `wan` is cut off from voters with `loopback`. */
export const shorterVoters: Scenario = (seed, core) => {
  const { simulation, arbiter, followers } = electorsOf(3, 'wan', seed, core)
  for (const follower of followers) {
    simulation.crash(follower)
    simulation.startRoot(follower.id, { profile: 'loopback' })
    simulation.clock.runUntil(simulation.now + 20_000)
  }
  claimAndCutOff(simulation, arbiter)
  simulation.clock.runUntil(simulation.now + 20_000)
  return undefined
}

/** A holder is cut off and its arbiter crashes. The next arbiter leaves before it can know all holders. */
export const briefArbiter: Scenario = (seed, core) => {
  const { simulation, arbiter, followers } = electorsOf(5, 'lan', seed, core)
  claimAndCutOff(simulation, simulation.startRoot('holder'))
  simulation.crash(arbiter)
  for (const root of followers) simulation.give(root, { type: 'claim', id: 1, name: 'crown' })
  simulation.clock.runUntil(simulation.now + 4_000)
  for (const root of followers.filter((one) => simulation.isArbiter(one))) simulation.give(root, { type: 'leave' })
  simulation.clock.runUntil(simulation.now + 15_000)
  return undefined
}

/** Declared electors that have elected an arbiter. */
function electorsOf(
  size: number,
  profile: ProfileName,
  seed: number,
  core: CoreUnderTest | undefined,
): { simulation: Simulation; arbiter: SimulatedActor; followers: SimulatedActor[] } {
  const ids = Array.from({ length: size }, (_, index) => `r${index}`)
  const simulation = new Simulation({ seed, profile, network: 'lan', quorum: ids.map(rootName), ...(core && { core }) })
  const roots = ids.map((id) => simulation.startRoot(id))
  simulation.clock.runUntil(30_000)
  const arbiter = roots.find((root) => simulation.isArbiter(root))
  if (arbiter === undefined) throw new Error('there is no arbiter')
  return { simulation, arbiter, followers: roots.filter((root) => root !== arbiter) }
}

function claimAndCutOff(simulation: Simulation, holder: SimulatedActor): void {
  simulation.give(holder, { type: 'claim', id: 1, name: 'crown' })
  simulation.clock.runUntil(simulation.now + 2_000)
  simulation.network.disturb({ weather: (...ends) => (ends.includes(holder.place) ? cut : undefined) })
}

/** Restarts a root with `loopback`, and lets it claim the same name. The laws throw if it gets that too early. */
function competeAfterRestart(simulation: Simulation, { id }: SimulatedActor): undefined {
  simulation.give(simulation.startRoot(id, { profile: 'loopback' }), { type: 'claim', id: 1, name: 'crown' })
  simulation.clock.runUntil(simulation.now + 40_000)
}

function meshOf(
  roots: number,
  seed: number,
  core: CoreUnderTest | undefined,
  more?: Partial<SimulationOptions>,
): Simulation {
  const simulation = new Simulation({
    seed,
    traced: false,
    ...(core === undefined ? {} : { core }),
    ...more,
  })
  for (let index = 0; index < roots; index++) simulation.clock.at(index, () => simulation.startRoot(`r${index}`))
  simulation.clock.runUntil(15_000)
  return simulation
}

function unsettledAfter(simulation: Simulation, ms: number, law: string): Broken | undefined {
  simulation.clock.runUntil(simulation.now + ms)
  const [breach] = settledBreaches(simulation)
  return breach === undefined ? undefined : new Broken(law, breach)
}
