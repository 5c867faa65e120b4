import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { Worker } from 'node:worker_threads'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { redirectLogs } from '../../../node/actor/log.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { type InProcessActor, type InProcessMesh, meshInProcess } from '../../support/mesh-in-process.ts'
import { searchSeeds } from '../../support/seeds.ts'
import { within } from '../../support/within.ts'
import { attacks, type Order, type Report } from '../fixtures/hostile-worker.ts'
import { add, count, resetStage, stage } from '../fixtures/stage.ts'

/** Milliseconds that an attack lasts which does not get its peer dropped, and the longest that one takes which does. */
const ATTACK_MS = 700
const DROPPED_WITHIN_MS = 10_000
/** By how much the honest caller's median may grow while an attack shares the machine's cores with it. */
const SLOWER = 5
/** Milliseconds below which no median is held against anybody. */
const QUICK_MS = 2
/** Milliseconds of the actor's own processor time that one call may take at most, whatever else the machine does. */
const LONGEST_CPU_MS = 500
/** What an actor of this version may do as well, for longer or less often, is borne within the limits. */
const BORNE = new Set<keyof typeof attacks>([
  'half frames, a byte at a time',
  'streams that it never grants credits',
  'connections that never finish their handshake',
  'large values that it asks for and does not read',
])
/** Bytes by which the heap may grow over all attacks. */
const GROWTH_BYTES = 48 * 1024 * 1024
const seed = searchSeeds(1)[0]!

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

let expectNothingLeft: () => Promise<void>
let mesh: InProcessMesh
let honest: InProcessActor
let target: InProcessActor
/** Hostile in a thread of its own: what it costs itself must not count as what it costs others. */
let hostile: Worker
let undo: () => void
let before: number[]
let heapBefore = 0
const log: string[] = []

beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  undo = redirectLogs((line) => log.push(line))
  mesh = await meshInProcess([stage])
  ;[honest, target] = mesh.actors as [InProcessActor, InProcessActor]
  hostile = new Worker(new URL('../fixtures/hostile-worker.ts', import.meta.url))
  await call(200)
  before = (await call(300)).took
  heapBefore = heap()
})
afterAll(async () => {
  await hostile.terminate()
  resetStage()
  await mesh[Symbol.asyncDispose]()
  undo()
  await expectNothingLeft()
})

function heap(): number {
  collect()
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}

/** The honest caller calls, one after another, and checks what it gets; gives how long each call took, by the clock and in processor time. */
async function call(times: number, goesOn: () => boolean = () => true): Promise<{ took: number[]; cpu: number[] }> {
  const portal = honest.portalTo(target)
  const took: number[] = []
  const cpu: number[] = []
  for (let i = 0; i < times && goesOn(); i++) {
    const start = performance.now()
    const cpuBefore = process.threadCpuUsage()
    expect(await within('an honest call', portal.run(add, i, 1))).toBe(i + 1)
    took.push(performance.now() - start)
    const { user, system } = process.threadCpuUsage(cpuBefore)
    cpu.push((user + system) / 1_000)
    // calls one after another without a pause measure how busy the thread is, not how long one waits
    if (i % 10 === 9) await delay(1)
  }
  return { took, cpu }
}

async function stream(): Promise<void> {
  let next = 0
  for await (const item of honest.portalTo(target).run(count, 1_200)) expect(item).toBe(next++)
  expect(next).toBe(1_200)
}

async function attack(name: keyof typeof attacks): Promise<Report> {
  const order: Order = {
    attack: name,
    seed,
    secret: mesh.secret,
    target: target.target,
    ms: deadline(BORNE.has(name) ? ATTACK_MS : DROPPED_WITHIN_MS),
  }
  hostile.postMessage(order)
  const [report] = (await once(hostile, 'message')) as [Report]
  return report
}

function median(values: readonly number[]): number {
  return values.toSorted((x, y) => x - y)[values.length >> 1]!
}

describe(`a hostile peer (seed ${seed}) disturbs no other peer by`, () => {
  test.each(Object.keys(attacks) as (keyof typeof attacks)[])('%s', async (name) => {
    log.length = 0
    let over = false
    const attacking = attack(name).finally(() => {
      over = true
    })
    const streaming = within('an honest stream', stream())
    const { took: during, cpu } = await call(Number.POSITIVE_INFINITY, () => !over)
    await streaming
    const report = await attacking
    expect(report.failure).toBeUndefined()
    expect(report.done).toBeGreaterThan(0)
    expect(during.length).toBeGreaterThan(10)
    expect(median(during)).toBeLessThan(Math.max(deadline(QUICK_MS), median(before) * SLOWER))
    expect(cpu.reduce((most, ms) => Math.max(most, ms), 0)).toBeLessThan(deadline(LONGEST_CPU_MS))
    const dropped = log.filter((line) => line.includes('is banned for'))
    expect(log).toEqual(dropped)
    expect(dropped).toHaveLength(BORNE.has(name) ? 0 : 1)
    expect(({} as Record<string, unknown>)['polluted']).toBeUndefined()
  })
})

test('memory growth after all attacks is bounded', async () => {
  await call(100)
  // buffers of the last attack are let go by its connection's end, and collected in a later turn
  await eventually('the growth is bounded', () => heap() - heapBefore < GROWTH_BYTES)
})
