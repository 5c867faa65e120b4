import { expect, test } from 'vitest'
import { openNursery, run } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { compute, computed, listen, news, pid, send, tally } from './fixtures/news.ts'
import { complete } from './support/members.ts'

useRuntimeDir()
expectNothingLeft()

test('a child that computes for each message holds back neither the publisher nor another subscriber', async () => {
  await run(() =>
    openNursery(async (nursery) => {
      const slow = await nursery.startActor('slow', { modules: [news], graceMs: 0 })
      await Promise.all([slow.run(compute, 'flood', 200), listen('flood', 3_000)])
      await send('flood', 3_000, 10_000)
      expect(await tally()).toEqual(complete(3_000))
      expect(await slow.run(computed)).toBeLessThan(200)
      nursery.cancel()
    }),
  )
})

test('a flood for a frozen child displaces no message of a quiet topic', async () => {
  await run(() =>
    openNursery(async (nursery) => {
      const child = await nursery.startActor('frozen', { modules: [news] })
      await child.run(compute, 'flood', 0)
      await child.run(listen, 'quiet', 100)
      const id = await child.run(pid)
      process.kill(id, 'SIGSTOP')
      await send('quiet', 100, 1_000)
      await send('flood', 3_000, 10_000)
      process.kill(id, 'SIGCONT')
      expect(await child.run(tally)).toEqual(complete(100))
      nursery.cancel()
    }),
  )
})
