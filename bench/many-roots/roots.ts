// Measures meshes of many real roots, each as on a host of its own, with the installed package.
import { cpus } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { profiles } from '../../discovery/records/profile.ts'
import { Load } from '../../test/hosts/support/many-roots-load.ts'
import { ManyRoots, type Root } from '../../test/hosts/support/many-roots.ts'
import { asPackage } from '../../test/package/support/builds.ts'
import { LAST_RELEASE } from '../../test/support/last-release.ts'
import { type Command, type Reading, serve } from '../driver.ts'

const isBrief = process.env['GREENROOM_BENCH_BRIEF'] === '1'
const IDLE = isBrief ? 8 : 24
const SOME = isBrief ? 20 : 48
const MANY = Number(process.env['GREENROOM_BENCH_MANY_ROOTS'] ?? (isBrief ? 20 : 100))
const MOST = isBrief ? 20 : 200
/** With `lan`, so many roots need two slow cores even at rest. */
const MOST_PROFILE = process.env['GREENROOM_BENCH_MOST_PROFILE'] === 'lan' ? 'lan' : 'wan'
/** Roots that start at once where the start is not the subject. */
const AT_ONCE = 3
const CODE_HOSTS = Number(process.env['GREENROOM_BENCH_CODE_HOSTS'] ?? 10)
/** Milliseconds in which a mesh drops the links that it no longer needs, and closes their connections. */
const REST_MS = isBrief ? 0 : 60_000
/** Milliseconds of steady work between the steps. After the kills, it covers the longest suspicion. */
const WORK_MS = isBrief ? 0 : 20_000
/** Milliseconds over which idle CPU time is read. It is a multiple of the periods of a root's timers. */
const IDLE_MS = isBrief ? 1_000 : 30_000
/** Milliseconds that a suspicion may last in an overloaded mesh. */
const VERDICT_MS = isBrief ? 0 : 2 * profiles[MOST_PROFILE].suspicion.max
const SLOW_MESSAGE_PERIOD_MS = isBrief ? 1_000 : 30_000
const ROOTS_A_STEP = 10
/** The machine is calm when this share of its CPU time is idle for a second. */
const CALM_SHARE = 0.15
const MAX_CALM_WAIT_S = isBrief ? 0 : 10

await serve(measure, new Promise(() => {}))

async function measure(command: Command): Promise<Reading> {
  if (command.type !== 'roots') throw new Error('this pair measures only many roots')
  return await { idle: idleRoots, pairs: connectedPairs, many: manyRoots, most: mostRoots }[command.what]()
}

/** Both meshes run at once, so that a slow machine slows both. */
async function idleRoots(): Promise<Reading> {
  await using ours = await ManyRoots.open(IDLE, (await asPackage()).folder)
  await using released = await ManyRoots.open(IDLE, (await asPackage(LAST_RELEASE.version)).folder)
  await Promise.all([ours, released].map(async (mesh) => await mesh.start(1, { atOnce: AT_ONCE })))
  await delay(REST_MS)
  const [idleCpu, releasedCpu] = await Promise.all([cpuOfEach(ours, IDLE_MS), cpuOfEach(released, IDLE_MS)])
  return { idleCpu, idleOver: idleCpu / releasedCpu }
}

async function connectedPairs(): Promise<Reading> {
  await using mesh = await ManyRoots.open(SOME)
  await mesh.start()
  const load = new Load(mesh)
  await load.subscribe()
  const early = mesh.connectedShare()
  load.startMessages()
  await delay(REST_MS)
  const share = mesh.connectedShare()
  const { lost } = await load.stop()
  if (lost > 0) throw new Error(`${lost} messages were lost`)
  return { early, share }
}

