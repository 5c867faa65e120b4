import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Stream } from '@libp2p/interface'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { ActorDied, type CallOptions, Cancelled, type Context, expose, type Portal } from '../../../index.ts'
import { LANE_PROTOCOL, STREAM_PROTOCOL } from '../../../rpc/wire/protocol.ts'
import { fakeClock } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { type InProcessActor, type InProcessMesh, meshInProcess } from '../../support/mesh-in-process.ts'
import { within } from '../../support/within.ts'

/** It must outlast the turns that a fake clock waits before a timer. TCP carries more in a turn than Linux's unix socket. */
const LARGE = new Uint8Array((process.platform === 'linux' ? 4 : 16) * 1024 * 1024)
const UNDER_WAY_BYTES = 200_000

/** What the callee's functions have seen. */
let runs: number
let thrownInCallee: unknown[]
beforeEach(() => {
  runs = 0
  thrownInCallee = []
})

async function watched<T>(work: Promise<T>): Promise<T> {
  runs += 1
  return await work.catch((error: unknown) => {
    thrownInCallee.push(error)
    throw error
  })
}

const take = async (bytes: Uint8Array): Promise<number> => await watched(Promise.resolve(bytes.length))
const give = async (): Promise<Uint8Array> => await watched(Promise.resolve(LARGE))
const read = async (items: AsyncIterable<Uint8Array>): Promise<void> => {
  await watched(Array.fromAsync(items))
}
const listen = async (context: Context<never, Uint8Array>): Promise<void> => await read(context.stream())
async function talk(context: Context<Uint8Array, never>): Promise<void> {
  await watched(context.stream().send(LARGE))
}
async function* source(): AsyncGenerator<Uint8Array> {
  yield LARGE
}
async function* items(): AsyncGenerator<Uint8Array> {
  yield await give()
}
const transfers = expose(import.meta, { take, give, read, listen, talk, items }, 'stream-cut')

const CALLS: Record<string, (portal: Portal) => Promise<unknown>> = {
  'a large argument': async (portal) => await portal.run(take, LARGE),
  'a large result': async (portal) => await portal.run(give),
  'a large stream item': async (portal) => await Array.fromAsync(portal.run(items)),
  'a streamed argument': async (portal) => await portal.run(read, source()),
  'a value to a context': async (portal) => {
    await using context = await portal.openContext(listen)
    await context.stream().send(LARGE)
  },
  'a value from a context': async (portal) => {
    await using context = await portal.openContext(talk)
    await Array.fromAsync(context.stream())
  },
}

/** A sender yields after each piece, so no transfer can end between two looks. */
async function untilUnderWay(...actors: InProcessActor[]): Promise<void> {
  const received = (): number => actors.reduce((sum, { rpc }) => sum + rpc.stats(true).bytes.received, 0)
  const start = received()
  for (const end = performance.now() + 10_000; received() - start < UNDER_WAY_BYTES; await nextTurn())
    if (performance.now() > end) throw new Error('the transfer did not begin')
}

/** A large value and a streamed argument have a libp2p stream of their own. Other data is on the lane. */
async function dataStream(from: InProcessActor, to: InProcessActor): Promise<Stream> {
  const { streams } = await from.network.connect(to.id, [])
  const carrying = (wanted: string): Stream | undefined => streams.find(({ protocol }) => protocol === wanted)
  return carrying(STREAM_PROTOCOL) ?? carrying(LANE_PROTOCOL)!
}

async function stop(actor: InProcessActor, reason: Cancelled): Promise<void> {
  actor.scope.cancel(reason)
  await actor.rpc.close(0)
  await actor.die()
}

type Event = (caller: InProcessActor, callee: InProcessActor) => Promise<unknown>
const LOSSES: Record<string, Event> = {
  'a cut connection': async (a, b) => (await a.network.connect(b.id, [])).abort(new Error('ECONNRESET')),
  'a stream that the caller resets': async (a, b) => (await dataStream(a, b)).abort(new Error('reset')),
  'a stream that the callee resets': async (a, b) => (await dataStream(b, a)).abort(new Error('reset')),
}

