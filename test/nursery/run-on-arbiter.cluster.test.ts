import { describe, expect, test } from 'vitest'
import {
  failAfter,
  findActors,
  getArbiter,
  joinMesh,
  openNursery,
  run,
  runOnArbiter,
  waitForActor,
} from '../../index.ts'
import { profiles } from '../../discovery/records/profile.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { parentProcessId, processId, singleton, token } from './fixtures/singleton.ts'
import { beginning, withPrograms } from './support/singletons.ts'

useRuntimeDir()
expectNothingLeft()

const { lease } = profiles.loopback

describe('runOnArbiter', () => {
  test('serves a module in an actor that is restarted until the scope is cancelled', async () => {
    await run(
      () =>
        openNursery(async (nursery) => {
          nursery.start(() => runOnArbiter(singleton, { name: 'the one' }))
          const portal = await failAfter(deadline(5_000), () => waitForActor('the one'))
          expect(await portal.run(token)).toMatchObject({ term: (await getArbiter()).term, serial: 0 })
          process.kill(await portal.run(processId), 'SIGKILL')
          await eventually('another one is there', async () => (await waitForActor('the one')).id !== portal.id)
          nursery.cancel()
        }),
      // With a short lease, a stalled machine would start a second term.
      { logLevel: 'error', profile: 'wan' },
    )
  })

  test('moves to another root, with a higher token, when the arbiter is killed', () =>
    withPrograms(['first', 'second', 'third'], 'function', async (first, second, third) => {
      const before = await beginning(first)
      first.kill('SIGKILL')
      const killed = Date.now()
      const after = await Promise.any([beginning(second), beginning(third)])
      expect(after.at - killed).toBeLessThan(deadline(1_200 + 2 * lease))
      expect(after.order > before.order).toBe(true)
      expect([second, third].filter(({ stdout }) => stdout.some((line) => line.startsWith('begins')))).toHaveLength(1)
    }))

  test('serves a module in one child of the arbiter at a time during a handover', () =>
    withPrograms(['first', 'second'], 'module', async (first, second) => {
      await using mesh = await joinMesh({ mesh: 'singletons', name: 'watcher' })
      await openNursery(async (nursery) => {
        // This root can be the successor too.
        nursery.start(async () => await runOnArbiter(singleton))
        const portal = await failAfter(deadline(5_000), () => waitForActor('singleton'))
        const rulesAbove = async (singletonNow: typeof portal): Promise<boolean> => {
          const { id } = (await getArbiter()).portal
          const ruler = [first, second].find(({ stdout }) => stdout.includes(`joined ${id}`))
          return (await singletonNow.run(parentProcessId)) === (id === mesh.actor.id ? process.pid : ruler?.pid)
        }
        expect(await rulesAbove(portal)).toBe(true)
        const before = await portal.run(token)
        first.kill('SIGTERM')
        await first.waitForExit()
        const after = await eventually(
          'another one is there',
          async () => {
            if (findActors('singleton').length > 1) return undefined
            const next = await waitForActor('singleton')
            return next.id !== portal.id && (await rulesAbove(next)) ? await next.run(token) : undefined
          },
          10_000,
        )
        expect(after?.order ?? '').toSatisfy((order: string) => order > before.order)
        nursery.cancel()
      })
    }))
})
