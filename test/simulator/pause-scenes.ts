import type { SimulatedActor } from './actor.ts'
import { deletePod } from './faults/machine-faults.ts'
import type { Ending } from './faults/machine-faults.ts'
import type { Joining } from './places.ts'
import { between, pick, shuffled } from './rng.ts'
import { Scene } from './scene.ts'
import type { SimulationOptions } from './simulation-options.ts'

export interface PauseScene {
  readonly what: string
  readonly withinMs: number
  readonly roots: number
  readonly options: Omit<SimulationOptions, 'seed'>
  readonly play: (scene: Scene) => void
}

const HOSTS: readonly Joining[] = ['invitation', 'host', 'list', 'dns', 'alias']
/** The cluster DNS of Kubernetes keeps an answer for 5 s, unless it is told otherwise. */
const PODS = { joining: 'dns', dnsCacheMs: 5_000 } as const
const ORDERLY_MS = 2_000

export const PAUSE_SCENES: readonly PauseScene[] = [
  ...HOSTS.flatMap((joining) => [
    {
      what: `four of five hosts stop (${joining})`,
      withinMs: ORDERLY_MS,
      roots: 5,
      options: { joining, listed: 5 },
      play: stopAllButOne,
    },
    {
      what: `the holder's host is lost (${joining})`,
      withinMs: 15_000,
      roots: 3,
      options: { joining },
      play: loseHolder,
    },
    {
      what: `it is also the arbiter (${joining})`,
      withinMs: 25_000,
      roots: 3,
      options: { joining },
      play: loseArbiter,
    },
  ]),
  {
    what: 'programs of one machine stop',
    withinMs: ORDERLY_MS,
    roots: 4,
    options: { joining: 'machine' },
    play: stopAllButOne,
  },
  {
    what: 'the holder is killed on one machine',
    withinMs: 1_000,
    roots: 3,
    options: { joining: 'machine' },
    play: killHolder,
  },
  { what: 'it is also the arbiter', withinMs: 13_000, roots: 3, options: { joining: 'machine' }, play: killArbiter },
  { what: 'three pods are rolled out', withinMs: ORDERLY_MS, roots: 3, options: PODS, play: rollOut },
  { what: 'the only pod is rolled out', withinMs: ORDERLY_MS, roots: 1, options: PODS, play: rollOut },
  { what: 'pods scale from 3 to 6 to 1', withinMs: ORDERLY_MS, roots: 3, options: PODS, play: scale },
  { what: 'all pods stop and are replaced', withinMs: 25_000, roots: 3, options: PODS, play: replaceAll('leave') },
  { what: 'all pods are killed and replaced', withinMs: 25_000, roots: 3, options: PODS, play: replaceAll('kill') },
  {
    what: 'the arbiter stops beside a full disk',
    withinMs: ORDERLY_MS,
    roots: 3,
    options: {},
    play: stopBesideFullDisk,
  },
  { what: 'the arbiter is lost, and disks need 2 s', withinMs: 25_000, roots: 3, options: {}, play: loseArbiterSlowly },
  {
    what: 'two of three pods are lost, with resetAfterMs of 20 s',
    withinMs: 60_000,
    roots: 3,
    options: { ...PODS, resetAfterMs: 20_000 },
    play: loseTwoPods,
  },
]

/** The longest time without work during a scene and after it, in milliseconds. */
export function pauseOf({ roots, options, play }: PauseScene, seed: number): number {
  const scene = new Scene(roots, { ...options, seed })
  play(scene)
  scene.until(() => scene.contenders.workers.length > 0)
  // A holder that no arbiter sustains would lose the name within this time.
  scene.wait(15_000)
  return scene.contenders.takeLongestPause()
}

/** No time at all, a moment, or some seconds. */
function paceOf({ simulation: { rng } }: Scene): () => number {
  const most = pick(rng, [0, 50, 1_000, 8_000])!
  return () => between(rng, 0, most)
}

function stop({ simulation }: Scene, root: SimulatedActor): void {
  if (simulation.places.joining === 'dns') deletePod(simulation, root.place, 'leave')
  else simulation.give(root, { type: 'leave' })
}

function stopAllButOne(scene: Scene): void {
  const pace = paceOf(scene)
  for (const root of shuffled(scene.simulation.rng, scene.others()).slice(1)) {
    stop(scene, root)
    scene.wait(pace())
  }
}

/** The full disk is that of the elector which is next on the roll. */
function stopBesideFullDisk(scene: Scene): void {
  const { arbiter, simulation } = scene
  const next = arbiter.core.election.roll!.seats.find(({ id }) => id !== arbiter.core.seat!.id)!
  simulation.disks.fill(scene.others().find(({ core }) => core.seat!.id === next.id)!.place)
  stop(scene, arbiter)
}

/** Each old pod stops once its successor is in the mesh. */
function rollOut(scene: Scene): void {
  const pace = paceOf(scene)
  for (const old of shuffled(scene.simulation.rng, scene.others())) {
    const [next] = scene.start(1)
    scene.until(() => next!.core.joined && next!.core.registry.rootCount > 1)
    scene.wait(pace())
    stop(scene, old)
  }
}

function scale(scene: Scene): void {
  const added = scene.start(3)
  scene.until(() => added.every(({ core }) => core.joined && core.registry.rootCount === 6))
  scene.wait(paceOf(scene)())
  stopAllButOne(scene)
}

function replaceAll(ending: Ending): PauseScene['play'] {
  return (scene) => {
    for (const { place } of scene.others()) deletePod(scene.simulation, place, ending)
    scene.wait(between(scene.simulation.rng, 0, 2_000))
    scene.start(3)
  }
}

function loseHolder(scene: Scene): void {
  scene.passNameTo(scene.others(scene.arbiter)[0]!)
  scene.simulation.crash(scene.holder, true)
}

function loseArbiter(scene: Scene): void {
  scene.passNameTo(scene.arbiter)
  scene.simulation.crash(scene.holder, true)
}

function loseArbiterSlowly(scene: Scene): void {
  for (const { place } of scene.others()) scene.simulation.disks.slowDown(place, 2_000)
  loseArbiter(scene)
}

function killHolder(scene: Scene): void {
  scene.passNameTo(scene.others(scene.arbiter)[0]!)
  scene.simulation.crash(scene.holder)
}

function killArbiter(scene: Scene): void {
  scene.passNameTo(scene.arbiter)
  scene.simulation.crash(scene.holder)
}

function loseTwoPods(scene: Scene): void {
  const { holder } = scene
  for (const { place } of [holder, scene.others(holder)[0]!]) deletePod(scene.simulation, place, 'powerLoss')
  scene.start(2)
}