/** Returns the call's error. The callee's function must see nothing but a cancel, and no task or stream may be left. */
async function interrupted(
  mesh: InProcessMesh,
  value: string,
  event: Event,
  options: CallOptions = {},
): Promise<unknown> {
  const [a, b] = mesh.actors as [InProcessActor, InProcessActor]
  const failure = failureOf(CALLS[value]!(a.portalTo(b).with(options)))
  await untilUnderWay(a, b)
  const [error] = await Promise.all([failure, event(a, b)])
  await within('the end of the task', b.rpc.idle())
  await eventually('no stream is open', () => [a, b].every(({ rpc }) => rpc.stats(true).streams.open === 0))
  expect(thrownInCallee.filter((thrown) => !(thrown instanceof Cancelled))).toEqual([])
  return error
}

describe('a call to an actor that lives on', () => {
  let mesh: InProcessMesh
  beforeAll(async () => {
    mesh = await meshInProcess([transfers])
  })
  afterAll(async () => await mesh[Symbol.asyncDispose]())

  describe.each(Object.keys(CALLS))('with %s in transit', (value) => {
    test('ends with DeadlineExceeded at its timeout', async () => {
      using clock = fakeClock()
      const error = await interrupted(mesh, value, async () => await clock.advance(1_000), { timeoutMs: 1_000 })
      expect(error).toMatchObject({ code: 'DEADLINE_EXCEEDED' })
    })

    test.each(Object.entries(LOSSES))('ends with ActorDied and a true mayHaveRun after %s', async (_, lose) => {
      const error = await interrupted(mesh, value, lose)
      expect(error).toMatchObject({ code: 'ACTOR_DIED', lost: true, mayHaveRun: value !== 'a large argument' })
      expect(runs).toBe(value === 'a large argument' ? 0 : 1)
    })
  })

  describe.each([
    ['a large argument', 1],
    ['a large result', 2],
  ])("with %s in transit and retry: 'idempotent'", (value, expectedRuns) => {
    test.each(Object.entries(LOSSES))('is sent again after %s', async (_, lose) => {
      const [a, b] = mesh.actors as [InProcessActor, InProcessActor]
      const outcome = CALLS[value]!(a.portalTo(b).with({ retry: 'idempotent' }))
      await untilUnderWay(a, b)
      await lose(a, b)
      await within('the second attempt', outcome)
      expect(runs).toBe(expectedRuns)
    })
  })
})

describe('a call to an actor that ends', () => {
  expectNothingLeft()

  test.each(Object.keys(CALLS))('gets the reason of its stop, with %s in transit', async (value) => {
    await using mesh = await meshInProcess([transfers])
    const error = await interrupted(mesh, value, async (_, b) => await stop(b, new Cancelled('donny', 'closing time')))
    expect(error).toMatchObject({ code: 'REMOTE_ACTOR_ERROR', cause: { code: 'CANCELLED', why: 'closing time' } })
  })

  test.each(['a large argument', 'a large result'])(
    'gets that reason even if the stream of %s breaks first',
    async (value) => {
      await using mesh = await meshInProcess([transfers])
      const error = await interrupted(mesh, value, async (a, b) => {
        const stream = await dataStream(a, b)
        stream.abort(new Error('reset'))
        await stop(b, new Cancelled('donny', 'closing time'))
      })
      expect(error).toMatchObject({ code: 'REMOTE_ACTOR_ERROR', cause: { code: 'CANCELLED', why: 'closing time' } })
    },
  )

  test.each([
    ['a large argument', false],
    ['a large result', true],
  ])('gets the report of its death by SIGTERM, with %s in transit', async (value, mayHaveRun) => {
    await using mesh = await meshInProcess([transfers])
    const error = await interrupted(mesh, value, async (a, b) => {
      const reason = new Cancelled('the operating system', 'SIGTERM was received')
      b.rpc.silence(reason)
      const death = stop(b, reason).then(() => new ActorDied(b, 'it got SIGTERM'))
      a.rpc.explainDeath(b.id, death)
      await death
    })
    expect(error).toMatchObject({ message: expect.stringContaining('it got SIGTERM'), lost: false, mayHaveRun })
  })
})
