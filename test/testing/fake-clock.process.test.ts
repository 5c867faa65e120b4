import { describe, expect, onTestFinished, test, vi } from 'vitest'
import {
  claim,
  DeadlineExceeded,
  failAfter,
  FencedOut,
  findActors,
  getArbiter,
  moveOnAfter,
  openNursery,
  shield,
  sleep,
  TooManyRestarts,
} from '../../index.ts'
import { discovery } from '../../observe.ts'
import { profiles } from '../../discovery/records/profile.ts'
import { setLogLevel } from '../../node/actor/log.ts'
import { AVOID_MS, MemberLoad } from '../../patterns/service/balancer.ts'
import { fakeClock, MAX_FIRINGS } from '../../testing/fake-clock.ts'
import { cutOff, openTestMesh } from '../../testing/index.ts'
import { advanceUntil } from '../support/advance-until.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { failureOf } from '../support/failure-of.ts'
import { film, hi, rest } from './fixtures/film.ts'

expectNothingLeft()
const HOUR_MS = 3_600_000

describe('a fake clock', () => {
  test('stands still until advanced, then fires due timers in order', async () => {
    using clock = fakeClock()
    const woken: string[] = []
    const late = sleep(2_000).then(() => woken.push(`late at ${clock.now()}`))
    const soon = sleep(1_000).then(() => woken.push(`soon at ${clock.now()}`))
    await clock.advance(999)
    expect([woken, clock.pending, clock.now()]).toEqual([[], 2, 999])
    await clock.advance(5_000)
    expect(woken).toEqual(['soon at 1000', 'late at 2000'])
    expect([clock.pending, clock.now()]).toEqual([0, 5_999])
    await Promise.all([late, soon])
  })

  test('runs woken code until it waits again, so a sleeping loop repeats within one advance', async () => {
    using clock = fakeClock()
    let rounds = 0
    const loop = moveOnAfter(60_000, async () => {
      for (;;) {
        await sleep(1_000)
        rounds++
      }
    })
    await clock.advance(59_999)
    expect(rounds).toBe(59)
    await clock.advance(1)
    expect((await loop).cancelled).toBe(true)
  })

  test('drives failAfter and shield', async () => {
    using clock = fakeClock()
    const failing = failureOf(failAfter(HOUR_MS, async () => await sleep(2 * HOUR_MS)))
    const held = moveOnAfter(100, async () => await shield(500, async () => await sleep(400)))
    await clock.advance(500)
    expect(await held).toMatchObject({ cancelled: false })
    await clock.advance(HOUR_MS)
    expect(await failing).toBeInstanceOf(DeadlineExceeded)
  })

  test('drives call timeouts on both sides, and declares no actor dead', async () => {
    await using mesh = await openTestMesh()
    const donny = await mesh.startActor('donny', { modules: [film] })
    using clock = fakeClock()
    const rested = donny.portal.run(rest, HOUR_MS)
    const late = failureOf(donny.portal.with({ timeoutMs: 60_000 }).run(rest, 2 * HOUR_MS))
    const bounded = failureOf(failAfter(30_000, async () => await donny.portal.run(rest, HOUR_MS)))
    await clock.advance(HOUR_MS)
    expect(await rested).toBe('rested')
    expect(await late).toBeInstanceOf(DeadlineExceeded)
    expect(await bounded).toBeInstanceOf(DeadlineExceeded)
    expect(await donny.portal.run(hi)).toBe('Hi my name is donny')
  })

  test('drives a supervisor’s backoff and restart window', async () => {
    using clock = fakeClock()
    let runs = 0
    const work = async (): Promise<void> => {
      runs++
      await sleep(10_000)
      throw new RangeError('it fails')
    }
    setLogLevel('silent')
    onTestFinished(() => setLogLevel('warn'))
    await using mesh = await openTestMesh()
    const supervised = failureOf(
      mesh.act(
        async () =>
          await openNursery(async (nursery) => void nursery.start(work, { restart: 'permanent' }), {
            strategy: 'one-for-one',
            maxRestarts: 2,
            withinMs: 15_000,
          }),
      ),
    )
    // two restarts within fifteen seconds at most
    for (let second = 0; second < 60; second++) await clock.advance(1_000)
    expect(runs).toBeGreaterThan(4)
    await mesh[Symbol.asyncDispose]()
    expect(await supervised).not.toBeInstanceOf(TooManyRestarts)
  })

  test('hands pending timers to the real clock when disposed of', async () => {
    const clock = fakeClock()
    const left = sleep(1_010)
    await clock.advance(1_000)
    clock[Symbol.dispose]()
    await left
    using another = fakeClock()
    expect(another.now()).toBe(0)
  })

  test('rejects a second clock, and invalid times', async () => {
    using clock = fakeClock()
    expect(() => fakeClock()).toThrow('there is a fake clock already')
    await expect(clock.advance(-1)).rejects.toThrow('advance() takes 0 to')
    await expect(clock.advance(Number.NaN)).rejects.toThrow('got NaN')
  })

  test('leaves other timers to the test runner’s fake clock', async () => {
    vi.useFakeTimers()
    try {
      using clock = fakeClock()
      const sleeping = sleep(1_000)
      let other = false
      setTimeout(() => {
        other = true
      }, 1_000)
      await clock.advance(1_000)
      await sleeping
      expect(other).toBe(false)
      await vi.advanceTimersByTimeAsync(1_000)
      expect(other).toBe(true)
    } finally {
      vi.useRealTimers()
    }
  })

  test('is not needed for sleeps to follow the test runner’s fake clock', async () => {
    vi.useFakeTimers()
    try {
      const sleeping = moveOnAfter(500, async () => await sleep(1_000))
      await vi.advanceTimersByTimeAsync(500)
      expect((await sleeping).cancelled).toBe(true)
    } finally {
      vi.useRealTimers()
    }
  })

  test('stops an endless loop of zero-length sleeps', async () => {
    using clock = fakeClock()
    let on = true
    const busy = (async () => {
      while (on) await sleep(0)
    })()
    await expect(clock.advance(1)).rejects.toThrow(`more than ${MAX_FIRINGS} timers`)
    on = false
    clock[Symbol.dispose]()
    await busy
  })
})

