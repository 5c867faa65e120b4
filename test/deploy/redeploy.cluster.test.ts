import { expect, test } from 'vitest'
import { findActors, service } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { Host, useStudio } from './studio.ts'
import { command, price, rows } from './support.ts'

const CRASH = "setTimeout(() => { throw new Error('broken') }, 100)"

const studio = useStudio()

test('redeploys under load fail no call: on one host, on two, and with a broken edition', async () => {
  await using _alpha = await new Host(studio, 'alpha', []).start()
  await using _beta = await new Host(studio, 'beta', []).start()
  await command(0, 'deploy', studio.project.write('first'), '--on', 'alpha', '--group', 'shops')
  const seen = new Set<string>()
  const failures: unknown[] = []
  let isOver = false
  const load = Array.from({ length: 8 }, async (_, caller) => {
    // The slowest calls are always in flight when a drain begins.
    while (!isOver)
      await service('shops')
        .run(price, caller * 40)
        .then(seen.add.bind(seen), failures.push.bind(failures))
  })
  try {
    await command(0, 'deploy', studio.project.write('second'))
    await command(0, 'deploy', studio.project.file, '--on', 'alpha', 'beta')
    const running = (await rows()).map(({ version, actor }) => ({ version, actor, state: 'running' }))
    await command(1, 'deploy', studio.project.write('broken', { top: CRASH }))
    expect(await rows()).toMatchObject(running)
    await command(0, 'deploy', studio.project.write('last'))
    await eventually('the last edition answers', () => seen.has('last'))
  } finally {
    isOver = true
    await Promise.all(load)
  }
  expect(failures).toEqual([])
  expect(seen).toEqual(new Set(['first', 'second', 'last']))
  await eventually('one shop is left on each', () => findActors('shop').length === 2)
})
