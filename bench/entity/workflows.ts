// Measures workflows beside DBOS. Both run in this process, on one PostgreSQL that syncs each commit.
import assert from 'node:assert/strict'
import { type Flow, run, sleep, workflow } from '../../index.ts'
import { type Reading, serve } from '../driver.ts'
import { ratePerSecond } from '../timing/load.ts'
import { compareBuilds } from '../timing/compare-builds.ts'
import type { Load } from './build-loads.ts'
import { startDatabase } from './database.ts'
import { AT_ONCE, type Engine, RESULT, startDbos } from './workflow-rivals.ts'

const IS_BRIEF = process.env['GREENROOM_BENCH_BRIEF'] !== undefined
const STEPS = 10
const GROUP = 20
const WAVES = IS_BRIEF ? 1 : 10
const CHILDREN = IS_BRIEF ? 20 : 500
const LONG_STEPS = IS_BRIEF ? 300 : 10_000
/** The steps at each end of the long run that are timed. */
const TIMED_STEPS = 200
const BUILD_PROGRAM = new URL('build-loads.ts', import.meta.url)
const BUILD_LOADS: readonly Load[] = ['replay', 'turn', 'many', 'children', 'jobs', 'oneKey', 'manyKeys']

let keys = 0

async function takeSteps(flow: Flow, count: number): Promise<number> {
  for (let step = 0; step < count; step++) await flow.step('step', () => RESULT)
  return count
}

const steps = workflow(import.meta, 'steps', takeSteps)
const parent = workflow(import.meta, 'parent', async (flow, count: number) => {
  const results = await flow.nursery('all', async (nursery) => {
    for (let child = 0; child < count; child++) await nursery.start(String(child), steps, 1)
  })
  return Object.keys(results).length
})

const greenroom: Engine = {
  async steps(count) {
    const one = steps.get(String(keys++))
    await one.start(count)
    return await one.result()
  },
  async children(count) {
    const one = parent.get(String(keys++))
    await one.start(count)
    return await one.result()
  },
}

/** The order of the turns cancels a steady change in speed. */
async function compare(rateOf: (engine: Engine) => Promise<number>): Promise<Reading> {
  const rates: number[] = []
  for (const engine of [greenroom, dbos, dbos, greenroom]) rates.push(await rateOf(engine))
  const [ours, theirs] = [(rates[0]! + rates[3]!) / 2, (rates[1]! + rates[2]!) / 2]
  return { ours, dbos: theirs, times: ours / theirs }
}

async function perSecond(count: number, work: () => Promise<unknown>): Promise<number> {
  const began = performance.now()
  await work()
  return (1_000 * count) / (performance.now() - began)
}

async function compareSteps(runsAtOnce: number, windowMs: number): Promise<Reading> {
  return await compare(async (engine) => {
    const { rate } = await ratePerSecond(runsAtOnce, windowMs, async () =>
      assert.equal(await engine.steps(STEPS), STEPS),
    )
    return STEPS * rate
  })
}

async function compareChildren(): Promise<Reading> {
  return await compare((engine) =>
    perSecond(CHILDREN, async () => assert.equal(await engine.children(CHILDREN), CHILDREN)),
  )
}

const range = (length: number): number[] => Array.from({ length }, (_, index) => index)
const WAVE_KINDS = {
  oneSlow: (flow: Flow) => flow.step('step', () => sleep(100)),
  allSlow: (flow: Flow) => Promise.all(range(GROUP).map(() => flow.step('step', () => sleep(100)))),
  steps: (flow: Flow) => Promise.all(range(GROUP).map(() => flow.step('step', () => RESULT))),
  children: (flow: Flow) =>
    flow.nursery('all', (nursery) => Promise.all(range(GROUP).map((child) => nursery.start(String(child), steps, 1)))),
}
const waves = workflow(import.meta, 'waves', async (flow, kind: keyof typeof WAVE_KINDS) => {
  for (let wave = 0; wave < WAVES; wave++) await WAVE_KINDS[kind](flow)
})

async function compareGroups(): Promise<Reading> {
  const kinds = ['oneSlow', 'allSlow', 'steps', 'children'] as const
  const rates = { oneSlow: 0, allSlow: 0, steps: 0, children: 0 }
  for (const kind of [...kinds, ...kinds.toReversed()]) {
    const one = waves.get(String(keys++))
    rates[kind] += (await perSecond(WAVES, () => one.start(kind).then(() => one.result()))) / 2
  }
  return { slow: rates.oneSlow / rates.allSlow, steps: GROUP * rates.steps, times: rates.steps / rates.children }
}

/** A short run and a long one take their last steps in turns, so that the disk's changing speed is the same for both. */
const aged = workflow(import.meta, 'aged', async (flow, count: number) => {
  await takeSteps(flow, count)
  for (;;) {
    await flow.receive('go')
    const began = await flow.step('begin', () => performance.now())
    await takeSteps(flow, TIMED_STEPS / 4)
    await flow.step('end', () => onTimed((performance.now() - began) / (TIMED_STEPS / 4 + 1)))
  }
})
let onTimed = (_ms: number): void => {}

async function compareAges(): Promise<Reading> {
  const [short, long] = [aged.get(String(keys++)), aged.get(String(keys++))]
  await Promise.all([short.start(100), long.start(LONG_STEPS)])
  for (const one of [short, long]) for await (const { status } of one.watch()) if (status === 'waiting') break
  const ms = new Map([short, long].map((one) => [one, 0]))
  for (const one of [short, long, long, short, short, long, long, short]) {
    const timed = Promise.withResolvers<number>()
    onTimed = timed.resolve
    await one.signal('go')
    ms.set(one, ms.get(one)! + (await timed.promise) / 4)
  }
  return { early: ms.get(short)!, late: ms.get(long)!, times: ms.get(long)! / ms.get(short)! }
}

const postgres = await startDatabase()
const dbos = await startDbos(await postgres.newDatabase())
try {
  const main = async (): Promise<void> =>
    await serve(
      async (command) => {
        if (command.type !== 'workflows') throw new Error('this pair measures only workflows')
        const { what, windowMs } = command
        if (what === 'turn' || what === 'many') return await compareSteps(what === 'turn' ? 1 : AT_ONCE, windowMs)
        if (what === 'release')
          return await compareBuilds(BUILD_PROGRAM, BUILD_LOADS, async () => [await postgres.newDatabase()])
        return await { children: compareChildren, long: compareAges, groups: compareGroups }[what]()
      },
      new Promise(() => {}),
    )
  await run(main, { modules: [steps, parent, aged, waves], store: postgres.url })
} finally {
  await dbos[Symbol.asyncDispose]()
  await postgres[Symbol.asyncDispose]()
}
