// Prints what waves cost for uneven work, beside children with `atOnce` and plain code: node bench/entity/uneven-work.ts
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { run, sleep, type Workflow, workflow } from '../../index.ts'

const ITEMS = 200
const AT_ONCE = 8
const QUICK_MS = process.env['GREENROOM_BENCH_BRIEF'] === undefined ? 100 : 1
const SLOW_MS = 25 * QUICK_MS
const SLOW_EVERY = 10

const work = (item: number): Promise<void> => sleep(item % SLOW_EVERY === 0 ? SLOW_MS : QUICK_MS)

async function inPool(each: (item: number) => Promise<unknown>): Promise<void> {
  let next = 0
  const loop = async (): Promise<void> => {
    while (next < ITEMS) await each(next++)
  }
  await Promise.all(Array.from({ length: AT_ONCE }, loop))
}

const steps = workflow(import.meta, 'steps', (flow) => inPool((item) => flow.step(`item ${item}`, () => work(item))))
const child = workflow(import.meta, 'child', (flow, item: number) => flow.step('item', () => work(item)))
const children = workflow(import.meta, 'children', (flow) =>
  flow.nursery(
    'items',
    async (nursery) => {
      for (let item = 0; item < ITEMS; item++) await nursery.start(String(item), child, item)
    },
    { atOnce: AT_ONCE },
  ),
)

async function complete(of: Workflow<[]>): Promise<void> {
  await of.get('1').start()
  await of.get('1').result()
}

async function secondsOf(load: () => Promise<void>): Promise<number> {
  const began = performance.now()
  await load()
  return (performance.now() - began) / 1_000
}

async function main(): Promise<void> {
  const seconds = {
    plain: await secondsOf(() => inPool(work)),
    steps: await secondsOf(() => complete(steps)),
    children: await secondsOf(() => complete(children)),
  }
  for (const [way, taken] of Object.entries(seconds))
    console.log(`${way.padEnd(10)}${taken.toFixed(1)} s, ${(taken / seconds.plain).toFixed(2)} of plain code`)
}

await using folder = await mkdtempDisposable(join(tmpdir(), 'greenroom-bench-'))
await run(main, { modules: [steps, child, children], store: `sqlite:${join(folder.path, 'runs.db')}` })
