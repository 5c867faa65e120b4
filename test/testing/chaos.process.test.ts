import { expect, onTestFinished, test, vi } from 'vitest'
import { ActorDied, type Nursery, openNursery, openPool, waitForActor } from '../../index.ts'
import { ChaosFailed, type ChaosOptions, type Fault, fakeClock, openTestMesh, runChaos } from '../../testing/index.ts'
import { echo, RESTART, staff } from '../features/chaos/fixtures/staff.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'

expectNothingLeft()

const SHORT = { maxFaultMs: 20, pauseMs: 0 }
/** Far longer than three calls, and shorter than the failure detector's verdict. */
const forMs = 1_000
const modules = [staff]

async function failureOf(options: ChaosOptions): Promise<ChaosFailed> {
  const error: unknown = await runChaos(options).catch((thrown: unknown) => thrown)
  expect(error).toBeInstanceOf(ChaosFailed)
  return error as ChaosFailed
}

test('a seed fixes the schedule across restarts, and a supervised actor recovers from every kind', async () => {
  await using mesh = await openTestMesh()
  await mesh.startActor('shop')
  await mesh.act(() =>
    openNursery(async (nursery) => {
      const clerk = await nursery.startActor('clerk', { modules })
      const { id } = clerk
      const { schedule, results } = await runChaos({ ...SHORT, seed: 1 })
      expect(new Set(results.map(({ kind, outcome }) => `${kind} ${outcome}`))).toEqual(
        new Set(['kill recovered', 'freeze recovered', 'partition recovered', 'delay recovered']),
      )
      expect(results.find(({ kind }) => kind === 'kill')?.ended).toEqual([{ name: 'clerk', id }])
      expect(await clerk.run(echo, 'hi')).toBe('hi')
      expect((await runChaos({ ...SHORT, seed: 1, count: 3 })).schedule).toEqual(schedule.slice(0, 3))
      expect((await runChaos({ ...SHORT, seed: 2, count: 3 })).schedule).not.toEqual(schedule.slice(0, 3))
      nursery.cancel()
    }, RESTART),
  )
})

test('a broken invariant fails with the seed, the schedule and its error', async () => {
  await using mesh = await openTestMesh()
  const shop = await mesh.startActor('shop', { modules })
  const invariant = async (): Promise<string> => await shop.portal.run(echo, 'hi')
  const error = await mesh.act(() =>
    failureOf({ seed: 7, count: 2, pauseMs: 60_000, kinds: ['kill'], killRoots: true, invariant }),
  )
  expect(error.message).toMatch(
    /^chaos with seed 7 failed at fault 1: .*\n> 1\. at 0 ms: kill shop .*\n {2}2\. .*not reached/s,
  )
  expect(error.cause).toBeInstanceOf(ActorDied)
})

test.each<Fault>([
  { atMs: 0, kind: 'freeze', target: 'shop', forMs },
  { atMs: 0, kind: 'partition', target: 'shop', forMs },
  { atMs: 0, kind: 'delay', target: 'shop', forMs, delayMs: forMs / 3 },
])('a $kind holds up calls to its target only, and loses none', async (fault) => {
  await using mesh = await openTestMesh()
  const [shop, bank] = [await mesh.startActor('shop', { modules }), await mesh.startActor('bank', { modules })]
  // Faults keep real time.
  using _ = fakeClock()
  const answers: string[] = []
  const onFault = async (): Promise<void> => {
    const slow = ['first', 'second'].map(async (word) => answers.push(await shop.portal.run(echo, word)))
    for (let round = 0; round < 3; round++) answers.push(await bank.portal.run(echo, 'bank'))
    await Promise.all(slow)
  }
  await mesh.act(() => runChaos({ schedule: [fault], onFault }))
  expect(answers).toEqual(['bank', 'bank', 'bank', 'first', 'second'])
})

