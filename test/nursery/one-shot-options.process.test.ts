import { expect, test, vi } from 'vitest'
import { joinMesh, type Nursery, openNursery, type OneShotOptions } from '../../index.ts'
import { readVitals } from '../../observe.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { sleepLong, statespace } from './fixtures/actors.ts'
import { priority, say, where } from './fixtures/start-methods.ts'

expectNothingLeft()

type Play = (nursery: Nursery, options: OneShotOptions) => Promise<void>

test.each<[Omit<OneShotOptions, 'name'>, Play]>([
  [
    { startMethod: 'thread' },
    async (nursery, options) => {
      const { pid, threadId } = await (await nursery.runInActor(options, where)).result()
      expect(pid).toBe(process.pid)
      expect(threadId).toBeGreaterThan(0)
    },
  ],
  [
    { limits: { nice: 7 } },
    async (nursery, options) => expect(await (await nursery.runInActor(options, priority)).result()).toBe(7),
  ],
  [
    { statespace: { seats: 4 } },
    async (nursery, options) =>
      expect(await (await nursery.runInActor(options, statespace)).result()).toEqual({ seats: 4 }),
  ],
  [
    { stdio: 'prefix' },
    async (nursery, options) => {
      const write = vi.spyOn(process.stdout, 'write')
      try {
        await nursery.runInActor(options, say, 'a line\n')
        await eventually('it is passed on', () => write.mock.calls.some(([text]) => text === '[brief] a line\n'))
      } finally {
        write.mockRestore()
      }
    },
  ],
  [
    { logLevel: 'error' },
    async (nursery, options) => {
      expect(await readVitals(await nursery.runInActor(options, sleepLong))).toMatchObject({ logLevel: 'error' })
      nursery.cancel()
    },
  ],
  [
    { graceMs: 0 },
    async (nursery, options) => {
      await nursery.runInActor(options, sleepLong)
      nursery.cancel()
      await eventually('it is gone', () => nursery.report.children[0]?.endedAt !== undefined)
      expect(nursery.report.children[0]?.steps.map(({ step }) => step)).toEqual(['SIGKILL'])
    },
  ],
])('a one-shot is started with %j, as a daemon is', async (options, play) => {
  await using _mesh = await joinMesh({ logLevel: 'warn' })
  await openNursery(async (nursery) => await play(nursery, { name: 'brief', ...options }), { graceMs: 60_000 })
})
