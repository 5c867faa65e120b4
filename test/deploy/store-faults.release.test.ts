import { expect, test } from 'vitest'
import { joinMesh } from '../../index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { useScaledWaits } from '../support/scaled-waits.ts'
import { command, rows, ShopProject } from './support.ts'

const directory = useRuntimeDir()
useScaledWaits()
expectNothingLeft()

test('a deployed actor without its store is marked in the table, in JSON and by doctor', async () => {
  const file = new ShopProject(directory.path).write('one')
  await using _alpha = await joinMesh({ mesh: 'studio', name: 'alpha', allowCode: true })
  // Such is the record of a member that has left the group of its store.
  await command(0, 'deploy', file, '--on', 'alpha', '--group', 'entity:shop')
  await pollSlowly('it is marked', async () => (await rows())[0]?.storeFault === 'unusable')
  expect(await rows()).toMatchObject([{ state: 'running', problem: null }])
  expect((await command(0, 'deployments')).stdout).toMatch(/shop +alpha +\w+ +running, no store/)
  const { stdout } = await command(1, 'doctor')
  expect(stdout).toMatch(/^problem +deployments: shop on alpha is running, no store$/m)
  expect(stdout).toMatch(/^problem +stores: shop \(\w+\) on alpha cannot use/m)
})
