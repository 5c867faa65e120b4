import { describe, expect, onTestFinished, test, vi } from 'vitest'
import {
  cancelScope,
  type Claim,
  claim,
  compareFencingTokens,
  DeadlineExceeded,
  failAfter,
  FencedOut,
  getArbiter,
  InvalidArgument,
  LimitExceeded,
  moveOnAfter,
  NameTaken,
  type Nursery,
  openNursery,
  type Portal,
  run,
  sleep,
} from '../../../index.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import {
  MAX_CLAIM_NAME_BYTES,
  MAX_CLAIMS,
  MAX_CLAIMS_PER_ACTOR,
  MAX_CLAIMS_WAITING,
} from '../../../discovery/arbiter/claim.ts'
import { profiles } from '../../../discovery/records/profile.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { cutOff, fakeClock, openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { claiming, isHeld, release, take } from '../fixtures/claiming.ts'

useRuntimeDir()
expectNothingLeft()

/** With a short lease, a stalled machine would start a second term. */
const LONG_LEASE = { profile: 'wan' } as const
const { claimLease, lease } = profiles.loopback

describe('a claim', () => {
  test('is granted at once in a mesh of one, and released when its block ends', async () => {
    await run(async () => {
      const tokens = []
      for (let times = 0; times < 2; times++) {
        await using crown = await claim('crown')
        crown.check()
        expect(crown).toMatchObject({ name: 'crown', held: true, signal: { aborted: false } })
        tokens.push(crown.token)
      }
      const [first, second] = tokens
      expect(compareFencingTokens(first!, second!)).toBeLessThan(0)
      expect(first).toMatchObject({ term: (await getArbiter()).term, serial: 1 })
    }, LONG_LEASE)
  })

  test('has a higher token in the next mesh, as has the arbiter', async () => {
    const tokenOfNewMesh = () => run(async () => (await claim('crown')).token)
    const [first, second] = [await tokenOfNewMesh(), await tokenOfNewMesh()]
    expect(second.order > first.order).toBe(true)
    expect(second.term).toBeGreaterThan(first.term)
    expect((await run(getArbiter)).term).toBeGreaterThan(second.term)
  })

  test('warns if its mesh began with a clock that was never set', async () => {
    const log: string[] = []
    onTestFinished(redirectLogs((line) => log.push(line)))
    vi.useFakeTimers({ toFake: ['Date'], now: 1_000, shouldAdvanceTime: true })
    onTestFinished(() => void vi.useRealTimers())
    await run(() => claim('crown'), { logLevel: 'warn' })
    expect(log.join()).toContain('clock')
  })

  test('is fenced out after its release', async () => {
    await run(async () => {
      const crown = await claim('crown')
      await crown.release()
      await crown.release()
      expect(crown.held).toBe(false)
      expect(crown.signal.reason).toBeInstanceOf(FencedOut)
      expect(() => crown.check()).toThrow("the name 'crown' was released")
    })
  })

  test('is granted to waiters in order', async () => {
    await run(async () => {
      const order: number[] = []
      await openNursery((nursery) => {
        for (let index = 0; index < 5; index++) {
          nursery.start(async () => {
            await using _crown = await claim('crown')
            order.push(index)
            await sleep(5)
          })
        }
      })
      expect(order).toEqual([0, 1, 2, 3, 4])
    })
  })

  test('with wait: false fails with an error that names the holder', async () => {
    await run(
      async () => {
        await using _crown = await claim('crown')
        const second = claim('crown', { wait: false })
        await expect(second).rejects.toBeInstanceOf(NameTaken)
        await expect(second).rejects.toMatchObject({ code: 'NAME_TAKEN', holder: { name: 'king' }, claimName: 'crown' })
        await expect(second).rejects.toThrow(/the name 'crown' is held by king/)
      },
      { name: 'king' },
    )
  })

  test('stops waiting when its scope is cancelled', async () => {
    await run(async () => {
      await using crown = await claim('crown')
      const waiting = failAfter(50, () => claim('crown'))
      await expect(waiting).rejects.toBeInstanceOf(DeadlineExceeded)
      await expect(waiting).rejects.toThrow("while waiting for the name 'crown'")
      await crown.release()
      // whoever left the line is not granted what it waited for
      await using _again = await claim('crown', { wait: false })
    })
  })

  test('cancels the work of run() when it is lost', async () => {
    await run(async () => {
      const crown = await claim('crown')
      const { value } = await moveOnAfter(deadline(2_000), async () => {
        const work = crown.run(() => sleep(60_000))
        await crown.release()
        return await work.catch((error: unknown) => error)
      })
      expect(value).toBeInstanceOf(FencedOut)
    })
  })

  test('passes on the result, error or cancellation of the work of run()', async () => {
    await run(async () => {
      await using crown = await claim('crown')
      expect(await crown.run(() => 7)).toBe(7)
      await expect(crown.run(() => Promise.reject(new RangeError('of its own')))).rejects.toBeInstanceOf(RangeError)
      const outer = await cancelScope(async (scope) => {
        scope.cancel('from above')
        await crown.run(() => sleep(60_000))
      })
      expect(outer.cancelled).toBe(true)
    })
  })

  test('is limited in name length and in number', async () => {
    await run(async () => {
      for (const bad of ['', 'x'.repeat(MAX_CLAIM_NAME_BYTES + 1), 7 as never])
        await expect(claim(bad)).rejects.toBeInstanceOf(InvalidArgument)
      await expect(claim('crown', { wait: 1 as never })).rejects.toThrow('wait must be true or false, got 1')
      const claims = await Promise.all(Array.from({ length: MAX_CLAIMS_PER_ACTOR }, (_, index) => claim(`n${index}`)))
      await expect(claim('one more')).rejects.toBeInstanceOf(LimitExceeded)
      await expect(claim('one more')).rejects.toThrow(`holds or waits for ${MAX_CLAIMS_PER_ACTOR} names`)
      for (const held of claims) await held.release()
      await using _fits = await claim('x'.repeat(MAX_CLAIM_NAME_BYTES))
    })
    expect({ MAX_CLAIMS, MAX_CLAIMS_WAITING }).toEqual({ MAX_CLAIMS: 10_000, MAX_CLAIMS_WAITING: 1_000 })
  })

  test('can be held by a child, and is released when that ends', async () => {
    await using mesh = await openTestMesh()
    await mesh.act(() =>
      openNursery(async (nursery) => {
        const child = await nursery.startActor('child', { modules: [claiming] })
        await child.run(take, 'crown')
        await expect(claim('crown', { wait: false })).rejects.toThrow(/held by child/)
        const waiting = claim('crown')
        await child.cancelActor()
        await using _crown = await failAfter(deadline(1_000), () => waiting)
      }),
    )
  })

  test('needs an actor', async () => {
    await expect(claim('crown')).rejects.toMatchObject({ code: 'NO_ACTOR' })
  })
})

