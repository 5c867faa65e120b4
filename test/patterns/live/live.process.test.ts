import { expect, test } from 'vitest'
import { joinMesh, openNursery, waitForActor } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { lastReleaseFixture } from '../../support/last-release.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { board, enter, flags, getFlag, online } from './fixtures/board.ts'
import { shown } from './support/watch.ts'

useRuntimeDir()
expectNothingLeft()

const HOST = new URL('fixtures/host.ts', import.meta.url)

test('a process, a thread and an actor on a host keep a map, although it has no file', async () => {
  await using host = await startProgram(HOST)
  await host.waitForLine('ready')
  await using _mesh = await joinMesh({ mesh: 'studio' })
  await waitForActor('host')
  await openNursery(async (nursery) => {
    const modules = [board, flags]
    const keepers = await Promise.all([
      nursery.startActor('process', { modules }),
      nursery.startActor('thread', { modules, startMethod: 'thread' }),
      nursery.startActor('placed', { modules, on: 'host' }),
    ])
    await flags.set('beta', 1)
    for (const keeper of keepers) await keeper.run(enter, keeper.name)
    await expect.poll(async () => shown(await online.list())).toEqual(['placed=1', 'process=1', 'thread=1'])
    for (const keeper of keepers.slice(0, 2)) await keeper.cancelActor()
    await flags.set('theme', 1)
    expect(await keepers[2].run(getFlag, 'beta')).toBe(1)
    await keepers[2].cancelActor()
  })
  host.endInput()
  await host.waitForExit()
})

test(
  'a root of the last release is not asked, and refuses to host a keeper',
  { timeout: deadline(120_000) },
  async () => {
    await using old = await startProgram(await lastReleaseFixture(HOST), { fromModules: true })
    await old.waitForLine('ready')
    await using _mesh = await joinMesh({ mesh: 'studio', modules: [flags] })
    await waitForActor('host')
    await flags.set('beta', 1)
    await online.add('ada', 1)
    expect([shown(await flags.list()), shown(await online.list())]).toEqual([['beta=1'], ['ada=1']])
    const placing = openNursery((nursery) => nursery.startActor('placed', { modules: [flags], on: 'host' }))
    await expect(placing).rejects.toThrow(/host.*greenroom\/built-in/s)
    old.endInput()
    await old.waitForExit()
  },
)

test('a program that only makes handles loads none of the implementation', async () => {
  await using program = await startProgram(new URL('fixtures/unused.ts', import.meta.url), { fromModules: true })
  await program.waitForExit()
  const light = ['builtins', 'entries', 'feature', 'handle', 'presence', 'shared-map', 'stats']
  expect(program.stdout.toSorted()).toEqual(light)
})
