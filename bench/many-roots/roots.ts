// Measures meshes of many real roots, each as on a host of its own, with the installed package.
import { setTimeout as delay } from 'node:timers/promises'
import { Load } from '../../test/hosts/support/many-roots-load.ts'
import { ManyRoots } from '../../test/hosts/support/many-roots.ts'
import { type Command, type Reading, serve } from '../driver.ts'

const isBrief = process.env['GREENROOM_BENCH_BRIEF'] === '1'
const SOME = isBrief ? 20 : 48
const MANY = Number(process.env['GREENROOM_BENCH_MANY_ROOTS'] ?? (isBrief ? 20 : 100))
const CODE_HOSTS = Number(process.env['GREENROOM_BENCH_CODE_HOSTS'] ?? 10)
/** Milliseconds in which a mesh drops the links that it no longer needs, and closes their connections. */
const REST_MS = isBrief ? 0 : 60_000
/** Milliseconds of steady work between the steps. After the kills, it covers the longest suspicion. */
const WORK_MS = isBrief ? 0 : 20_000

await serve(measure, new Promise(() => {}))

async function measure(command: Command): Promise<Reading> {
  if (command.type !== 'roots') throw new Error('this pair measures only many roots')
  return command.what === 'pairs' ? await connectedPairs() : await manyRoots()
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
  const cpu = await cpuOfEach(mesh)
  await load.killTenAndSeed()
  await delay(WORK_MS)
  const { calls, failures, lost, wronglyRemoved } = await load.stop()
  const faults = { failures: failures.length, lost, removed: wronglyRemoved.length }
  const ran = Object.values(faults).every((count) => count === 0) ? MANY : 0
  return { startS, seed, subscribeS, over: subscribeS / startS, cpu, calls, ...faults, ran }
}

/** The mean CPU time of a root during steady work, in percent of a core. */
async function cpuOfEach(mesh: ManyRoots): Promise<number> {
  const total = async (): Promise<number> => (await mesh.askAll('cpuMs')).reduce((sum, ms) => sum + ms, 0)
  // The first calls dial.
  await delay(WORK_MS)
  const [before, began] = [await total(), performance.now()]
  await delay(WORK_MS)
  return (100 * ((await total()) - before)) / (performance.now() - began) / mesh.roots.length
}

async function secondsFor(work: () => Promise<void>): Promise<number> {
  const began = performance.now()
  await work()
  return (performance.now() - began) / 1_000
}
