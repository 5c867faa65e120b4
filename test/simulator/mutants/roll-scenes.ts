// Each scene needs one rule of the roll. Without that rule, a law throws.
import type { SimulatedActor } from '../actor.ts'
import { endMachine } from '../faults/machine-faults.ts'
import { disturb } from '../faults/network-faults.ts'
import { cut } from '../network.ts'
import type { Place } from '../places.ts'
import { between } from '../rng.ts'
import { Scene } from '../scene.ts'
import type { SimulationOptions } from '../simulation-options.ts'
import type { Scenario } from './scenarios.ts'

/** Time for the other side to elect an arbiter, and for that to grant a name. */
const AFTERMATH_MS = 45_000

function sceneOf(roots: number, options: Omit<SimulationOptions, 'seed'>, play: (scene: Scene) => void): Scenario {
  return (seed, core) => {
    const scene = new Scene(roots, { ...options, seed, ...(core && { core }) })
    play(scene)
    scene.wait(AFTERMATH_MS)
    return undefined
  }
}

/** The arbiter and the two other electors. */
function trio(scene: Scene): [SimulatedActor, SimulatedActor, SimulatedActor] {
  const [b, c] = scene.others(scene.arbiter)
  return [scene.arbiter, b!, c!]
}

/** The machine that has founded the mesh is cut off. */
export const founderCutOff = sceneOf(3, {}, (scene) => {
  scene.isolate([scene.simulation.get('r0')!])
})

/** It is also restarted. */
export const founderRestarts = sceneOf(3, {}, (scene) => {
  const founder = scene.simulation.get('r0')!
  scene.isolate([founder])
  scene.restart(founder)
})

/** A new machine reaches nobody. */
export const loneNewcomer = (joining: 'invitation' | 'dns'): Scenario =>
  sceneOf(3, { joining }, (scene) => {
    scene.isolate(scene.others())
    scene.start(1)
  })

/** The arbiter is cut off just as it begins to shrink the roll to itself. */
export const cutOffWhileShrinking = sceneOf(3, {}, (scene) => {
  const [a, b] = trio(scene)
  const watcher = {
    onStep(): void {
      if (a.core.election.roll?.seats.length !== 1) return
      scene.simulation.watchers.delete(watcher)
      scene.isolate([a])
    },
  }
  scene.simulation.watchers.add(watcher)
  scene.simulation.give(b, { type: 'leave' })
})

/** Two new electors have stored the end of a change. The arbiter has not, and restarts apart from them. */
export const restartWhileGrowing = sceneOf(1, {}, (scene) => {
  const { arbiter, simulation } = scene
  const mend = simulation.disks.slowDown(arbiter.place, 1_000)
  const added = scene.start(2)
  const hasNewRoll = ({ core }: SimulatedActor): boolean =>
    core.seat?.stored.roll?.seats.length === 3 && core.seat.stored.roll.before === undefined
  const isChanging = (): boolean => simulation.disks.read(arbiter.place)?.roll?.before !== undefined
  scene.until(() => added.every(hasNewRoll))
  if (!isChanging()) return
  scene.isolate([arbiter])
  simulation.crash(arbiter, true)
  mend()
  scene.restart(arbiter)
})

/** The roll shrinks to the arbiter while an elector is away. That one then meets the third, without the arbiter. */
export const outdatedElector = (meanwhile?: (scene: Scene, third: SimulatedActor) => void): Scenario =>
  sceneOf(3, {}, (scene) => {
    const [a, b, c] = trio(scene)
    const mend = scene.isolate([c])
    scene.wait(15_000)
    scene.isolate([a])
    scene.wait(40_000)
    meanwhile?.(scene, b)
    mend()
  })

/** The third has lost its files by then. */
export const outdatedAndWiped = outdatedElector((scene, third) => scene.restart(third, { losesFiles: true }))

/** The disk of the third never finishes the write of that change. */
export const unstoredChange = sceneOf(3, {}, (scene) => {
  const { simulation } = scene
  const [a, b, c] = trio(scene)
  const mend = simulation.disks.slowDown(b.place, 60_000)
  simulation.crash(c)
  scene.wait(15_000)
  scene.isolate([a])
  simulation.crash(b, true)
  mend()
  for (const root of [b, c]) scene.restart(root)
})

/** A voter restarts just after an election, and meets only the former arbiter, which knows nothing of it. */
export const voterRestarts = sceneOf(3, {}, (scene) => {
  const former = scene.arbiter
  const mend = scene.isolate([former])
  scene.until(() => scene.arbiters.some((root) => root !== former))
  const { arbiter } = scene
  scene.isolate([arbiter])
  mend()
  scene.restart(scene.others(former, arbiter)[0]!)
})

