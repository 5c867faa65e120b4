import { expect, test } from 'vitest'
import { openNursery, run } from '../../../index.ts'
import { MAX_OPEN_STREAMS } from '../../../rpc/wire/multiplexer.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { open, talkers, texts } from '../fixtures/talkers.ts'

useRuntimeDir()
expectNothingLeft()

test(
  'MAX_OPEN_STREAMS stay open beside calls, one more is refused by name, and all end',
  { timeout: deadline(120_000) },
  async () => {
    const main = () =>
      openNursery(async (nursery) => {
        const portal = await nursery.startActor('talker', { modules: [talkers] })
        const streams = Array.from({ length: MAX_OPEN_STREAMS }, () => portal.run(open))
        await Promise.all(streams.map(async (stream) => await stream.next()))
        await expect(portal.run(open).next()).rejects.toMatchObject({
          code: 'LIMIT_EXCEEDED',
          limit: 'MAX_OPEN_STREAMS',
        })
        expect((await portal.stats()).streams.open).toBe(MAX_OPEN_STREAMS)
        expect(await portal.ping()).toBeGreaterThan(0)

        await Promise.all(streams.map(async (stream) => await stream.return()))
        await eventually('none is open', async () => (await portal.stats()).streams.open === 0, 30_000)
        expect(await Array.fromAsync(portal.run(texts, 2, 1))).toEqual(['0', '1'])
        nursery.cancel()
      })
    await run(main)
  },
)