describe('a fake clock with mesh: true', () => {
  const { claimLease, claimRenew } = profiles.loopback

  test('lets healthy actors renew their leases, and suspects none of them', async () => {
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    const [king, queen] = [await mesh.startActor('king'), await mesh.startActor('queen')]
    const crown = await king.act(() => claim('crown'))
    const { term } = await queen.act(getArbiter)
    const seen: string[] = []
    const watching = mesh.act(() =>
      moveOnAfter(60_000, async () => {
        for await (const { type } of discovery.events()) seen.push(type)
      }),
    )
    await clock.advance(60_000)
    await watching
    expect(seen.filter((type) => /suspected|accused|down/.test(type))).toEqual([])
    expect([crown.held, (await queen.act(getArbiter)).term]).toEqual([true, term])
  })

  test('expires the lease of a holder that is cut off, but not early', async () => {
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    const [king, heir] = [await mesh.startActor('king'), await mesh.startActor('heir')]
    const crown = await king.act(() => claim('crown'))
    const waiting = heir.act(() => claim('crown'))
    const partition = cutOff(king)
    expect(await advanceUntil(clock, 'the heir holds it', waiting, 2 * claimLease)).toBeGreaterThan(claimRenew)
    expect((await waiting).held).toBe(true)
    const isKnown = async (): Promise<boolean> => await mesh.act(() => findActors('king').length > 0)
    await advanceUntil(clock, 'the king counts as dead', async () => !(await isKnown()))
    partition[Symbol.dispose]()
    await advanceUntil(clock, 'the king is back', isKnown)
    await advanceUntil(clock, 'the king is fenced out', () => crown.signal.reason instanceof FencedOut)
  })

  test('ends the time for which a service avoids a member', async () => {
    using clock = fakeClock({ mesh: true })
    const member = new MemberLoad('peer')
    member.avoid(false)
    expect(member.isAvoided).toBe(true)
    await clock.advance(AVOID_MS)
    expect(member.isAvoided).toBe(false)
  })

  test('lets mesh time flow between advances', async () => {
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    await clock.advance(10_000)
    await (await mesh.startActor('donny')).die()
    await eventually('donny is gone', async () => await mesh.act(() => findActors('donny').length === 0))
    expect([clock.now(), clock.pending]).toEqual([10_000, 0])
  })

  test('is opt-in: a plain fake clock expires no lease', async () => {
    using clock = fakeClock()
    await using mesh = await openTestMesh()
    const king = await mesh.startActor('king')
    await king.act(() => claim('crown'))
    using _partition = cutOff(king)
    await clock.advance(HOUR_MS)
    await expect(mesh.act(() => claim('crown', { wait: false }))).rejects.toThrow('held by king')
  })

  test('rejects an invalid option', () => {
    expect(() => fakeClock({ mesh: 1 as never })).toThrow('mesh must be true or false')
  })
})

describe('cutOff', () => {
  test('holds calls back until the partition heals, but not those within one side', async () => {
    using clock = fakeClock()
    await using mesh = await openTestMesh()
    const donny = await mesh.startActor('donny', { modules: [film] })
    await donny.portal.run(hi)
    const partition = cutOff(donny)
    let answer: string | undefined
    const call = donny.portal.run(hi).then((text) => {
      answer = text
      return text
    })
    const childs = await donny.act(() =>
      openNursery(async (nursery) => await (await nursery.runInActor({ name: 'child' }, hi)).result()),
    )
    await clock.advance(0)
    expect([answer, childs]).toEqual([undefined, 'Hi my name is child'])
    partition[Symbol.dispose]()
    expect(await call).toBe('Hi my name is donny')
  })

  test('rejects a second partition, and anything but test actors', async () => {
    await using mesh = await openTestMesh()
    const donny = await mesh.startActor('donny')
    expect(() => cutOff()).toThrow('actors of a test mesh')
    expect(() => cutOff(donny, donny.portal as never)).toThrow('actors of a test mesh')
    using _partition = cutOff(donny)
    expect(() => cutOff(donny)).toThrow('there is a partition already')
  })
})
