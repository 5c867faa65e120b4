import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { DoctorReport } from '../../../cli/commands/doctor.ts'
import { joinMesh, openNursery, singleton } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { Machine } from '../../support/machine.ts'
import { pollSlowly } from '../../support/poll-slowly.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { greenroom, type Ran } from '../support/greenroom.ts'

const directory = useRuntimeDir()
expectNothingLeft()

const command = (...args: string[]): Promise<Ran> => greenroom(...args, '--mesh', 'studio')
const errorOf = ({ stderr }: Ran): unknown => (JSON.parse(stderr) as { error: unknown }).error

test('the commands name a lost elector, and a confirmed reset ends the wait for it', async () => {
  const other = new Machine(join(directory.path, 'other'))
  const lost = await other.up('lost')
  await using _ = await joinMesh({ mesh: 'studio', name: 'clerk', join: await other.invite(lost), logLevel: 'silent' })
  await pollSlowly('it has a roll', async () => /^electors: lost \(\w{8}\)$/m.test((await command('arbiter')).stdout))
  const refused = await command('arbiter', '--reset', '--yes', '--json')
  expect(errorOf(refused)).toMatchObject({ code: 'ARBITER_EXISTS', exitCode: 1 })

  lost.program.kill('SIGKILL')
  await lost.program.waitForExit()
  rmSync(other.home, { recursive: true })
  await pollSlowly('it is missing', async () => (await command('arbiter')).stdout.includes('electors: lost (missing)'))
  const work = singleton('job', () => 'done')
  const waits = expect.stringMatching(/'lost'.* is missing.*greenroom arbiter --reset/) as string
  const shown = await command('arbiter', '--json')
  expect(shown.code).toBe(1)
  expect(JSON.parse(shown.stdout)).toMatchObject({ election: { electors: [{ name: 'lost', id: null }], waits } })
  const { findings } = JSON.parse((await command('doctor', '--json')).stdout) as DoctorReport
  expect(findings.find(({ check }) => check === 'arbiter')).toMatchObject({ severity: 'problem', remedy: waits })
  expect((await command('why', 'clerk')).stdout).toEqual(waits)
  await openNursery(async (nursery) => {
    await nursery.startActor('apprentice')
    expect((await command('why', 'apprentice')).stdout).toEqual(waits)
    nursery.cancel()
  })

  const unconfirmed = await command('arbiter', '--reset')
  expect(unconfirmed).toMatchObject({ code: 2, stderr: expect.stringMatching(/'lost'.*clerk.*--yes/s) as string })
  expect((await command('arbiter')).code).toBe(1)
  const reset = await command('arbiter', '--reset', '--yes')
  expect(reset).toMatchObject({ code: 0, stdout: expect.stringMatching(/^clerk \(\w+\) is the arbiter/) as string })
  expect(await work).toBe('done')
  expect((await command('why', 'clerk')).stdout).toMatch(/^clerk \(\w+\) is running$/)
})

test('declared electors are never reset', async () => {
  await using _ = await joinMesh({ mesh: 'studio', arbiter: { quorum: ['absent'] }, logLevel: 'silent' })
  const { code, stderr } = await command('arbiter', '--reset')
  expect(code).not.toBe(0)
  expect(stderr).toContain('arbiter.quorum')
})
