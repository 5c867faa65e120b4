import { getEventListeners } from 'node:events'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { openPool, type Pool, service, waitForActor } from '../../index.ts'
import { fakeClock, openTestMesh, type TestMesh } from '../../testing/index.ts'
import { eventually } from '../support/eventually.ts'
import { watchLeftovers } from '../support/expect-nothing-left.ts'
import { failureOf } from '../support/failure-of.ts'
import { echo, hang, hangingContext, hangingStream, linger, state, waits } from './fixtures/waits.ts'

let mesh: TestMesh
let expectNothingLeft: () => Promise<void>
beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh()
  await mesh.startActor('waiter', { modules: [waits], groups: ['waiters'] })
})
afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})
beforeEach(() => {
  state.started = 0
})

type Signalled = { readonly signal: AbortSignal }
type Call = (outer: Signalled, inner: Signalled, pool: Pool) => Promise<unknown>

const portal = async (outer: Signalled, inner: Signalled) => (await waitForActor('waiter')).with(outer).with(inner)
const listeners = ({ signal }: Signalled): number => getEventListeners(signal, 'abort').length

/** Calls that hang until they are cancelled. */
const CALLS: Record<string, Call> = {
  'a call': async (outer, inner) => await (await portal(outer, inner)).run(hang),
  'a retried call': async (outer, inner) => await (await portal(outer, inner)).with({ retry: 'idempotent' }).run(hang),
  'a narrowed call': async (outer, inner) => await (await portal(outer, inner)).only(hang).run(hang),
  'a stream': async (outer, inner) => await (await portal(outer, inner)).run(hangingStream).next(),
  'a context': async (outer, inner) => await (await portal(outer, inner)).openContext(hangingContext),
  "a service's call": async (outer, inner) => await service('waiters', outer).with(inner).run(hang),
  "a service's stream": async (outer, inner) => await service('waiters', outer).with(inner).run(hangingStream).next(),
  "a pool's task": async (outer, inner, pool) => await pool.with(outer).with(inner).run(hang),
  "a pool's stream": async (outer, inner, pool) => await pool.with(outer).with(inner).run(hangingStream).next(),
  "a pool's map": async (outer, inner, pool) => await pool.with(outer).map(hang, [1], inner).next(),
}

function limit(controller: AbortController): Signalled {
  return { signal: controller.signal }
}

describe.each(Object.entries(CALLS))('%s', (_, call) => {
  test('follows both of two signals, shares one listener on each, and leaves none', async () => {
    const COUNT = 12
    const run = async (pool: Pool): Promise<void> => {
      const outer = new AbortController()
      const inners = Array.from({ length: COUNT }, () => new AbortController())
      const calls = inners.map(async (inner) => await failureOf(call(limit(outer), limit(inner), pool)))
      await eventually('all calls run', () => state.started === COUNT)
      expect(listeners(outer)).toBe(1)

      inners[0]!.abort('inner')
      expect(await calls[0]).toBe('inner')
      outer.abort('outer')
      expect(await Promise.all(calls.slice(1))).toEqual(Array(COUNT - 1).fill('outer'))
      expect(await failureOf(call(limit(outer), limit(new AbortController()), pool))).toBe('outer')
      await eventually('no listener is left', () => [outer, ...inners].every((one) => listeners(one) === 0))
      expect(state.started).toBe(COUNT)
    }
    await mesh.act(async () => await openPool({ modules: [waits], size: 1, concurrency: COUNT }, run))
  })
})

test('calls that succeed leave no listener, and the signal still cancels later ones', async () => {
  await mesh.act(async () => {
    const outer = new AbortController()
    const waiters = service('waiters', limit(outer))
    for (let i = 0; i < 20; i++) await waiters.with(limit(new AbortController())).run(echo, i)
    expect(listeners(outer)).toBe(0)
    const late = failureOf(waiters.with({}).run(hang))
    outer.abort('enough')
    expect(await late).toBe('enough')
  })
})

test('an explicit undefined removes the earlier signals, as in the releases', async () => {
  await mesh.act(async () => {
    const [aborted, removed] = [{ signal: AbortSignal.abort() }, { signal: undefined as never }]
    expect(await service('waiters', aborted).with(removed).run(echo, 1)).toBe(1)
    expect(await (await waitForActor('waiter')).with(aborted).with(removed).run(echo, 2)).toBe(2)
  })
})

test.each([{}, { retry: 'idempotent' }] as const)(
  "a timeout that passes while an aborted call ends does not replace the signal's reason (%o)",
  async (options) => {
    await mesh.act(async () => {
      using clock = fakeClock()
      const stop = new AbortController()
      const waiter = (await waitForActor('waiter')).with({ ...options, ...limit(stop), timeoutMs: 100 })
      await waiter.run(echo, 1)
      const call = failureOf(waiter.run(linger, 150))
      await eventually('the call runs', () => state.started === 1)
      stop.abort('enough')
      await clock.advance(0)
      await clock.advance(300)
      expect(await call).toBe('enough')
    })
  },
)
