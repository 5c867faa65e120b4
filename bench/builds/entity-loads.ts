// One build's side of `compare-sqlite.ts`.
import { on } from 'node:events'
import { currentSignal, entity, type Nursery, openNursery, run, type Self } from '../../index.ts'

const KEYS = 1_000

const add = (self: Self<{ count: number }>): number => ++self.state.count
const counters = entity(import.meta, 'counter', { add }, { initial: () => ({ count: 0 }) })

/** Each caller waits for its last call, so the rate depends on how many of them share a commit. */
async function call(times: number, callers: number): Promise<void> {
  let left = times
  const loop = async (): Promise<void> => {
    while (left-- > 0) await counters.get(String(left % KEYS)).run(add)
  }
  await Promise.all(Array.from({ length: callers }, loop))
}

const LOADS = { entities1: () => call(50, 1), entities64: () => call(1_000, 64) }

export type EntityLoad = keyof typeof LOADS

async function takeTurns(nursery: Nursery): Promise<void> {
  const asked = on(process, 'message', { signal: currentSignal() })
  await nursery.startActor('replica', { modules: [counters] })
  for await (const [load] of asked) {
    const start = performance.now()
    await LOADS[load as EntityLoad]()
    process.send!(performance.now() - start)
  }
}

if (import.meta.main) await run(() => openNursery(takeTurns), { store: process.argv[2]! })
