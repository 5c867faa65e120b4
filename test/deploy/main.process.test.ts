import { expect, test } from 'vitest'
import { joinMesh } from '../../index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { useScaledWaits } from '../support/scaled-waits.ts'
import { command, ShopProject } from './support.ts'

const directory = useRuntimeDir()
useScaledWaits()
expectNothingLeft()

test('a main function says when it is ready, uses its pool in the drain, and cleans up before its SIGTERM handler', async () => {
  await using _alpha = await joinMesh({ mesh: 'studio', name: 'alpha', allowCode: true })
  const project = new ShopProject(directory.path)
  const serve = `
    const ready = deferReady()
    process.on('SIGTERM', () => note('signalled'))
    try {
      await openPool({ modules: [shop], size: 1 }, async (pool) => {
        onDrain(async () => note(await pool.run(price)))
        await sleep(1_000)
        note('ready')
        ready()
        await sleep(1e9)
      })
    } finally {
      await shield(20_000, () => sleep(1_300))
      note('tidied')
    }`
  await command(0, 'deploy', project.write('one', { serve }), '--on', 'alpha', '--main', 'serve')
  expect(project.notes()).toEqual(['ready'])
  await command(0, 'undeploy', 'shop')
  expect(project.notes()).toEqual(['ready', 'one', 'tidied', 'signalled'])
})
