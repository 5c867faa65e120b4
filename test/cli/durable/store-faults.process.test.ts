// The actors here have only the records of replicas. Those alone decide what the commands report.
import { expect, test } from 'vitest'
import type { DoctorReport } from '../../../cli/commands/doctor.ts'
import type { HealthReport } from '../../../cli/commands/health.ts'
import { joinGroup, joinMesh, openNursery } from '../../../index.ts'
import { greenroom } from '../support/greenroom.ts'
import { json, mesh } from '../support/shown.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { kiosk } from '../../durable/fixtures/kiosk.ts'

useRuntimeDir()
expectNothingLeft()

const KIND = 'entity:kiosk'
const ROOT = { mesh: 'shown', name: 'opera', modules: [kiosk], logLevel: 'silent' } as const

async function storeFindings(): Promise<string[]> {
  const { findings } = JSON.parse((await greenroom('doctor', '--json', ...mesh)).stdout) as DoctorReport
  return findings.filter(({ check }) => check === 'stores').map(({ severity, what }) => `${severity}: ${what}`)
}

test('health warns while no replica has the store, and fails once another has it', async () => {
  await using _ = await joinMesh({ ...ROOT, groups: ['entity:other'] })
  expect(await json<HealthReport[]>('health')).toMatchObject([{ storeFaults: [] }])
  await openNursery(async (nursery) => {
    await nursery.startActor('lion', { modules: [kiosk], groups: [KIND], startMethod: 'thread' })
    const { code, stdout, stderr } = await greenroom('health', '--json', ...mesh)
    expect(code).toBe(0)
    expect(stderr).toMatch(/^warning: lion \(\w+\) cannot use its store, and no other replica can/)
    expect(JSON.parse(stdout)).toMatchObject([{ storeFaults: [{ name: 'lion', kinds: ['kiosk'], fault: 'unusable' }] }])
    expect((await greenroom('actors', ...mesh)).stdout).not.toContain(KIND)

    for (const group of ['greenroom:store:one', KIND]) joinGroup(group)
    expect(await greenroom('health', ...mesh)).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/lion \(\w+\) cannot use its store, although another replica can/),
    })
    nursery.cancel()
  })
})

test('doctor reports different stores once, and health only warns of them', async () => {
  await using _ = await joinMesh({ ...ROOT, groups: ['greenroom:store:one', KIND] })
  await openNursery(async (nursery) => {
    await nursery.startActor('lion', { modules: [kiosk], groups: ['greenroom:store:two', KIND], startMethod: 'thread' })
    expect(await storeFindings()).toEqual([
      expect.stringMatching(/^problem: .* different stores: opera \(\w+\) in .*; lion \(\w+\) on opera in /),
    ])
    expect(await greenroom('health', ...mesh)).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('different stores'),
    })
    nursery.cancel()
  })
})
