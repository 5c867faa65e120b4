import { beforeAll, expect, test } from 'vitest'
import { joinMesh, type Nursery, openNursery, openPool, service } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { makeRuntimeDir } from '../../support/runtime-dir.ts'
import { troupe } from '../fixtures/troupe.ts'
import { greenroom, startInProcess } from '../support/greenroom.ts'
import { json, mesh, type Named } from '../support/shown.ts'

interface Report extends Named {
  readonly failure: string | null
  readonly successor: Named | null
}

const ACTOR = { modules: [troupe], startMethod: 'thread' } as const

beforeAll(async () => {
  const runtime = makeRuntimeDir()
  const root = await joinMesh({ mesh: 'shown', name: 'opera', tags: ['house'] })
  return async () => {
    await root.leave()
    runtime[Symbol.dispose]()
  }
})

const live = async (where: string): Promise<Named[]> =>
  (await json<Named[]>('actors', '--where', `${where},status=up`)).map(({ name, id }) => ({ name, id }))
const namesOf = (actors: readonly Named[]): string[] => actors.map(({ name }) => name).toSorted()

/** Runs `body` beside actors that have the tag `old`, and one called `other`. */
async function withActors(names: readonly string[], body: (nursery: Nursery) => Promise<void>): Promise<void> {
  await openNursery(async (nursery) => {
    for (const name of names) await nursery.startActor(name, { ...ACTOR, tags: ['old'] })
    await nursery.startActor('other', ACTOR)
    await eventually('all are known', async () => (await live('name=*')).length === names.length + 2)
    await body(nursery)
    nursery.cancel()
  })
}

test('--where chooses the targets, and --dry-run only lists them', async () => {
  await withActors(['a', 'b'], async () => {
    for (const act of [['cancel'], ['drain'], ['drain', '--rolling'], ['kill'], ['level', 'trace']])
      expect(namesOf(await json(...act, '--where', 'tag=old', '--dry-run'))).toEqual(['a', 'b'])
    expect(await json('kill', 'a,other', '--where', 'tag=old', '--dry-run')).toMatchObject([{ name: 'a' }])
    // The root's end is that of its children.
    expect((await greenroom('kill', '--where', 'name=*', '--dry-run', ...mesh)).stdout).toMatch(
      /^opera \(\w+\), a root, would be killed$/,
    )
    expect(await greenroom('kill', '--where', 'tag=none', ...mesh)).toMatchObject({ code: 4 })
    expect(await greenroom('level', 'trace', '--where', 'tag=none', ...mesh)).toMatchObject({ code: 4 })
    expect(await greenroom('kill', ...mesh)).toMatchObject({ code: 2 })
    expect(await greenroom('cancel', 'a', 'nobody', ...mesh)).toMatchObject({ code: 4 })
    expect(namesOf(await live('tag=old'))).toEqual(['a', 'b'])

    expect(namesOf(await json('level', 'error', '--where', 'tag=old'))).toEqual(['a', 'b'])
    expect(await json('cancel', '--where', 'tag=old', '--reason', 'old')).toMatchObject([
      { name: 'a', act: 'cancel', reason: 'old', failure: null },
      { name: 'b', act: 'cancel', reason: 'old', failure: null },
    ])
    await eventually('only they have ended', async () => namesOf(await live('name=*')).join() === 'opera,other')
  })
})

test('a rolling drain replaces the replicas of a service, and no call fails', async () => {
  await openNursery(
    async (supervisor) => {
      for (const name of ['a', 'b']) await supervisor.startActor(name, { ...ACTOR, groups: ['singers'] })
      await eventually('both are known', async () => (await live('group=singers')).length === 2)
      const before = await live('group=singers')
      const singers = service('singers')
      let isRolling = true
      const calling = (async () => {
        while (isRolling) await singers.call('troupe#hi')
      })()
      const reports = await json<Report[]>('drain', '--rolling', '--where', 'group=singers')
      isRolling = false
      await calling
      expect(reports).toMatchObject(before)
      expect(await live('group=singers')).toEqual(reports.map(({ successor }) => successor))
      supervisor.cancel()
    },
    { strategy: 'one-for-one' },
  )
})

test('a rolling drain replaces all workers of a pool by their name', async () => {
  await openPool({ ...ACTOR, name: 'chorus', size: 2 }, async (pool) => {
    await eventually('both are known', async () => (await live('name=chorus')).length === 2)
    expect(await greenroom('kill', 'chorus', '--dry-run', ...mesh)).toMatchObject({
      code: 4,
      stderr: expect.stringMatching(/chorus +\w+ +under opera$/),
    })
    expect(await json('kill', 'chorus', '--where', 'root=opera', '--dry-run')).toHaveLength(2)
    const reports = await json<Report[]>('drain', '--rolling', 'chorus')
    const successors = reports.map(({ successor }) => successor!.id)
    expect(new Set([...successors, ...reports.map(({ id }) => id)]).size).toBe(4)
    await eventually('the pool uses them', () => successors.every((id) => pool.workers.some((one) => one.id === id)))
  })
})

test('a rolling drain stops at an actor without a successor, or at Ctrl-C, and leaves the rest running', async () => {
  await withActors(['a', 'b', 'c'], async () => {
    const { code, stderr } = await greenroom('drain', '--rolling', '--where', 'tag=old', '--wait', '300ms', ...mesh)
    expect(code).toBe(6)
    expect(stderr).toMatch(/a \(\w+\) was drained, but no successor has answered in 300 ms/)
    expect(stderr).toMatch(/c \(\w+\): was left running/)
    await eventually('one has ended', async () => namesOf(await live('tag=old')).join() === 'b,c')

    const command = startInProcess('drain', '--rolling', '--where', 'tag=old', ...mesh)
    await command.waitForLine('has finished its calls')
    command.interrupt()
    expect(await command.waitForExit()).toMatchObject({ code: 130 })
    await eventually('two have ended', async () => namesOf(await live('tag=old')).join() === 'c')
  })
})
