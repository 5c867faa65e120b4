import { readFileSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { joinMesh, service } from '../../index.ts'
import { readHistory } from '../../observe.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { useScaledWaits } from '../support/scaled-waits.ts'
import { command, price, rows, ShopProject } from './support.ts'

const directory = useRuntimeDir()
useScaledWaits()
expectNothingLeft()

const ALPHA = { mesh: 'studio', name: 'alpha', allowCode: true, history: true } as const

test('a deployment is replaced, outlasts a broken version and its root, and is rolled back and removed', async () => {
  const project = new ShopProject(directory.path)
  const ask = async (): Promise<string> => await service('shops').run(price)
  {
    await using _alpha = await joinMesh(ALPHA)
    await command(0, 'deploy', project.write('one'), '--on', 'alpha', '--group', 'shops')
    expect(await ask()).toBe('one')
    await command(0, 'deploy', project.write('two'))
    expect(await ask()).toBe('two')
    const broken = project.write('three', { serve: "throw new Error('no till')" })
    const { stdout, stderr } = await command(1, 'deploy', broken, '--main', 'serve')
    expect(stderr).toContain('no till')
    expect(stderr).toContain(`${pathToFileURL(realpathSync(project.file)).href}:3`)
    expect(stdout).toMatch(/shop +alpha +[\da-f]{12} +running/)
    expect((await command(0, 'logs', 'shop')).stdout).toMatch(/ERROR shop .*no till/)
    expect(await ask()).toBe('two')
  }
  await using _alpha = await joinMesh(ALPHA)
  await pollSlowly('it runs again', async () => (await rows())[0]?.state === 'running', 20_000)
  expect(await ask()).toBe('two')
  await command(0, 'deploy', '--rollback')
  expect(await ask()).toBe('one')
  await command(0, 'undeploy', 'shop')
  expect(await rows()).toEqual([])
  const record = readFileSync(join(directory.path, 'state/greenroom/studio.kept/deployments/shop.json'), 'utf8')
  expect(Object.keys(JSON.parse(record) as object)).toEqual(['format', 'name', 'serial', 'hosts', 'plan'])
  const by = { name: expect.stringContaining('@') }
  expect(await Array.fromAsync(readHistory({ types: ['deployed', 'undeployed'] }))).toMatchObject([
    { type: 'deployed', subject: { name: 'shop' }, by, data: { version: expect.stringMatching(/^[\da-f]{64}$/) } },
    { type: 'deployed', data: { previous: expect.any(String) } },
    { type: 'deployed', data: { rollback: true } },
    { type: 'undeployed', by },
  ])
})
