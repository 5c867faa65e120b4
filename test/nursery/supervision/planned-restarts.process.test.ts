import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openNursery, run } from '../../../index.ts'
import { MAX_PLANNED_BOOTS } from '../../../nursery/supervision/restart-policy.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { slowBoot } from './fixtures/slow-boot.ts'

const directory = useRuntimeDir()
expectNothingLeft()

test('actors that are drained together boot again only a few at a time', async () => {
  const log = join(directory.path, 'boots')
  vi.stubEnv('SLOW_BOOT_LOG', log)
  onTestFinished(() => void vi.unstubAllEnvs())
  const names = Array.from({ length: 2 * MAX_PLANNED_BOOTS }, (_, i) => `replica-${i}`)
  await run(() =>
    openNursery(
      async (nursery) => {
        const replicas = await Promise.all(names.map((name) => nursery.startActor(name, { modules: [slowBoot] })))
        writeFileSync(log, '')
        await Promise.all(replicas.map((replica) => replica.drainActor().then(() => replica.ping())))
        nursery.cancel()
      },
      { strategy: 'one-for-one', maxRestarts: 0 },
    ),
  )
  let booting = 0
  const counts = Array.from(readFileSync(log, 'utf8'), (sign) => {
    booting += sign === '+' ? 1 : -1
    return booting
  })
  expect(counts).toHaveLength(2 * names.length)
  expect(Math.max(...counts)).toBeLessThanOrEqual(MAX_PLANNED_BOOTS)
})
