import { execFileSync } from 'node:child_process'
import { describe, expect, test } from 'vitest'
import { ActorDied, openNursery, type Portal, sleep, waitForActor } from '../../../index.ts'
import { isRunning } from '../../../node/system/platform.ts'
import { lostEndMs } from '../../../nursery/placement/placement-times.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { deadline } from '../../support/headroom.ts'
import { isAlive, watchProcesses } from '../../support/process-watcher.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { within } from '../../support/within.ts'
import { whereAmI } from '../fixtures/placed.ts'
import {
  eventuallyGone,
  lostAfterMs,
  modules,
  startHostProgram,
  startHosts,
  startOwner,
  swift,
  useOwner,
} from './support/hosts.ts'

useRuntimeDir()
expectNothingLeft()
useOwner()

describe('a host', () => {
  test('starts an actor right after it is discovered', async () => {
    const alpha = await startHostProgram('alpha')
    const on = await waitForActor('alpha')
    await openNursery(async (nursery) => {
      const portal = await nursery.runInActor({ name: 'walter', on }, whereAmI)
      expect(await portal.result()).toMatchObject({ parent: alpha.pid })
    })
  })

  test.each(['SIGTERM', 'SIGKILL'] as const)(
    'that ends by %s during starts fails none: they move to the next host',
    async (signal) => {
      const { alpha, beta } = await startHosts('alpha', 'beta')
      const processes = watchProcesses()
      await openNursery(async (nursery) => {
        const starts = ['one', 'two', 'three', 'four'].map(
          async (name) => await nursery.startActor(name, { modules, on: { where: {} } }),
        )
        await eventually('some start there', () => processes.list().some(({ ppid }) => ppid === alpha.pid))
        alpha.kill(signal)
        // one that was up already is restarted
        for (const portal of await within('all are up', Promise.all(starts), 20_000))
          await eventually('it is on the other one', async () => {
            const { parent } = await portal.run(whereAmI).catch(() => ({ parent: 0 }))
            return parent === beta.pid
          })
        nursery.cancel()
      }, swift)
    },
  )

  test.each([
    ['one-for-all', ['home', 'first', 'second']],
    ['rest-for-one', ['first', 'second']],
  ] as const)('that is killed makes %s restart %j, on the remaining host or locally', async (strategy, restarted) => {
    const { alpha, beta } = await startHosts('alpha', 'beta')
    await openNursery(
      async (nursery) => {
        const placedOn = { modules, on: ['alpha', 'beta'] }
        const portals = [
          await nursery.startActor('home', { modules }),
          await nursery.startActor('first', placedOn),
          await nursery.startActor('second', placedOn),
        ]
        const before = await Promise.all(portals.map(async (portal) => await portal.run(whereAmI)))
        const [lost, left] = before[1]!.parent === alpha.pid ? [alpha, beta] : [beta, alpha]
        lost.kill('SIGKILL')
        const counts = (): Record<string, number> =>
          Object.fromEntries(nursery.report.children.map(({ name, restartCount }) => [name, restartCount]))
        await eventually('they are restarted', () => restarted.every((name) => counts()[name] === 1), 10_000)
        const after = await Promise.all(portals.map(async (portal) => await portal.run(whereAmI)))
        expect(after.map(({ parent }) => parent)).toEqual([process.pid, left.pid, left.pid])
        expect(after.map(({ name }) => name)).toEqual(['home', 'first', 'second'])
        expect(counts()).toEqual({ home: restarted.includes('home' as never) ? 1 : 0, first: 1, second: 1 })
        for (const [i, { pid }] of before.entries()) expect(isAlive(pid)).toBe(after[i]!.pid === pid)
        nursery.cancel()
      },
      { ...swift, strategy },
    )
  })

  test('that loses its connection beyond the lease kills the process, and the owner gets ActorDied', async () => {
    const { alpha } = await startHosts('alpha')
    let pid = 0
    const begun = performance.now()
    const error = (await failureOf(
      openNursery(async (nursery) => {
        const portal = await nursery.startActor('walter', { modules, on: 'alpha' })
        ;({ pid } = await portal.run(whereAmI))
        currentRuntime().network.drop(alpha.id, new Error('the test pulls the plug'), 60_000)
        await sleep(600_000)
      }),
    )) as ActorDied
    expect(error).toBeInstanceOf(ActorDied)
    expect(error.message).toContain(`nothing was received from its hosting root alpha for ${lostAfterMs} ms`)
    expect(isAlive(pid)).toBe(false)
    expect(performance.now() - begun).toBeLessThan(deadline(lostAfterMs + lostEndMs(1_000) + 2_000))
  })

  test('that is frozen is given up by the owner, and its actor has stopped itself by then', async () => {
    const { alpha } = await startHosts('alpha')
    let pid = 0
    const error = await failureOf(
      openNursery(async (nursery) => {
        const portal = await nursery.startActor('walter', { modules, on: 'alpha' })
        ;({ pid } = await portal.run(whereAmI))
        process.kill(alpha.pid, 'SIGSTOP')
        await sleep(600_000)
      }),
    )
    // It stays a zombie until its host resumes.
    const isLeft = isRunning(pid, null)
    process.kill(alpha.pid, 'SIGCONT')
    expect((error as Error).message).toContain('nothing was received')
    expect(isLeft).toBe(false)
    await eventuallyGone(pid, 4_000)
  })

  test('that has no file descriptors left is skipped, and keeps its actors', async () => {
    const { alpha, beta } = await startHosts('alpha', 'beta')
    await openNursery(async (nursery) => {
      const first = await nursery.startActor('first', { modules, on: 'alpha' })
      for (const name of ['second', 'third']) await nursery.startActor(name, { modules, on: 'beta' })
      execFileSync('prlimit', ['--pid', String(alpha.pid), '--nofile=20'])
      await expect(nursery.startActor('fourth', { modules, on: 'alpha' })).rejects.toThrow(/alpha.*EMFILE.*ulimit -n/)
      const fourth = await nursery.startActor('fourth', { modules, on: ['alpha', 'beta'] })
      expect((await fourth.run(whereAmI)).parent).toBe(beta.pid)
      expect((await first.run(whereAmI)).parent).toBe(alpha.pid)
      nursery.cancel()
    })
  })

  test('keeps an actor that was itself stopped for longer than the lease', async () => {
    await startHosts('alpha')
    await openNursery(async (nursery) => {
      const portal = await nursery.startActor('walter', { modules, on: 'alpha' })
      const { pid } = await portal.run(whereAmI)
      process.kill(pid, 'SIGSTOP')
      await sleep(lostAfterMs + lostEndMs(1_000) + 1_000)
      process.kill(pid, 'SIGCONT')
      await sleep(200)
      expect((await portal.run(whereAmI)).pid).toBe(pid)
      nursery.cancel()
    })
  })

  test('that is frozen fails the calls to an actor that only its owner knows', async () => {
    const { alpha } = await startHosts('alpha')
    const started = Promise.withResolvers<Portal<never>>()
    // not of the nursery, which ends its own
    const called = started.promise.then(async (portal) => await portal.run(whereAmI))
    const failed = failureOf(called)
    let pid = 0
    await failureOf(
      openNursery(async (nursery) => {
        const portal = await nursery.startActor('walter', { modules, on: 'alpha' })
        ;({ pid } = await portal.run(whereAmI))
        for (const frozen of [alpha.pid, pid]) process.kill(frozen, 'SIGSTOP')
        started.resolve(portal)
        await sleep(600_000)
      }),
    )
    expect(await within('the call has ended', failed, 3_000)).toBeInstanceOf(ActorDied)
    for (const frozen of [pid, alpha.pid]) process.kill(frozen, 'SIGCONT')
    await eventuallyGone(pid, 4_000)
  })
})

test('an owner that is frozen beyond the lease has lost its actor when it resumes', async () => {
  const { alpha } = await startHosts('alpha')
  const { owner, pid } = await startOwner()
  process.kill(owner.pid, 'SIGSTOP')
  await eventuallyGone(pid, lostAfterMs + 3_000)
  await alpha.waitForLine(/did not answer for 3800 ms|counts as dead/)
  process.kill(owner.pid, 'SIGCONT')
  await owner.waitForLine(/ActorDied/)
  await owner.waitForExit()
})
