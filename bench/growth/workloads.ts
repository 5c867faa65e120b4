import { randomUUID } from 'node:crypto'
import {
  batch,
  broadcast,
  cancelScope,
  failAfter,
  fanOut,
  joinGroup,
  mapConcurrent,
  merge,
  openNursery,
  openPool,
  type Portal,
  service,
  share,
  sleep,
  waitForActor,
} from '../../index.ts'
import { callBack, count, echo, FOREVER_MS, functions, hang, mirror, stall } from './functions.ts'

/** The name and the group of the actor that serves the calls. */
export const SERVER = 'server'

/** Does work in proportion to `n`, of which `usual` is an everyday value. */
export type Workload = readonly [usual: number, run: (n: number) => Promise<unknown>]

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  'calls-plain': [4_000, async (n) => await withServer((server) => all(n, (i) => server.run(echo, i)))],
  'calls-signal': [4_000, async (n) => await repeatOn((await waitForActor(SERVER)).with(signalled()), n)],
  'calls-layered': [4_000, callWithOwnSignals],
  'calls-retry': [
    4_000,
    async (n) => await repeatOn((await waitForActor(SERVER)).with({ ...signalled(), retry: 'idempotent' }), n),
  ],
  'calls-aborted': [4_000, abortCalls],
  'calls-large': [20, (n) => withServer((server) => all(n, () => server.run(echo, LARGE)))],
  'calls-loans': [300, (n) => withServer((server) => all(n, () => server.run(callBack, server)))],
  'calls-broadcast': [1_000, (n) => all(n, () => broadcast(SERVER, echo, 0))],
  'service-signal': [4_000, (n) => repeatOn(service(SERVER, signalled()), n)],
  'service-keys': [4_000, (n) => all(n, (key) => service(SERVER, { key }).run(echo, key))],
  'service-groups': [2_000, (n) => cancelAll(n, (i) => service(randomUUID()).run(echo, i))],
  'service-waiters': [4_000, (n) => cancelAll(n, (i) => service('nobody').run(echo, i))],
  'service-changes': [200, waitThroughChanges],
  'pool-signal': [2_000, (n) => openPool(POOL, (pool) => repeatOn(pool.with(signalled()), n))],
  'pool-maps': [1_000, mapOnOneSignal],
  'streams-open': [100, openStreams],
  'streams-reads': [1_000, (n) => withServer((server) => readAtOnce(server.run(count, n), n))],
  'streams-contexts': [100, openContexts],
  'streams-sends': [1_000, sendAtOnce],
  'merge-sources': [5_000, (n) => exhaust(merge(...Array.from({ length: n }, () => count(4))))],
  'merge-reads': [500, (n) => readAtOnce(merge(count(n)), n)],
  'merge-left': [5_000, leaveMerge],
  'batch-items': [50_000, (n) => exhaust(batch(count(n), { size: n / 2 }))],
  'map-concurrency': [10_000, (n) => exhaust(mapConcurrent(count(n), () => sleep(1), { concurrency: n }))],
  'map-reads': [10_000, (n) => readAtOnce(mapConcurrent(count(n), echo, { concurrency: 8 }), n)],
  'share-subscribers': [1_000, (n) => readShared(n, 'raise')],
  'share-waiting': [1_000, (n) => readShared(n, 'wait')],
  'share-reads': [1_000, (n) => readAtOnce(fanOut(count(n)).subscribe(), n)],
  'nursery-tasks': [2_900, (n) => openNursery((nursery) => all(n, () => nursery.start(() => sleep(1)).result()))],
  'nursery-failures': [2_900, failTasks],
  'nursery-supervised': [2_900, (n) => superviseTasks(n, 0)],
  'nursery-restarts': [1_000, (n) => superviseTasks(n, 1)],
  'nursery-siblings': [2_000, (n) => all(n, () => openNursery((nursery) => void nursery.start(() => sleep(1))))],
  'nursery-cancelled': [2_000, (n) => cancelAll(n, () => openNursery((nursery) => void nursery.start(hang)))],
  'scopes-timeouts': [10_000, (n) => cancelAll(n, (i) => failAfter(FOREVER_MS + i, hang))],
  'lookup-waiters': [2_000, (n) => cancelAll(n, (i) => waitForActor(`nobody-${i}`))],
}

