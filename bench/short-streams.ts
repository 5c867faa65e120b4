// Prints what a short stream costs beside a call, and what open streams hold: node bench/short-streams.ts
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expose, openNursery, type Portal, run, sleep } from '../index.ts'
import { median } from './timing/statistics.ts'

const ROUNDS = 9
const OPEN_STREAMS = 50_000

export function one(n: number): number {
  return n
}
export async function* three(n: number): AsyncGenerator<number> {
  for (let i = 0; i < 3; i++) yield n + i
}
export async function* staysOpen(): AsyncGenerator<number> {
  yield 0
  await sleep(3_600_000)
}
export function cpuUs(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}
export function heapBytes(): number {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  collect()
  return process.memoryUsage().heapUsed
}
const functions = expose(import.meta, { one, three, staysOpen, cpuUs, heapBytes }, 'short-streams')

async function ofBothEnds(portal: Portal, read: () => number): Promise<number> {
  return read() + (await portal.run(read))
}

/** Microseconds of CPU time for one step. */
async function cpuOf(portal: Portal, atOnce: number, step: () => Promise<unknown>): Promise<number> {
  const steps = atOnce === 1 ? 2_000 : 12_800
  const loop = async (): Promise<void> => {
    for (let i = 0; i < steps / atOnce; i++) await step()
  }
  const before = await ofBothEnds(portal, cpuUs)
  await Promise.all(Array.from({ length: atOnce }, loop))
  return ((await ofBothEnds(portal, cpuUs)) - before) / steps
}

/** Calls and streams take turns. The first round warms up. */
async function compareWithCalls(portal: Portal, atOnce: number, target: number): Promise<void> {
  const rounds: { call: number; stream: number }[] = []
  for (let round = 0; round <= ROUNDS; round++) {
    const call = await cpuOf(portal, atOnce, () => portal.run(one, 1))
    const stream = await cpuOf(portal, atOnce, async () => {
      for await (const _ of portal.run(three, 1));
    })
    if (round > 0) rounds.push({ call, stream })
  }
  const micros = median(rounds.map(({ stream }) => stream)).toFixed(0)
  const ratio = median(rounds.map(({ call, stream }) => stream / call))
  report(`CPU of a stream of three items (${micros} µs) over a call's, ${atOnce} at once`, ratio, target)
}

async function weighOpenStreams(portal: Portal): Promise<void> {
  const before = await ofBothEnds(portal, heapBytes)
  const start = performance.now()
  const streams = Array.from({ length: OPEN_STREAMS }, () => portal.run(staysOpen))
  await Promise.all(streams.map((stream) => stream.next()))
  const seconds = ((performance.now() - start) / 1_000).toFixed(1)
  const bytes = (await ofBothEnds(portal, heapBytes)) - before
  report(`kB of heap for each of ${streams.length} streams, opened in ${seconds} s`, bytes / streams.length / 1_000, 12)
  const closing = performance.now()
  await Promise.all(streams.map((stream) => stream.return()))
  console.log(`all were closed in ${((performance.now() - closing) / 1_000).toFixed(1)} s`)
}

export function report(what: string, figure: number, target: number): void {
  console.log(`${what}: ${figure.toFixed(1)}, at most ${target} ${figure <= target ? 'met' : 'NOT met'}`)
}

if (import.meta.main)
  await run(() =>
    openNursery(async (nursery) => {
      const portal = await nursery.startActor('callee', { modules: [functions] })
      await compareWithCalls(portal, 1, 2.5)
      await compareWithCalls(portal, 32, 5)
      await weighOpenStreams(portal)
      nursery.cancel()
    }),
  )
