import { expect, test } from 'vitest'
import { joinMesh, openNursery, waitForActor } from '../../../index.ts'
import { runChaos } from '../../../testing/index.ts'
import { greenroom, startGreenroom } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { chaos, expectFaultToUndoItself, STUDIO, UP, up } from './support.ts'

useRuntimeDir()
expectNothingLeft()

const LONG = { timeout: deadline(120_000) }

test('a partition undoes itself after the command is killed', LONG, async () => {
  await expectFaultToUndoItself('partition')
})

test('roots without allowChaos take no fault', LONG, async () => {
  await using _berlin = await up(startGreenroom(...UP))
  {
    await using _home = await joinMesh(STUDIO)
    expect(await greenroom(...chaos('--seed 1'))).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('--allow-chaos'),
    })
    const home = await waitForActor('home')
    for (const name of ['chaosFault', 'chaosLinks'])
      await expect(home.call(`greenroom#${name}`, 'freeze', home.id, 1)).rejects.toThrow('takes no faults')
  }
  await using _home = await joinMesh({ ...STUDIO, allowChaos: true })
  await openNursery(async (nursery) => {
    const { id } = await nursery.startActor('clerk', { on: 'berlin' })
    await expect(runChaos()).rejects.toMatchObject({ code: 'NO_CHAOS_TARGET' })
    await expect((await waitForActor('home')).call('greenroom#chaosFault', 'kill', id, 0)).rejects.toThrow('own host')
    nursery.cancel()
  })
})
