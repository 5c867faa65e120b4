import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { failAfter, findActor, findActors, getArbiter, joinMesh, observeMesh, waitForActor } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { startRoot, endInOrder, lastArbiter } from './support/roots.ts'

const runtimeDir = useRuntimeDir()
expectNothingLeft()

const serviceProgram = new URL('../../nursery/fixtures/service-program.ts', import.meta.url)

const rootFiles = (): string[] => readdirSync(join(runtimeDir.path, `greenroom-${process.getuid?.()}`, 'test', 'roots'))

describe('programs of one mesh name', () => {
  test('find each other and each other’s actors, whoever was first', async () => {
    const a = await startRoot('a', 'donny')
    const b = await startRoot('b', 'gretchen')
    for (const root of [a, b])
      for (const name of ['a', 'b', 'donny', 'gretchen']) await root.waitForLine(`${name} says hello from ${name}`)
    await endInOrder(a, b)
  })

  test('find each other when they start at the same moment, and agree on one arbiter', async () => {
    const names = ['a', 'b', 'c', 'd', 'e', 'f']
    const roots = await Promise.all(names.map((name) => startRoot(name)))
    for (const root of roots) for (const name of names) await root.waitForLine(`up ${name}`)
    // They also agree while nobody rules yet.
    await eventually('all name the same one of them as the arbiter last', () =>
      roots.some(({ id }) => roots.every((root) => lastArbiter(root) === id)),
    )
    await endInOrder(...roots)
  })

  test('elect a new arbiter when the present one is killed', async () => {
    const oldest = await startRoot('oldest')
    const others = [await startRoot('b'), await startRoot('c')]
    for (const root of others) await root.waitForLine(`${oldest.id} rules`)
    oldest.kill('SIGKILL')
    const killed = performance.now()
    const ids = others.map(({ id }) => id)
    await eventually('the others have a new arbiter', () => others.every((root) => ids.includes(lastArbiter(root))))
    expect(new Set(others.map(lastArbiter)).size).toBe(1)
    expect(performance.now() - killed).toBeLessThan(deadline(4_000))
    for (const root of others) await root.waitForLine('down oldest')
    await endInOrder(...others)
  })

  test('go on without a service that is asked to end: it leaves in order, and may join again', async () => {
    const service = await startProgram(serviceProgram, { args: ['test', 'service'] })
    const id = (await service.waitForLine(/^joined/)).split(' ')[1]!
    await using mesh = await joinMesh({ mesh: 'test', name: 'other' })
    const rules = async (one: string): Promise<boolean> =>
      (await failAfter(deadline(5_000), getArbiter)).portal.id === one
    await eventually('the service rules', async () => await rules(id))
    await (await findActor('service'))?.cancelActor({ reason: 'maintenance' })
    await eventually('it is no member', () => findActors('service').length === 0)
    await eventually('the other one rules', async () => await rules(mesh.actor.id))
    // it still cleans up, and answers no questions any more
    await using observer = await observeMesh({ mesh: 'test' })
    expect((await observer.members()).map(({ name }) => name)).toEqual(['other'])
    service.type('clean')
    await service.waitForLine('left: maintenance')
    await eventually('it has joined again', () => findActors('service').length === 1)
    service.endInput()
    expect(await service.waitForExit()).toEqual({ code: 0, signal: null })
  })

  test('remove the stale entry of a killed program, and an unreadable one', async () => {
    const dead = await startRoot('dead')
    dead.kill('SIGKILL')
    await dead.waitForExit()
    expect(rootFiles()).toEqual([`${dead.id}.json`])
    writeFileSync(join(runtimeDir.path, `greenroom-${process.getuid?.()}`, 'test', 'roots', 'garbage.json'), '{')
    await using mesh = await joinMesh({ mesh: 'test', name: 'next' })
    await eventually('only the live entry is left', () => rootFiles().join() === `${mesh.actor.id}.json`)
    const { portal } = await failAfter(deadline(5_000), getArbiter)
    expect(portal.id).toBe(mesh.actor.id)
  })

  test('do not meet those of another mesh name', async () => {
    const other = await startRoot('a', '', 'other')
    await using _mesh = await joinMesh({ mesh: 'test', name: 'b' })
    expect(await findActor('a')).toBeUndefined()
    expect(other.stdout.some((line) => line.startsWith('up b'))).toBe(false)
    await endInOrder(other)
  })
})

describe('looking up', () => {
  test('an actor of another program that was killed with its root is not found', async () => {
    const root = await startRoot('root', 'child')
    await using _mesh = await joinMesh({ mesh: 'test', name: 'watcher' })
    await failAfter(deadline(5_000), () => waitForActor('child'))
    root.kill('SIGKILL')
    await eventually('root and child are gone', async () =>
      [await findActor('root'), await findActor('child')].every((portal) => portal === undefined),
    )
    await eventually('they are known no longer', () => findActors('root').length + findActors('child').length === 0)
    await eventually('the entry of the killed root is removed', () => rootFiles().length === 1)
  })
})
