import { expect, test } from 'vitest'
import { joinMesh, openNursery, sleep } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { block } from '../../nursery/fixtures/busy.ts'
import { isRelayed, uptime } from './fixtures/uptime.ts'
import { RELAYING } from './support/relaying.ts'

useRuntimeDir()
expectNothingLeft()

const modules = [uptime]
const patiently = { timeout: deadline(25_000) }

test('a child that starts while its root is blocked gets its reservation later', async () => {
  await using _mesh = await joinMesh(RELAYING)
  await openNursery(async (nursery) => {
    const starting = nursery.startActor('child', { modules })
    await sleep(30)
    block(8_000)
    const child = await starting
    await expect.poll(() => child.run(isRelayed), patiently).toBe(true)
    nursery.cancel()
  })
})
