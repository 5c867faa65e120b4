// Times a small load for each message of its parent. The last release runs it too.
import { on } from 'node:events'
import { entity, type Flow, run, type Self, type Workflow, workflow } from '../../index.ts'

const RESULT = 'x'.repeat(100)
const REPLAYED_STEPS = process.env['GREENROOM_BENCH_BRIEF'] === undefined ? 3_000 : 50

let keys = 0
let onReplayed = (): void => {}

async function takeSteps(flow: Flow, count: number): Promise<void> {
  for (let step = 0; step < count; step++) await flow.step('step', () => RESULT)
}

const add = (self: Self<{ count: number }>): number => ++self.state.count
const counters = entity(import.meta, 'counter', { add }, { initial: () => ({ count: 0 }) })
const steps = workflow(import.meta, 'steps', takeSteps)
const job = workflow(import.meta, 'job', takeSteps, { limits: { atOnce: 32 } })
const parent = workflow(import.meta, 'parent', (flow, count: number) =>
  flow.nursery('all', async (nursery) => {
    for (let child = 0; child < count; child++) await nursery.start(String(child), steps, 1)
  }),
)

/** Declaring it again drops its waiting function, so the next signal causes a replay. */
function declareLong(): Workflow<[]> {
  return workflow({ url: import.meta.url }, 'long', async (flow) => {
    await takeSteps(flow, REPLAYED_STEPS)
    onReplayed()
    for (;;) await flow.receive('go')
  })
}

async function replay(): Promise<void> {
  const long = declareLong().get('long')
  const replayed = Promise.withResolvers<void>()
  onReplayed = replayed.resolve
  const isNew = await long.start()
  if (!isNew) await long.signal('go')
  await replayed.promise
  for await (const { status } of long.watch()) if (status === 'waiting') break
}

async function complete(of: Workflow<[number]>, count: number): Promise<void> {
  const one = of.get(String(keys++))
  await one.start(count)
  await one.result()
}

async function inTurn(count: number, work: () => Promise<unknown>): Promise<void> {
  for (let done = 0; done < count; done++) await work()
}

async function atOnce(count: number, work: (index: number) => Promise<unknown>): Promise<void> {
  await Promise.all(Array.from({ length: count }, (_, index) => work(index)))
}

const LOADS = {
  turn: () => inTurn(3, () => complete(steps, 10)),
  many: () => atOnce(32, () => complete(steps, 10)),
  children: () => complete(parent, 100),
  jobs: () => atOnce(64, () => complete(job, 1)),
  replay,
  oneKey: () => inTurn(50, () => counters.get('one').run(add)),
  manyKeys: () => atOnce(1_000, (key) => counters.get(String(key)).run(add)),
}

export type Load = keyof typeof LOADS

const messages = on(process, 'message', { close: ['disconnect'] }) as AsyncIterable<[Load]>
await run(
  async () => {
    for await (const [load] of messages) {
      const began = performance.now()
      await LOADS[load]()
      process.send!(performance.now() - began)
    }
  },
  { modules: [counters, steps, job, parent, declareLong()], store: process.argv[2]!, logLevel: 'error' },
)
