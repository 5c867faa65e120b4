import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test, vi } from 'vitest'
import {
  Cancelled,
  claim,
  currentActor,
  expose,
  FencedOut,
  InvalidArgument,
  moveOnAfter,
  onDrain,
  openNursery,
  run,
  singleton,
  type SingletonRun,
  sleep,
} from '../../../index.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { discovery } from '../../../observe.ts'
import { cutOff, eventually, fakeClock, openTestMesh, type TestActor } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

export async function nameRunner(): Promise<string> {
  return await singleton('job', () => currentActor().name)
}
const jobs = expose(import.meta, { nameRunner }, 'singleton-jobs')

/** Work that lasts until it is told to stop. */
function loggedWork(log: string[], runs: SingletonRun[] = []): (run: SingletonRun) => Promise<void> {
  return async (one) => {
    const { name } = currentActor()
    runs.push(one)
    log.push(`${name} begins`)
    await delay(600_000, undefined, { signal: one.signal }).finally(() => log.push(`${name} ends`))
  }
}

/** Returns a function that ends the drain, and waits until the actor has left. */
async function beginDrain(actor: TestActor): Promise<() => Promise<void>> {
  const [begun, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  await actor.act(() =>
    onDrain(async () => {
      begun.resolve()
      await ended.promise
    }),
  )
  const left = actor.leave()
  await begun.promise
  return async () => {
    ended.resolve()
    await left
  }
}

describe('singleton', () => {
  test('gets a higher token after each restart, also while the clock is a year behind', async () => {
    const tokenOfNewMesh = async (): Promise<number> =>
      await run(async () => await singleton('job', ({ token }) => token.term), { mesh: 'set-back' })
    const terms = [await tokenOfNewMesh(), await tokenOfNewMesh()]
    const now = Date.now.bind(Date)
    using _clock = vi.spyOn(Date, 'now').mockImplementation(() => now() - 365 * 86_400_000)
    terms.push(await tokenOfNewMesh(), await tokenOfNewMesh())
    expect([...new Set(terms)].toSorted((a, b) => a - b)).toEqual(terms)
  })

  test('returns the result or throws the error of its work, and frees the name', async () => {
    await run(async () => {
      const ended = await singleton('job', (one) => one)
      expect(() => ended.check()).toThrow(FencedOut)
      await expect(singleton('job', () => Promise.reject(new RangeError('own')))).rejects.toBeInstanceOf(RangeError)
      const ofAnother = new FencedOut('other', 'was lost')
      await expect(singleton('job', () => Promise.reject(ofAnother))).rejects.toBe(ofAnother)
      await expect(singleton('job', () => Promise.reject(undefined))).rejects.toBeUndefined()
      await (await claim('job', { wait: false })).release()
      await expect(singleton('', () => 1)).rejects.toBeInstanceOf(InvalidArgument)
      await expect(singleton('job', 7 as never)).rejects.toBeInstanceOf(InvalidArgument)
    })
  })

  test('aborts its signal on a cancel, and a second call runs after the first has cleaned up', async () => {
    await run(
      async () => {
        const log: unknown[] = []
        const first = moveOnAfter(50, () =>
          singleton('job', async ({ signal }) => {
            while (!signal.aborted) await delay(5)
            await delay(30)
            log.push(signal.reason)
          }),
        )
        await singleton('job', () => log.push('second'))
        expect(await first).toMatchObject({ cancelled: true })
        expect(log).toEqual([expect.any(Cancelled), 'second'])
      },
      { profile: 'lan' },
    )
  })

  test('runs in a child', async () => {
    await using mesh = await openTestMesh()
    await mesh.act(() =>
      openNursery(async (nursery) => {
        const child = await nursery.startActor('child', { modules: [jobs] })
        expect(await child.run(nameRunner)).toBe('child')
        nursery.cancel()
      }),
    )
  })

  test('stops in a cut-off actor before it begins in another, and returns when that one dies', async () => {
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh({ mesh: 'singletons', arbiter: { quorum: ['host'] } })
    await mesh.startActor('host')
    const [a, b] = [await mesh.startActor('a'), await mesh.startActor('b')]
    const log: string[] = []
    const runs: SingletonRun[] = []
    void failureOf(a.act(() => singleton('job', loggedWork(log, runs))))
    await advanceUntil(clock, 'a begins', () => log.length > 0)
    void failureOf(b.act(() => singleton('job', loggedWork(log, runs))))
    {
      using _partition = cutOff(a)
      await advanceUntil(clock, 'b begins', () => log.includes('b begins'))
    }
    expect(runs[0]!.signal.reason).toBeInstanceOf(FencedOut)
    await advanceUntil(clock, 'b is dead', b.die())
    await advanceUntil(clock, 'a begins again', () => runs.length > 2)
    expect(log).toEqual(['a begins', 'a ends', 'b begins', 'b ends', 'a begins'])
    const orders = runs.map(({ token }) => token.order)
    expect(orders).toEqual([...new Set(orders)].toSorted())
  })

  test('warns once while the mesh has no arbiter, and runs when it has one', async () => {
    const lines: string[] = []
    using _logs = { [Symbol.dispose]: redirectLogs((line) => lines.push(line)) }
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh({ mesh: 'headless', arbiter: { quorum: ['host'] } })
    const running = mesh.act(nameRunner)
    await clock.advance(35_000)
    expect(lines.filter((line) => line.includes("'job' waits"))).toEqual([expect.stringContaining('has no arbiter')])
    await mesh.startActor('host')
    await advanceUntil(clock, 'it has run', running)
    expect(await running).toBe('test')
  })

  test('runs through a drain, and moves when its actor stops', async () => {
    await using mesh = await openTestMesh({ profile: 'lan' })
    const [a, b] = [await mesh.startActor('a', { drainMs: 10_000 }), await mesh.startActor('b')]
    const log: string[] = []
    await a.act(() => onDrain(() => log.push('a drains')))
    void failureOf(a.act(() => singleton('job', loggedWork(log))))
    await eventually('a begins', () => log.length > 0)
    const next = b.act(() => singleton('job', () => sleep(1).then(() => log.push('b runs'))))
    await a.leave()
    await next
    expect(log).toEqual(['a begins', 'a drains', 'a ends', 'b runs'])
  })

  test('passes over a draining actor, whether it has called before its drain or during it', async () => {
    await using mesh = await openTestMesh({ profile: 'lan' })
    const draining = await mesh.startActor('draining', { drainMs: 60_000 })
    const log: string[] = []
    const call = (): Promise<unknown> => failureOf(draining.act(() => singleton('job', loggedWork(log))))
    const held = await mesh.act(() => claim('job'))
    const calls = [call()]
    const endDrain = await beginDrain(draining)
    calls.push(call())
    await eventually('it has left the line', () => draining.act(() => discovery.snapshot().claims.length === 0))
    await held.release()
    expect(await mesh.act(nameRunner)).toBe('test')
    await endDrain()
    expect(await Promise.all(calls)).toEqual([expect.any(Cancelled), expect.any(Cancelled)])
    expect(log).toEqual([])
  })

  test('with replicas, keeps the vote of a draining actor, which gives the name back', async () => {
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    const [a, b] = [await mesh.startActor('a', { drainMs: 60_000 }), await mesh.startActor('b', { drainMs: 60_000 })]
    const log: string[] = []
    const finish = Promise.withResolvers<void>()
    const work = (one: SingletonRun): Promise<void> => Promise.race([loggedWork(log)(one), finish.promise])
    const callForEver = async (): Promise<void> => {
      for (;;) await singleton('job', work, { replicas: 2 })
    }
    for (const actor of [a, b]) void failureOf(actor.act(callForEver))
    await advanceUntil(clock, 'one begins', () => log.length > 0)
    const [holder, other] = log[0] === 'a begins' ? [a, b] : [b, a]
    const endDrain = await beginDrain(other)
    await clock.advance(6_000)
    expect(log).toEqual([`${holder.name} begins`])
    finish.resolve()
    await advanceUntil(clock, 'it is back', () => other.act(() => discovery.snapshot().claims.length === 0))
    expect(log).not.toContain(`${other.name} begins`)
    await advanceUntil(clock, 'it has left', endDrain())
  })
})
