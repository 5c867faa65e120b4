// Prints what joins and deaths cost a mesh, beside the last release and Serf. bench/README.md has the options.
import { setTimeout as delay } from 'node:timers/promises'
import { type Cost, costOf, type EventCost, startCounting } from '../../test/hosts/support/counted/cost.ts'
import { slowPublisher } from '../../test/hosts/support/counted/events.ts'
import { CountedMesh } from '../../test/hosts/support/counted/mesh.ts'
import { openRoots } from '../../test/hosts/support/counted/roots.ts'
import { whyNoNetwork } from '../../test/hosts/support/network.ts'
import { LAST_RELEASE, type Release } from '../../test/support/last-release.ts'
import { describeMachine } from '../runner/table.ts'
import { median } from '../timing/statistics.ts'
import { readOptions } from './options.ts'
import { startSerf, whyNoSerf } from './serf.ts'
import { dials, gossip, handshakes, JOINS, type Step, STEPS } from './steps.ts'
import { type Column, NO_WORSE, printHead, printRows, type Row } from './table.ts'

const SLOW_PUBLISHER_ROOTS = 16
const REST_ROWS: readonly Row[] = [
  { name: 'CPU of a member (%)', read: (cost) => cost.cpuMs / cost.memberSeconds / 10, target: NO_WORSE },
  { name: 'sent by a member (bytes/s)', read: (cost) => cost.bytes / cost.memberSeconds },
]
const WRONG_DEATHS: Row<string[]> = {
  name: 'living members declared dead',
  read: (all) => all.length,
  target: { value: 0 },
}

const options = readOptions()
const whyNot = whyNoNetwork() ?? (options.columns.includes('serf') ? whyNoSerf() : undefined)
if (whyNot !== undefined) throw new Error(whyNot)
// An exit removes the namespaces with their processes.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

console.log(`${describeMachine()}, profile ${options.profile}`)
printHead()
if (options.hasStart) await measureMeshes()
if (options.hasSlowPublisher) await measureSlowPublisher()

/** The meshes run side by side and take turns, so that a slow machine slows all of them. */
async function measureMeshes(): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const meshes = new Map<Column, CountedMesh>()
  for (const column of options.columns) meshes.set(column, await openMesh(stack, column))
  await measureStart(meshes)
  const firstRest = await measureRest(meshes)
  printRows('at rest', REST_ROWS, firstRest)
  for (const [index, step] of options.steps.entries()) {
    // Earlier steps change the cost of rest: the dead are redialled, and the code gets warmer.
    const rest = step.isGross === true ? undefined : index === 0 ? firstRest : await measureRest(meshes)
    await measureStep(meshes, step, rest)
    if (step === STEPS.join) await delay(options.settleMs)
  }
  printRows('in all these steps', [WRONG_DEATHS], await atOnce(meshes, (mesh) => mesh.wronglyRemoved()))
}

async function openMesh(stack: AsyncDisposableStack, column: Column): Promise<CountedMesh> {
  const { roots, steps, profile } = options
  const hosts = roots + JOINS * steps.filter((step) => step === STEPS.join).length
  if (column === 'serf') return stack.use(new CountedMesh(hosts, (host, seed) => startSerf(profile, host, seed)))
  return await openRoots(stack, hosts, profile, releaseOf(column))
}

function releaseOf(column: Column): Release | undefined {
  return column === 'last' ? LAST_RELEASE.version : undefined
}

async function measureStart(meshes: ReadonlyMap<Column, CountedMesh>): Promise<void> {
  const counting = await atOnce(meshes, startCounting)
  for (const mesh of meshes.values()) await mesh.add(options.roots)
  await delay(options.settleMs)
  const costs = await atOnce(counting, (readCost) => readCost())
  printRows(`${options.roots} members start`, [dials(), handshakes(NO_WORSE), gossip()], costs)
}

async function measureRest(meshes: ReadonlyMap<Column, CountedMesh>): Promise<Map<Column, EventCost>> {
  return await atOnce(meshes, (mesh) => costOf(mesh, () => delay(options.restMs)))
}

async function measureStep(
  meshes: ReadonlyMap<Column, CountedMesh>,
  step: Step,
  rest: ReadonlyMap<Column, Cost> | undefined,
): Promise<void> {
  const title = `${step.title} among ${meshes.values().next().value!.members.length}`
  const costs = new Map<Column, EventCost[]>()
  for (let played = 0; played < (step.times ?? 1); played++)
    for (const [column, mesh] of meshes)
      costs.getOrInsert(column, []).push(withoutRest(await step.play(mesh), rest?.get(column)))
  printRows(title, step.rows.map(medianOf), costs)
}

function medianOf(row: Row): Row<EventCost[]> {
  return { ...row, read: (costs) => median(costs.map((cost) => row.read(cost))) }
}

/** Subtracts the CPU time and the bytes that the members would have spent anyway. */
function withoutRest(cost: EventCost, rest: Cost | undefined): EventCost {
  if (rest === undefined) return cost
  const share = cost.memberSeconds / rest.memberSeconds
  return { ...cost, cpuMs: cost.cpuMs - share * rest.cpuMs, bytes: cost.bytes - share * rest.bytes }
}

async function measureSlowPublisher(): Promise<void> {
  const costs = new Map<Column, EventCost>()
  const removed = new Map<Column, string[]>()
  for (const column of options.columns.filter((name) => name !== 'serf')) {
    await using stack = new AsyncDisposableStack()
    const mesh = await openRoots(stack, SLOW_PUBLISHER_ROOTS, 'wan', releaseOf(column))
    await mesh.add(SLOW_PUBLISHER_ROOTS)
    costs.set(column, await slowPublisher(mesh))
    removed.set(column, await mesh.wronglyRemoved())
  }
  printRows(`a slow publisher among ${SLOW_PUBLISHER_ROOTS}`, [gossip({ value: 1 })], costs)
  printRows('in that mesh', [WRONG_DEATHS], removed)
}

async function atOnce<T, U>(columns: ReadonlyMap<Column, T>, work: (one: T) => Promise<U>): Promise<Map<Column, U>> {
  return new Map(await Promise.all(Array.from(columns, async ([column, one]) => [column, await work(one)] as const)))
}