async function manyRoots(): Promise<Reading> {
  await using mesh = await ManyRoots.open(MANY)
  const startS = await secondsFor(async () => await mesh.start(CODE_HOSTS))
  await delay(REST_MS)
  const seed = mesh.seedConnections()
  const load = new Load(mesh)
  const subscribeS = await secondsFor(async () => await load.subscribe())
  load.startMessages()
  await delay(WORK_MS)
  await load.deploy()
  await load.startCalls()
  // The first calls dial.
  await delay(WORK_MS)
  const cpu = await cpuOfEach(mesh, WORK_MS)
  const knownS = await load.killTenAndSeed()
  await delay(WORK_MS)
  const { calls, failures, lost, wronglyRemoved } = await load.stop()
  const faults = { failures: failures.length, lost, removed: wronglyRemoved.length }
  const ran = Object.values(faults).every((count) => count === 0) ? MANY : 0
  return { startS, seed, subscribeS, over: subscribeS / startS, cpu, knownS, calls, ...faults, ran }
}

/** The largest mesh has lighter work, since even at rest it takes much of two cores. */
async function mostRoots(): Promise<Reading> {
  await using mesh = await ManyRoots.open(MOST)
  mesh.profile = MOST_PROFILE
  const step = async (title: string, work: () => Promise<unknown>): Promise<void> => {
    const seconds = await secondsFor(work)
    const removed = await mesh.wronglyRemoved()
    console.error(`${title}: ${seconds.toFixed(0)} s; ${removed.length} living roots declared dead so far`)
    await untilCalm()
  }
  await step('the hosts start', () => mesh.start(CODE_HOSTS, { atOnce: AT_ONCE, upTo: CODE_HOSTS }))
  const load = new Load(mesh)
  await step('the service is deployed', () => load.deploy())
  await step('the hosts subscribe', () => load.subscribe())
  while (mesh.roots.length < MOST)
    await step(`${mesh.roots.length + ROOTS_A_STEP} roots run`, () => addRoots(mesh, load, ROOTS_A_STEP))
  await step('all know each other', () => mesh.untilAgreed())
  const started = mesh.roots.length
  load.startMessages(SLOW_MESSAGE_PERIOD_MS)
  const survivors = mesh.roots.slice(1, -10)
  await step('the mesh rests', () => delay(REST_MS))
  await step('ten and the seed are killed, until all know', () => load.killTenAndSeed())
  await Promise.all([step('the survivors call', () => callInTurn(load, survivors)), delay(VERDICT_MS)])
  const { calls, failures, lost, wronglyRemoved } = await load.stop()
  for (const failure of new Set(failures)) console.error(failure)
  return {
    mostRoots: started,
    mostCalls: calls,
    mostFailures: failures.length,
    mostLost: lost,
    mostRemoved: wronglyRemoved.length,
  }
}

/** A join costs CPU time in every root, and here they share one machine. So each waits until the last is paid for. */
async function addRoots(mesh: ManyRoots, load: Load, count: number): Promise<void> {
  for (let added = 0; added < count; added += 1) {
    const root = await mesh.add()
    await load.addSubscriber(root)
    await untilCalm()
  }
}

/** A first call loads code and dials, so only a few roots make theirs at a time. */
async function callInTurn(load: Load, callers: readonly Root[]): Promise<void> {
  for (let first = 0; first < callers.length; first += ROOTS_A_STEP) {
    await load.callService(callers.slice(first, first + ROOTS_A_STEP))
    await untilCalm()
  }
}

/** Goes on after its time limit, since the benchmark then shows what an overloaded mesh does. */
async function untilCalm(): Promise<void> {
  const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0) / cpus().length
  for (let second = 0; second < MAX_CALM_WAIT_S; second += 1) {
    const [before, began] = [idleMs(), performance.now()]
    await delay(1_000)
    if (idleMs() - before > CALM_SHARE * (performance.now() - began)) return
  }
}

/** The mean CPU time of a root over the next `ms`, in percent of a core. */
async function cpuOfEach(mesh: ManyRoots, ms: number): Promise<number> {
  const total = async (): Promise<number> => (await mesh.askAll('cpuMs')).reduce((sum, ms) => sum + ms, 0)
  const [before, began] = [await total(), performance.now()]
  await delay(ms)
  return (100 * ((await total()) - before)) / (performance.now() - began) / mesh.roots.length
}

async function secondsFor(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now()
  await work()
  return (performance.now() - began) / 1_000
}
