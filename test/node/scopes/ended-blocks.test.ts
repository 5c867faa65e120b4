// What a block leaves behind belongs to the enclosing one.
import { describe, expect, test } from 'vitest'
import { cancelScope, currentSignal, failAfter, moveOnAfter, openNursery, shield, sleep } from '../../../index.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { now } from '../../../node/scopes/clock.ts'
import {
  deadlines,
  desk,
  finished,
  forward,
  gate,
  hold,
  leaveBehind,
  rows,
  running,
} from '../../nursery/fixtures/desk.ts'
import { begun, useDeskMesh } from '../../nursery/support/desk-mesh.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'

const MINUTE = 60_000
type Block = <T>(body: () => T | Promise<T>) => Promise<T>
const blocks: [string, Block][] = [
  ['failAfter', (body) => failAfter(MINUTE, body)],
  ['moveOnAfter', async (body) => (await moveOnAfter(MINUTE, body)).value!],
  ['shield', (body) => shield(MINUTE, body)],
]

expectNothingLeft()
const here = useDeskMesh()

describe.each(blocks)('after %s has ended', (_, block) => {
  test('its streams, contexts and sleeps have no deadline, and are cancelled with the enclosing block, but not its signal', async () => {
    await here.mesh.act(() =>
      cancelScope(async (enclosing) => {
        const left = await block(async () => ({
          stream: here.portal.run(rows, 'stream'),
          context: await here.portal.openContext(hold, 'context'),
          sleeping: sleep(Infinity),
          signal: currentSignal(),
        }))
        await begun('stream', 'context')
        expect([...deadlines.values()].map((read) => read())).toEqual([Infinity, Infinity])
        enclosing.cancel()
        expect(left.signal.aborted).toBe(false)
        expect(await failureOf(left.sleeping)).toMatchObject({ code: 'CANCELLED' })
      }),
    )
    await eventually('both have ended', () => running.size === 0)
  })

  test('a timer that it has begun runs under the enclosing block', async () => {
    await cancelScope(async (enclosing) => {
      const fired = Promise.withResolvers<void>()
      const { later } = await block(() => ({
        later: fired.promise.then(() => [currentScope().deadline, currentSignal()]),
      }))
      fired.resolve()
      expect(await later).toEqual([Infinity, enclosing.signal])
    })
  })
})

test('a call in flight gets the deadline of the enclosing block, also in the actor that it calls in turn', async () => {
  await here.mesh.startActor('porter', { modules: [desk] })
  const leftMs = (): number => deadlines.get('w')!() - now()
  await here.mesh.act(async () => {
    const { call } = await failAfter(60 * MINUTE, async () => {
      const inner = await failAfter(MINUTE, async () => {
        const forwarded = here.portal.run(forward, 'w', 'porter')
        await begun('w')
        expect(leftMs()).toBeLessThanOrEqual(MINUTE + 2)
        return { call: forwarded }
      })
      await eventually('the deadline has moved', () => leftMs() > 50 * MINUTE)
      expect(leftMs()).toBeLessThan(61 * MINUTE)
      return inner
    })
    await eventually('the deadline is gone', () => leftMs() === Infinity)
    gate('w').resolve()
    expect(await call).toBe('w')
  })
})

test("a stream's own timeout still reaches its producer", async () => {
  await here.mesh.act(async () => {
    await using stream = here.portal.with({ timeoutMs: MINUTE }).run(rows, 'r')
    await stream.next()
    expect(deadlines.get('r')!() - now()).toBeLessThanOrEqual(MINUTE + 1)
  })
})

test('what a served call leaves behind has no deadline, and its signal never aborts', async () => {
  const porter = await here.mesh.startActor('porter', { modules: [desk] })
  await porter.portal.with({ timeoutMs: MINUTE }).run(leaveBehind, 'w', 'clerk')
  gate('w timer').resolve()
  await begun('w')
  expect(deadlines.get('w')!()).toBe(Infinity)
  gate('w').resolve()
  await eventually('the call has ended', () => finished.has('w'))
  await porter.leave()
  expect(deadlines.get('w signal')!()).toBe(Infinity)
})

test('a shield that has kept a cancel away does not abort its signal at its end', async () => {
  const { value } = await cancelScope(async (scope) => {
    scope.cancel()
    return await shield(MINUTE, () => ({ signal: currentSignal(), sleeping: failureOf(sleep(Infinity)) }))
  })
  expect(await value!.sleeping).toMatchObject({ code: 'CANCELLED' })
  expect(value!.signal.aborted).toBe(false)
})

test("a handle's signal is its block's own, also if it is first taken after the end", async () => {
  await here.mesh.act(() =>
    cancelScope(async (enclosing) => {
      const { value: handle } = await cancelScope((scope) => scope)
      const nursery = await openNursery((opened) => opened)
      const signals = [handle!.signal, nursery.signal]
      enclosing.cancel()
      expect(signals.map(({ aborted }) => aborted)).toEqual([false, false])
    }),
  )
})

test('the handle of a block that has ended still aborts its signal', async () => {
  const { value } = await cancelScope((scope) => ({ scope, signal: currentSignal() }))
  value!.scope.cancel()
  expect(value!.signal.aborted).toBe(true)
})

test('code in a block that was cancelled stays cancelled', async () => {
  const fired = Promise.withResolvers<void>()
  let later!: Promise<void>
  await moveOnAfter(1, async () => {
    later = fired.promise.then(() => sleep(0))
    await sleep(Infinity)
  })
  fired.resolve()
  expect(await failureOf(later)).toMatchObject({ code: 'CANCELLED' })
})

test('a timer that sets itself again inside a block builds no chain of scopes', async () => {
  const depth = Promise.withResolvers<number>()
  const tick = (left: number): void => {
    if (left === 0) depth.resolve(currentScope().lineage().length)
    else void failAfter(MINUTE, () => void setImmediate(tick, left - 1))
  }
  tick(1_000)
  expect(await depth.promise).toBeLessThan(5)
})
