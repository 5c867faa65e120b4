import { expect, test } from 'vitest'
import { observeMesh } from '../../../index.ts'
import { issueGrant, machineId, revokeGrant } from '../../../admin.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { collect } from './support/collect.ts'
import { expectFailover, startRoot, stopRoots } from './support/failover.ts'
import { startTree } from './support/frozen-tree.ts'

useRuntimeDir()
expectNothingLeft()

const STUDIO = { mesh: 'studio' }
const LONG = { timeout: deadline(300_000) }

test.each(['SIGTERM', 'SIGKILL'] as const)('followers miss nothing when their gate gets %s', LONG, async (signal) => {
  await expectFailover(signal)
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
    expect(await revokeGrant(id, STUDIO)).toMatchObject({
      confirmed: [{ name: 'gate' }],
      unconfirmed: [{ name: 'frozen' }],
    })
    await lines[Symbol.asyncDispose]()
    await stopRoots(gate, frozen)
  },
)

test('a cancel fails with NOT_ENDED when a child and its parent are frozen', LONG, async () => {
  await using tree = await startTree()
  const grandchild = (await tree.observer.members()).find(({ name }) => name === 'grandchild')!
  for (const name of ['child', 'grandchild'] as const) tree.signal(name, 'SIGSTOP')
  await expect(tree.observer.cancel(grandchild)).rejects.toMatchObject({
    code: 'NOT_ENDED',
    message: 'cannot stop grandchild: its parent child does not answer',
  })
})

test('health names every frozen program', LONG, async () => {
  await using first = await startRoot('first')
  await using second = await startRoot('second')
  for (const root of [first, second]) root.kill('SIGSTOP')
  const { code, stderr } = await greenroom('health', '--mesh', 'studio', '--timeout', '1s')
  expect({ code, named: stderr.match(/\w+(?= \(process)/g)?.sort() }).toEqual({ code: 1, named: ['first', 'second'] })
  await stopRoots(first, second)
})
