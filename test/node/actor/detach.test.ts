// Shared work belongs to the actor.
import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, test } from 'vitest'
import {
  broadcast,
  type Cancelled,
  cancelScope,
  claim,
  currentActor,
  currentSignal,
  detach,
  failAfter,
  moveOnAfter,
  openNursery,
  runProcess,
  service,
  shield,
  sleep,
  topic,
  waitForActor,
} from '../../../index.ts'
import { book, deadlines, finished, gate, rows, seats, work } from '../../nursery/fixtures/desk.ts'
import { begun, useDeskMesh } from '../../nursery/support/desk-mesh.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { connect, isConnected, query, shared } from './fixtures/shared-connection.ts'

expectNothingLeft()
const here = useDeskMesh()

test('a detached call has no deadline, outlives its cancelled block, and holds up no nursery', () =>
  here.mesh.act(async () => {
    let call!: Promise<string>
    await openNursery(() =>
      moveOnAfter(1, async () => {
        call = detach(() => here.portal.run(work, 'w'))
        await sleep(Infinity)
      }),
    )
    await begun('w')
    expect(deadlines.get('w')!()).toBe(Infinity)
    gate('w').resolve()
    expect([await call, ...finished, ...here.lines]).toEqual(['w', 'w'])
  }))

test("detached work is its own actor's, has the storages of that actor's start, and ends with it", async () => {
  const tenant = new AsyncLocalStorage<string>()
  const porter = await tenant.run('start', () => here.mesh.startActor('porter'))
  const begin = () => ({
    seen: [currentActor().name, tenant.getStore()],
    signal: currentSignal(),
    sleeping: failureOf(sleep(Infinity)),
  })
  const { value } = await porter.act(() =>
    cancelScope((scope) => {
      scope.cancel()
      return tenant.run('ada', () => detach(begin))
    }),
  )
  expect([...value!.seen, value!.signal.aborted]).toEqual(['porter', 'start', false])
  await porter.leave()
  expect(value!.signal.aborted).toBe(true)
  expect(await value!.sleeping).toMatchObject({ code: 'CANCELLED' })
})

test('detach throws what its function throws, and refuses a promise', () => {
  expect(() => detach(() => JSON.parse('{'))).toThrow(SyntaxError)
  expect(() => detach(Promise.resolve() as never)).toThrow('detach takes a function')
})

const ADVICE = /\. This work runs in a block( of \S+)? that has ended: .* detach\(\)$/

/** Calls a function in the scope of a block that has timed out, as a timer of that block would. */
async function afterTimeout<T>(callback: () => T): Promise<Awaited<T>> {
  let inBlock!: ReturnType<typeof AsyncLocalStorage.snapshot>
  await moveOnAfter(1, async () => {
    inBlock = AsyncLocalStorage.snapshot()
    await sleep(Infinity)
  })
  return await inBlock(callback)
}

test.each<[string, () => unknown]>([
  ['sleeps', () => sleep(1)],
  ['sleeps within a time limit', () => failAfter(1_000, () => sleep(1))],
  ['calls a portal', () => here.portal.run(work, 'w')],
  ['calls a portal with a timeout', () => here.portal.with({ timeoutMs: 1_000 }).run(work, 'w')],
  ['calls a service', () => service('desks').run(work, 'w')],
  ['broadcasts', () => broadcast({ group: 'desks' }, work, 'w')],
  ['reads a stream', () => here.portal.run(rows, 'r').next()],
  ['calls an entity', () => seats.get('7A').run(book, 'w')],
  ['reads an entity', () => seats.get('7A').read()],
  ['publishes', () => topic('news').publish(1)],
  ['waits for an actor', () => waitForActor('nobody')],
  ['claims a name', () => claim('desk')],
  ['runs a program', () => runProcess(process.execPath, ['--version'])],
  ['opens a nursery', () => openNursery(() => {})],
  ['takes the signal', () => currentSignal().throwIfAborted()],
])('a callback of an ended block that %s fails with an error that says so, and names detach', (_, callback) =>
  here.mesh.act(async () => {
    const error = (await failureOf(afterTimeout(callback))) as Cancelled
    expect(error).toMatchObject({ code: 'CANCELLED', why: 'its 1 ms were over' })
    expect(error.message).toMatch(ADVICE)
    expect(error.stack).toContain(error.message)
    expect(here.lines).toEqual([])
  }),
)

test('the advice is given once, also to a callback of an inner block that has succeeded', () =>
  here.mesh.act(async () => {
    let inBlock!: ReturnType<typeof AsyncLocalStorage.snapshot>
    await moveOnAfter(20, async () => {
      inBlock = await failAfter(60_000, () => AsyncLocalStorage.snapshot())
      await sleep(Infinity)
    })
    await failureOf(inBlock(() => sleep(1)))
    const { message } = (await failureOf(inBlock(() => sleep(1)))) as Cancelled
    expect(message.match(/detach/g)).toHaveLength(1)
  }))

test('a request that fails on the connection of a cancelled call learns of that call', () =>
  here.mesh.act(async () => {
    const { portal } = await here.mesh.startActor('cache', { modules: [shared] })
    const cancel = new AbortController()
    const first = failureOf(portal.with({ signal: cancel.signal }).run(connect))
    await eventually('it has connected', isConnected)
    cancel.abort()
    await first
    const { message } = (await failureOf(portal.run(query))) as Error
    expect(message).toMatch(ADVICE)
    expect(message).toContain('shared-connection#connect')
  }))

test('a cancelled block that is still open gets no advice, also after its shield has run out', () =>
  here.mesh.act(async () => {
    const { value } = await moveOnAfter(1, async () => {
      await failureOf(shield(5, () => sleep(Infinity)))
      return await failureOf(sleep(1))
    })
    expect((value as Cancelled).message).toMatch(/its 1 ms were over$/)
  }))

test('work that is left when its actor has stopped gets no advice, because detach would not help', async () => {
  const inBlock = await here.clerk.act(() => afterTimeout(() => AsyncLocalStorage.snapshot()))
  await here.clerk.leave()
  expect(((await failureOf(inBlock(() => sleep(1)))) as Cancelled).message).not.toContain('detach')
})
