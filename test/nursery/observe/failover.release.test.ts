import { expect, test } from 'vitest'
import { issueGrant, machineId, observeMesh, revokeGrant } from '../../../index.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { releasedBuild } from '../../support/released.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { collect } from './support/collect.ts'
import { expectFailover, startRoot, stopRoots } from './support/failover.ts'

useRuntimeDir()
expectNothingLeft()

const STUDIO = { mesh: 'studio' }
const LONG = { timeout: 300_000 }

test.each(['SIGTERM', 'SIGKILL'] as const)('followers miss nothing when their gate gets %s', LONG, async (signal) => {
  await expectFailover(signal)
})

test.each([
  ['0.1.0', 'SIGSTOP'],
  ['0.2.0', 'SIGSTOP'],
  ['0.2.0', 'SIGTERM'],
] as const)('followers miss nothing when a gate of release %s gets %s', LONG, async (release, signal) => {
  await expectFailover(signal, await releasedBuild(release))
})

test('a follower reports that the only root is frozen, and continues when it thaws', LONG, async () => {
  await using only = await startRoot('only')
  await using observer = await observeMesh(STUDIO)
  await using lines = collect(observer.logs({ follow: true }))
  await lines.until('it follows', (all) => all.length === 1)
  only.kill('SIGSTOP')
  await lines.until('the gap', (all) => all.length === 2, 10_000)
  await expect(observer.members()).rejects.toMatchObject({ code: 'MESH_UNREACHABLE' })
  only.kill('SIGCONT')
  await using late = await startRoot('late')
  await lines.until('the next root', (all) => all.some(({ actor }) => actor?.name === 'late'))
  expect(lines.all.filter((line) => 'why' in line)).toMatchObject([{ type: 'silent', actor: { name: 'only' } }])
  await lines[Symbol.asyncDispose]()
  await stopRoots(only, late)
})

test(
  'a frozen root is named by a follower of logs and by a revocation, also once it is declared dead',
  LONG,
  async () => {
    await using gate = await startRoot('gate')
    await using observer = await observeMesh(STUDIO)
    await using frozen = await startRoot('frozen')
    const { id } = await issueGrant({ ...STUDIO, to: await machineId(STUDIO), can: 'see' })
    await using lines = collect(observer.logs({ follow: true }))
    await lines.until('it follows', (all) => all.length >= 2)
    frozen.kill('SIGSTOP')
    await eventually('it is declared dead', async () => (await observer.members()).length === 1, 20_000)
    await lines.until('the gap', (all) => all.some((one) => 'why' in one && one.actor.name === 'frozen'))
    expect(await revokeGrant(id, STUDIO)).toMatchObject({ told: [{ name: 'gate' }], untold: [{ name: 'frozen' }] })
    await lines[Symbol.asyncDispose]()
    await stopRoots(gate, frozen)
  },
)

test('commands say that no root has confirmed while all are frozen', LONG, async () => {
  await using only = await startRoot('only')
  const { id } = await issueGrant({ ...STUDIO, to: await machineId(STUDIO), can: 'see' })
  only.kill('SIGSTOP')
  const run = async (...args: string[]) => await greenroom(...args, '--mesh', 'studio')
  expect(await run('revoke', id)).toMatchObject({
    code: 3,
    stderr: expect.stringMatching(/no root has confirmed[^]*not confirmed yet by only/),
  })
  expect(await run('revoke', 'a-guest')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/only .* could not be asked/),
  })
  expect((await run('ban', await machineId(STUDIO))).stderr).toMatch(
    /no root has confirmed[^]*not confirmed yet by only/,
  )
  expect((await run('rotate')).stdout).toMatch(/told: no root.*\nnot yet: only/)
  await stopRoots(only)
})