const LARGE = new Uint8Array(200_000)
const POOL = { modules: [functions], size: 1, concurrency: 64 }

function signalled(): { signal: AbortSignal } {
  return { signal: new AbortController().signal }
}

function all<T>(n: number, work: (i: number) => T): Promise<Awaited<T>[]> {
  return Promise.all(Array.from({ length: n }, (_, i) => work(i)))
}

async function withServer(body: (server: Portal) => Promise<unknown>): Promise<void> {
  await body(await waitForActor(SERVER))
}

async function repeatOn(target: { run(fn: typeof echo, i: number): unknown }, n: number): Promise<void> {
  await all(n, (i) => target.run(echo, i))
}

async function exhaust(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items);
}

async function readAtOnce(items: AsyncIterableIterator<unknown>, n: number): Promise<void> {
  await all(n, () => items.next())
  await exhaust(items)
}

async function cancelAll(n: number, work: (i: number) => Promise<unknown>): Promise<void> {
  await cancelScope(async (scope) => {
    const ended = all(n, (i) => work(i).catch(() => {}))
    await sleep(10)
    scope.cancel()
    await ended
  })
}

async function callWithOwnSignals(n: number): Promise<void> {
  const server = (await waitForActor(SERVER)).with(signalled())
  await all(n, (i) => server.with(signalled()).run(echo, i))
}

async function abortCalls(n: number): Promise<void> {
  const server = (await waitForActor(SERVER)).with({ signal: AbortSignal.timeout(1) })
  await all(n, () => server.run(hang).catch(() => {}))
}

/** Calls wait for a member while other groups change, once for every ten calls. */
async function waitThroughChanges(n: number): Promise<void> {
  await cancelScope(async (scope) => {
    const ended = all(n, () =>
      service('nobody', { waitMs: FOREVER_MS })
        .run(echo, 0)
        .catch(() => {}),
    )
    for (let i = 0; i < n / 10; i++) {
      using _membership = joinGroup('others')
      await sleep(1)
    }
    scope.cancel()
    await ended
  })
}

async function mapOnOneSignal(n: number): Promise<void> {
  const options = signalled()
  await openPool(POOL, (pool) => all(n, () => exhaust(pool.map(echo, [0], options))))
}

async function openStreams(n: number): Promise<void> {
  const server = (await waitForActor(SERVER)).with(signalled())
  const streams = Array.from({ length: n }, () => server.run(stall))
  await all(n, (i) => streams[i]!.next())
  await all(n, (i) => streams[i]!.return())
}

async function openContexts(n: number): Promise<void> {
  const server = await waitForActor(SERVER)
  const contexts = await all(n, () => server.openContext(mirror))
  await all(n, (i) => contexts[i]![Symbol.asyncDispose]())
}

async function sendAtOnce(n: number): Promise<void> {
  await using context = await (await waitForActor(SERVER)).openContext(mirror)
  const stream = context.stream()
  await Promise.all([all(n, (i) => stream.send(i)).then(() => stream.end()), exhaust(stream)])
}

async function leaveMerge(n: number): Promise<void> {
  let items = 0
  for await (const _ of merge(...Array.from({ length: n }, stall))) if (++items === n) break
}

/** Each subscriber reads 20 items, the first one faster than the others. */
async function readShared(n: number, onLag: 'raise' | 'wait'): Promise<void> {
  const shared = share(() => count(20), { buffer: onLag === 'wait' ? 1 : 32 })
  const subscriptions = Array.from({ length: n }, () => shared.subscribe({ onLag }))
  await all(n, async (i) => {
    for await (const _ of subscriptions[i]!) if (i > 0) await new Promise(setImmediate)
  })
}

async function failTasks(n: number): Promise<void> {
  const fail = async (): Promise<never> => await Promise.reject(new Error('it failed'))
  await openNursery((nursery) => all(n, () => nursery.start(fail))).catch(() => {})
}

async function superviseTasks(n: number, failures: number): Promise<void> {
  const options = { strategy: 'one-for-one', maxRestarts: 10_000, backoff: { firstMs: 0 } } as const
  await openNursery(
    (nursery) =>
      all(n, () => {
        let runs = 0
        const task = async (): Promise<void> => {
          await sleep(1)
          if (runs++ < failures) throw new Error('it failed')
        }
        return nursery.start(task, { restart: 'transient' })
      }),
    options,
  )
}
