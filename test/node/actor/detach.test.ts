// Shared work belongs to the actor.
import { AsyncLocalStorage } from 'node:async_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import {
  cancelScope,
  currentActor,
  currentSignal,
  detach,
  moveOnAfter,
  openNursery,
  service,
  shield,
  sleep,
} from '../../../index.ts'
import { book, deadlines, finished, gate, rows, seats, work } from '../../nursery/fixtures/desk.ts'
import { begun, logged, useDeskMesh } from '../../nursery/support/desk-mesh.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'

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

test.each<[string, () => unknown]>([
  ['sleeps', () => sleep(1)],
  ['calls a portal', () => here.portal.run(work, 'w')],
  ['calls a service', () => service('desks').run(work, 'w')],
  ['reads a stream', () => here.portal.run(rows, 'r').next()],
  ['calls an entity', () => seats.get('7A').run(book, 'w')],
  ['opens a nursery', () => openNursery(() => {})],
  ['takes the signal', () => currentSignal().throwIfAborted()],
])('a timer of a cancelled block that %s gets one warning, which names detach', async (_, tick) => {
  const failures: unknown[] = []
  let timer: NodeJS.Timeout | undefined
  await here.mesh.act(() =>
    moveOnAfter(1, async () => {
      timer = setInterval(() => void Promise.try(tick).catch((error: unknown) => failures.push(error)), 10)
      await sleep(Infinity)
    }),
  )
  await logged(here, /its 1 ms were over.*detach\(\)/)
  const before = failures.length
  await eventually('the timer has gone on', () => failures.length > before + 20)
  clearInterval(timer)
  expect(here.lines).toHaveLength(1)
})

test('losers that fail once get no warning, even with clean-ups that fail too', () =>
  here.mesh.act(async () => {
    const lose = async () => {
      await delay(20)
      await sleep(1)
        .catch(() => sleep(1))
        .catch(() => sleep(1))
    }
    let losers!: Promise<unknown[]>
    await moveOnAfter(1, async () => {
      losers = Promise.all(Array.from({ length: 100 }, () => failureOf(lose())))
      await sleep(Infinity)
    })
    expect(await losers).toHaveLength(100)
    expect(here.lines).toEqual([])
  }))

test('a cancelled block that is still open gets no warning, also after its shield has run out', () =>
  here.mesh.act(async () => {
    await moveOnAfter(1, async () => {
      await failureOf(shield(5, () => sleep(Infinity)))
      for (let n = 0; n < 5; n++) await Promise.all([delay(160), failureOf(sleep(1))])
    })
    expect(here.lines).toEqual([])
  }))