/** Starts a root with one child. Both serve the fixture. */
async function startTree(mesh: TestMesh, name: string): Promise<{ root: TestActor; child: Portal }> {
  const root = await mesh.startActor(name, { modules: [claiming] })
  const child = Promise.withResolvers<Portal>()
  const keepChild = async (nursery: Nursery): Promise<void> => {
    child.resolve(await nursery.startActor(`${name}'s child`, { modules: [claiming] }))
    await sleep(600_000)
  }
  root.act(() => openNursery(keepChild)).catch(child.reject)
  return { root, child: await child.promise }
}

describe('among several roots', () => {
  test('holders keep their claims when the arbiter dies, and none is granted twice', async () => {
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh()
    const { child: prince } = await startTree(mesh, 'king')
    const [queen, heir] = [await mesh.startActor('queen'), await mesh.startActor('heir')]
    expect((await heir.act(getArbiter)).portal.name).toBe('test')
    const first = await prince.run(take, 'crown')
    const orb = await queen.act(() => claim('orb'))
    await mesh.act(() => currentRuntime().network.stop())
    let granted = false
    const waiting = heir
      .act(() => claim('crown'))
      .finally(() => {
        granted = true
      })
    for (let ms = 0; ms < claimLease + 2 * lease; ms += 100) {
      expect([granted, await prince.run(isHeld, 'crown'), orb.held]).toEqual([false, true, true])
      await clock.advance(100)
    }
    await prince.run(release, 'crown')
    await advanceUntil(clock, 'the heir holds it', waiting, 2_000)
    const { token } = await waiting
    expect(token.order > first).toBe(true)
    expect(token.term).toBeGreaterThan(Number.parseInt(first, 16))
  })

  test('a holder loses its claim without a majority of declared electors, and regains it with one', async () => {
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh({ mesh: 'claims', arbiter: { quorum: ['king', 'queen', 'jack'] } })
    const king = await mesh.startActor('king')
    const others = [await mesh.startActor('queen'), await mesh.startActor('jack')]
    const take = async (): Promise<Claim> => {
      const waiting = king.act(() => claim('crown'))
      await advanceUntil(clock, 'the king holds it', waiting, 20_000)
      return await waiting
    }
    const first = await take()
    {
      // The majority elects an arbiter that the others cannot reach.
      using _partition = cutOff(...others)
      await advanceUntil(clock, 'the claim is lost', () => !first.held, claimLease + 2 * lease)
      expect(() => first.check()).toThrow(FencedOut)
      const refused = mesh.act(() => moveOnAfter(200, () => claim('crown')))
      await clock.advance(200)
      expect(await refused).toMatchObject({ cancelled: true })
    }
    expect((await take()).token.order > first.token.order).toBe(true)
  })

  test('roots and children hold a claim one at a time, with rising tokens', async () => {
    await using mesh = await openTestMesh()
    const trees = [await startTree(mesh, 'a'), await startTree(mesh, 'b'), await startTree(mesh, 'c')]
    const actors = trees.flatMap(({ root, child }) => [root.portal, child])
    const tokens: string[] = []
    await Promise.all(
      actors.map(async (portal) => {
        for (let times = 0; times < 3; times++) {
          const token = await portal.run(take, 'crown')
          tokens.push(token)
          await portal.run(release, 'crown')
        }
      }),
    )
    expect(tokens).toHaveLength(18)
    expect(tokens).toEqual(tokens.toSorted())
    await eventually('nobody holds it any more', async () => {
      await using crown = await mesh.act(() => claim('crown', { wait: false }))
      return crown.held
    })
  })
})