/** That voter has a slow disk and loses power. The former arbiter's request for the same term then reaches it late. */
export const lateRequest = sceneOf(3, {}, (scene) => {
  const { simulation } = scene
  const [former, next, voter] = trio(scene)
  const mendDisk = simulation.disks.slowDown(voter.place, 2_000)
  const mend = scene.isolate([former])
  scene.until(() => scene.arbiters.some((root) => root !== former))
  if (scene.arbiter !== next) return
  const { term } = next.core.election
  scene.isolate([next])
  simulation.crash(voter, true)
  mendDisk()
  mend()
  const again = scene.restart(voter)
  scene.until(() => again.core.joined && again.core.registry.hasRoot(former.id) && again.core.seat?.turn !== 0)
  scene.isolate([again])
  scene.wait(simulation.profile.lease)
  const message = { type: 'vote', term, inc: former.inc, claim: null, roll: former.core.election.roll } as const
  simulation.give(again, { type: 'message', from: former.id, via: 'stream', message })
})

/** The arbiter's answers come late, and then nobody hears it any more. */
export const lateAnswers = sceneOf(3, {}, ({ simulation, arbiter: { place } }) => {
  const late = { loss: 0, duplication: 0, delay: 1_800 }
  disturb(simulation, { weather: (_, to) => (to === place ? late : undefined) })
  simulation.clock.after(2_000, () => disturb(simulation, { weather: (from) => (from === place ? cut : undefined) }))
})

/** A firewall rejects all packets of the holder, which is not the arbiter. */
export const rejectedHolder = sceneOf(3, {}, (scene) => {
  scene.passNameTo(scene.others(scene.arbiter)[0]!)
  scene.isolate([scene.holder], { rejects: true })
})

/** The arbiter of one machine is restarted at once, while another program holds the name. */
export const restartBesideHolder = sceneOf(2, { joining: 'machine' }, (scene) => {
  scene.passNameTo(scene.others(scene.arbiter)[0]!)
  scene.simulation.pause(scene.holder, 1_000)
  scene.restart(scene.arbiter)
})

/** Two of three pods are cut off, and the name no longer lists them. */
export const unlistedPods = sceneOf(3, { joining: 'dns' }, (scene) => {
  const [a, b] = trio(scene)
  scene.isolate([a, b])
  for (const { place } of [a, b]) place.goneAt = scene.simulation.now
})

/**
 * A firewall closes the connections of the first pod, as soon as two more have seats. Its name does not list them yet.
 *
 * @param frozenMs for how long that pod is then stopped
 */
export const lateName = (frozenMs: number): Scenario =>
  sceneOf(1, { joining: 'dns', dnsCacheMs: 30_000 }, (scene) => {
    const { arbiter: first, simulation } = scene
    scene.wait(30_000)
    first.place.dnsAge = 1
    const added = scene.start(2)
    for (const { place } of added) place.dnsAge = 0
    scene.until(() => added.every(({ core }) => core.election.roll?.seats.length === 3 && !core.election.roll.before))
    scene.isolate([first], { rejects: true })
    scene.wait(2_500)
    simulation.pause(first, frozenMs)
  })

/** The listed hosts lose their files twice. Before the second time they stop in order, and then they miss the others. */
export const listedHostsReplaced = sceneOf(5, { joining: 'list' }, (scene) => {
  const { simulation } = scene
  const listed = (): SimulatedActor[] => scene.others().filter(({ place }) => place.isNamed)
  for (const root of listed()) scene.restart(root, { losesFiles: true })
  scene.wait(AFTERMATH_MS)
  const stopped = listed()
  for (const { place } of stopped) endMachine(simulation, place, 'leave')
  scene.wait(10_000)
  scene.isolate(stopped)
  for (const root of stopped) scene.restart(root, { losesFiles: true })
})

/** The listed hosts lose their files, and hear an older host that is not listed better than each other. */
export const unlistedFounder = sceneOf(4, { joining: 'list' }, (scene) => {
  const { simulation } = scene
  const [unlisted] = scene.others().filter(({ place }) => !place.isNamed)
  const listed = scene.others(unlisted!).map((root) => scene.restart(root, { losesFiles: true }))
  const areApart = (...ends: Place[]): boolean => !ends.includes(unlisted!.place)
  const mend = disturb(simulation, { weather: (from, to) => (areApart(from, to) ? cut : undefined) })
  scene.wait(AFTERMATH_MS)
  mend()
  for (const { place } of listed) endMachine(simulation, place, 'leave')
  scene.wait(10_000)
  scene.isolate(listed)
  for (const root of listed) scene.restart(root, { losesFiles: true })
})

/** All listed hosts lose their files, and found again. One has a slow disk. */
export const slowFounder = sceneOf(3, { joining: 'list' }, (scene) => {
  const roots = scene.others()
  scene.simulation.disks.slowDown(roots[2]!.place, between(scene.simulation.rng, 100, 500))
  for (const root of roots) scene.restart(root, { losesFiles: true })
})

/** The arbiter of one machine is frozen until another program has taken its seat. */
export const frozenSeatHolder = sceneOf(2, { joining: 'machine' }, (scene) => {
  scene.simulation.pause(scene.arbiter, 30_000)
})
