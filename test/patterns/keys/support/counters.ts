// A kind for tests, with a witness outside the mesh.
import { EventEmitter, on } from 'node:events'
import { onTestFinished } from 'vitest'
import { currentActor, currentSignal, type KeyContext, sharded, type ShardedOptions, sleep } from '../../../../index.ts'
import { redirectLogs } from '../../../../node/actor/log.ts'
import { currentRuntime } from '../../../../nursery/runtime/actor-runtime.ts'
import { liveStatsOf } from '../../../../patterns/live/stats.ts'
import type { KeysStats } from '../../../../telemetry/live-stats.ts'
import type { TestActor } from '../../../../testing/index.ts'
import { eventually } from '../../../support/eventually.ts'

export interface Counter {
  readonly key: string
  readonly context: KeyContext
  readonly events: EventEmitter
  count: number
}

/** Not atomic, so two calls that overlap lose a count. */
export async function add(counter: Counter): Promise<number> {
  const { count } = counter
  await Promise.resolve()
  await new Promise(setImmediate)
  counter.count = count + 1
  counter.events.emit('add', counter.count)
  return counter.count
}

export function look({ count, context }: Counter) {
  return { count, owner: currentActor().name, lostAt: context.lostAt, token: context.token.order }
}

export async function* watch(counter: Counter): AsyncGenerator<number> {
  const later = on(counter.events, 'add', { signal: currentSignal() })
  yield counter.count
  for await (const [count] of later) yield count
}

export async function hang(): Promise<void> {
  await sleep(Infinity)
}

export const KEYS = Array.from({ length: 40 }, (_, number) => `key-${number}`)

let kinds = 0

type Options = Partial<ShardedOptions<Counter, number, object>> & {
  name?: string
  onOpen?: (counter: Counter) => unknown
}

/** `open` has the owner of each key that is open, and `twice` the keys that were opened at two. */
export function declareCounters(more: object = {}, { name = `counters-${++kinds}`, onOpen, ...options }: Options = {}) {
  const witness = { name, open: new Map<string, string>(), twice: [] as string[], opens: 0 }
  const counters = sharded(
    import.meta,
    name,
    { add, look, watch, hang, ...more },
    {
      async open(key, count: number = 0, context) {
        const counter = { key, count, context, events: new EventEmitter() }
        await onOpen?.(counter)
        if (witness.open.has(key)) witness.twice.push(key)
        witness.open.set(key, currentActor().name)
        witness.opens++
        return counter
      },
      close({ key, count }) {
        witness.open.delete(key)
        return count
      },
      ...options,
    },
  )
  return { counters, witness }
}

export async function statsOf(actor: Pick<TestActor, 'act'>): Promise<KeysStats> {
  return await actor.act(() => liveStatsOf(currentRuntime())!.find((row) => row.type === 'keys')!)
}

/** Waits until each of these owners has some shards, and they have all between them. */
export async function untilShared(...owners: Pick<TestActor, 'act'>[]): Promise<void> {
  let last = ''
  let since = 0
  await eventually('the owners share the shards', async () => {
    const counts = (await Promise.all(owners.map(statsOf))).map(({ shards }) => shards)
    since = String(counts) === last ? since + 1 : 0
    last = String(counts)
    return (
      since >= 3 &&
      counts.every((count) => count > 64 / owners.length) &&
      counts.reduce((sum, count) => sum + count) === 128
    )
  })
}

export function captureLogs(): string[] {
  const lines: string[] = []
  onTestFinished(redirectLogs((line) => lines.push(line)))
  return lines
}