test('a killed root fails the run unless it is started again', async () => {
  await using mesh = await openTestMesh()
  await mesh.startActor('shop')
  const kills = { ...SHORT, count: 2, kinds: ['kill'], killRoots: true } as const
  await mesh.act(async () => {
    const { results } = await runChaos({ ...kills, onFault: async ({ target }) => await mesh.startActor(target) })
    expect(results.map(({ outcome }) => outcome)).toEqual(['recovered', 'recovered'])
    expect((await failureOf({ ...kills, recoverMs: 200 })).message).toMatch(/did not recover within 200 ms: .*shop/)
  })
})

test("a pool recovers from kills of its workers, by the user's own check", async () => {
  await using mesh = await openTestMesh()
  await mesh.act(() =>
    openPool({ modules, size: 1 }, async (pool) => {
      const recovered = async (): Promise<string> => await pool.run(echo, 'hi')
      const { results } = await runChaos({ ...SHORT, count: 3, kinds: ['kill'], recovered })
      expect(results.map(({ outcome }) => outcome)).toEqual(['recovered', 'recovered', 'recovered'])
    }),
  )
})

test("a recovery waits for an answer of a child that came during the user's check", async () => {
  await using mesh = await openTestMesh()
  await mesh.startActor('shop')
  const events: string[] = []
  let freezing: Promise<unknown> | undefined
  // It is listed and silent, like a child that is still booting.
  const startSilentChild = async (nursery: Nursery): Promise<void> => {
    const late = await nursery.startActor('late', { modules })
    await waitForActor('late')
    const frozen = Promise.withResolvers<void>()
    const onFault = async (): Promise<void> => {
      frozen.resolve()
      events.push(await late.run(echo, 'answered'))
    }
    freezing = mesh.act(() => runChaos({ schedule: [{ atMs: 0, kind: 'freeze', target: 'late', forMs }], onFault }))
    await frozen.promise
  }
  await mesh.act(() =>
    openNursery(async (nursery) => {
      const recovered = async (): Promise<void> => {
        if (freezing === undefined) await startSilentChild(nursery)
      }
      await runChaos({ schedule: [{ atMs: 0, kind: 'freeze', target: 'shop', forMs: 1 }], recovered })
      events.push('recovered')
      await freezing
      nursery.cancel()
    }),
  )
  expect(events).toEqual(['answered', 'recovered'])
})

test('the seed is printed when a kill fails the nursery around the run', async () => {
  const print = vi.spyOn(console, 'error').mockImplementation(() => {})
  onTestFinished(() => print.mockRestore())
  await using mesh = await openTestMesh()
  const running = mesh.act(() =>
    openNursery(async (nursery) => {
      await nursery.startActor('clerk')
      await runChaos({ seed: 5, kinds: ['kill'] })
    }),
  )
  await expect(running).rejects.toThrow('seed 5, fault 1')
  expect(print).toHaveBeenCalledWith(expect.stringMatching(/seed 5 .*10\. at \d+ ms: kill clerk/s))
})

test('a run with bad options, no target or a check that hangs fails and says why', async () => {
  await expect(runChaos()).rejects.toThrow('needs a mesh')
  await expect(runChaos({ seed: -1 })).rejects.toThrow('seed must be a whole number')
  await expect(runChaos({ schedule: [{ atMs: 0 } as Fault] })).rejects.toThrow('schedule[0].kind is missing')
  await using mesh = await openTestMesh()
  await mesh.startActor('shop')
  await mesh.act(async () => {
    await expect(runChaos({ where: { tags: ['none'] } })).rejects.toMatchObject({ code: 'NO_CHAOS_TARGET' })
    await expect(runChaos({ kinds: ['kill'] })).rejects.toThrow('killRoots')
    await expect(runChaos({ invariant: () => false })).rejects.toThrow('before the first fault')
    const schedule = [{ atMs: 0, kind: 'kill', target: 'test', forMs: 0 }] as const
    await expect(runChaos({ schedule, killRoots: true })).rejects.toThrow('no fault was injected')
    const { promise: never } = Promise.withResolvers<void>()
    await expect(runChaos({ ...SHORT, recoverMs: 50, recovered: () => never })).rejects.toThrow('did not recover')
    await expect(runChaos({ ...SHORT, recoverMs: 50, invariant: () => never })).rejects.toThrow(ChaosFailed)
  })
})
