// One build's side of `compare-calls.ts`. It answers the name of a load with the milliseconds that it took.
import { on } from 'node:events'
import {
  type Context,
  currentSignal,
  expose,
  failAfter,
  type Nursery,
  openNursery,
  type Portal,
  run,
  service,
} from '../../index.ts'

const TEXT = 'x'.repeat(64)

export function echo(text: string): string {
  return text
}
export async function* count(to: number): AsyncGenerator<number> {
  for (let i = 0; i < to; i++) yield i
}
export async function* rows(to: number): AsyncGenerator<object> {
  for (let id = 0; id < to; id++) yield { id, text: TEXT }
}
export async function* pieces(to: number): AsyncGenerator<Uint8Array> {
  const piece = new Uint8Array(64 * 1024)
  for (let i = 0; i < to; i++) yield piece
}
export async function answer(context: Context<string, string>): Promise<void> {
  const stream = context.stream()
  for await (const text of stream) await stream.send(text)
}
const modules = [expose(import.meta, { echo, count, rows, pieces, answer }, 'loads')]

async function repeat(times: number, loops: number, step: () => Promise<unknown>): Promise<void> {
  const loop = async (): Promise<void> => {
    for (let i = 0; i < times / loops; i++) await step()
  }
  await Promise.all(Array.from({ length: loops }, loop))
}

const LOADS = {
  calls1: (portal) => repeat(1_000, 1, () => portal.run(echo, TEXT)),
  calls64: (portal) => repeat(12_800, 64, () => portal.run(echo, TEXT)),
  timedCalls: (portal) => repeat(6_400, 64, () => failAfter(60_000, () => portal.run(echo, TEXT))),
  async items(portal) {
    for await (const _ of portal.run(count, 100_000));
  },
  async serviceItems() {
    for await (const _ of service('callees').run(count, 100_000));
  },
  async records(portal) {
    for await (const _ of portal.run(rows, 10_000));
  },
  async bulk(portal) {
    for await (const _ of portal.run(pieces, 500));
  },
  /** Its figure is the 99th percentile of the calls. */
  async callBesideBulk(portal) {
    const times: number[] = []
    const reading = (async () => {
      for await (const _ of portal.run(pieces, Infinity)) if (times.length === 300) break
    })()
    await repeat(300, 1, async () => {
      const start = performance.now()
      await portal.run(echo, TEXT)
      times.push(performance.now() - start)
    })
    await reading
    return times.toSorted((a, b) => b - a)[2]
  },
  shortStreams: (portal) => repeat(640, 32, () => Array.fromAsync(portal.run(count, 3))),
  async messages(portal) {
    await using context = await portal.openContext(answer)
    const stream = context.stream()
    const answers = stream[Symbol.asyncIterator]()
    await repeat(1_000, 1, () => Promise.all([stream.send(TEXT), answers.next()]))
  },
  nurseries: () => repeat(2_000, 1, () => openNursery((nursery) => nursery.start(() => {}))),
  spawn: () => openNursery((nursery) => nursery.runInActor('once', echo, TEXT)),
} satisfies Record<string, (portal: Portal) => Promise<unknown>>

export type CallLoad = keyof typeof LOADS

async function takeTurns(nursery: Nursery): Promise<void> {
  const asked = on(process, 'message', { signal: currentSignal() })
  const portal = await nursery.startActor('callee', { modules, groups: ['callees'] })
  for await (const [load] of asked) {
    const start = performance.now()
    const figure: unknown = await LOADS[load as CallLoad](portal)
    process.send!(load === 'callBesideBulk' ? (figure as number) : performance.now() - start)
  }
}

if (import.meta.main) await run(() => openNursery(takeTurns))
