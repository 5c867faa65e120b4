import { describe, expect, test } from 'vitest'
import {
  currentActor,
  FencedOut,
  getArbiter,
  InvalidArgument,
  moveOnAfter,
  type Leadership,
  openNursery,
  type RemoteActorError,
  run,
  runOnArbiter,
  sleep,
} from '../../index.ts'
import { redirectLogs } from '../../node/actor/log.ts'
import { cutOff, fakeClock, openTestMesh, type TestActor } from '../../testing/index.ts'
import { advanceUntil } from '../support/advance-until.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { failureOf } from '../support/failure-of.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { rule, singleton } from './fixtures/singleton.ts'

useRuntimeDir()
expectNothingLeft()

describe('runOnArbiter', () => {
  test('runs at once in a mesh of one, and returns the result', async () => {
    await run(async () => {
      const { portal, term } = await getArbiter()
      expect(portal.id).toBe(currentActor().id)
      const value = await runOnArbiter((office) => {
        office.check()
        expect(office).toMatchObject({ term, token: { term, serial: 0 }, signal: { aborted: false } })
        return office
      })
      expect(value.signal.reason).toBeInstanceOf(FencedOut)
      expect(() => value.check()).toThrow("the arbiter's leadership was released")
    })
  })

  test('passes an error to its caller, and ends with its scope', async () => {
    await run(async () => {
      await expect(runOnArbiter(() => Promise.reject(new RangeError('of its own')))).rejects.toBeInstanceOf(RangeError)
      let ended = false
      const { cancelled } = await moveOnAfter(50, () =>
        runOnArbiter(async () => {
          try {
            await sleep(60_000)
          } finally {
            ended = true
          }
        }),
      )
      expect({ cancelled, ended }).toEqual({ cancelled: true, ended: true })
    })
  })

  test('rejects invalid arguments, and a caller that is not a root', async () => {
    await using mesh = await openTestMesh()
    await mesh.act(async () => {
      await expect(runOnArbiter(7 as never)).rejects.toBeInstanceOf(InvalidArgument)
      await expect(runOnArbiter(singleton, { name: '' })).rejects.toThrow("an actor's name must be")
      await openNursery(async (nursery) => {
        const child = await nursery.startActor('child', { modules: [singleton] })
        const refused = await child.run(rule).catch(({ cause }: RemoteActorError) => cause)
        expect(refused).toBeInstanceOf(InvalidArgument)
        expect((refused as Error).message).toContain("'child' has a parent, and only roots become arbiter")
        nursery.cancel()
      })
    })
  })

  test.each([
    ['warns once if the arbiter has not called it', false],
    ['does not warn if the arbiter has called it', true],
  ])('%s', async (_, isCalled) => {
    const lines: string[] = []
    using _logs = { [Symbol.dispose]: redirectLogs((line) => lines.push(line)) }
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh({ mesh: 'idle', arbiter: { quorum: ['host'] } })
    const host = await mesh.startActor('host')
    const web = await mesh.startActor('web')
    void failureOf(web.act(() => runOnArbiter(() => sleep(600_000))))
    if (isCalled) await advanceUntil(clock, 'the work has run', host.act(rule))
    await clock.advance(25_000)
    const warning = expect.stringMatching(/the arbiter '?host.* has not called it: use singleton/)
    expect(lines.filter((line) => line.includes('runOnArbiter'))).toEqual(isCalled ? [] : [warning])
  })

  test('cancels the work of a cut-off arbiter before its successor starts', async () => {
    using clock = fakeClock({ mesh: true })
    await using mesh = await openTestMesh({ mesh: 'singletons', arbiter: { quorum: ['a', 'b', 'c'] } })
    const roots = [await mesh.startActor('a'), await mesh.startActor('b'), await mesh.startActor('c')]
    const log: { what: string; root: TestActor; order: string }[] = []
    for (const root of roots) {
      const work = async ({ token: { order } }: Leadership): Promise<void> => {
        log.push({ what: 'begins', root, order })
        await sleep(600_000).finally(() => log.push({ what: 'ends', root, order }))
      }
      void failureOf(root.act(() => runOnArbiter(work)))
    }
    await advanceUntil(clock, 'the work begins', () => log.length > 0)
    using _partition = cutOff(log[0]!.root)
    await advanceUntil(clock, 'it begins elsewhere', () => log.length > 2)
    expect(log.map(({ what, root }) => [what, root === log[0]!.root])).toEqual([
      ['begins', true],
      ['ends', true],
      ['begins', false],
    ])
    expect(log[2]!.order > log[0]!.order).toBe(true)
  })
})
