import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import {
  ActorDied,
  DeadlineExceeded,
  failAfter,
  findActor,
  findActors,
  getArbiter,
  InvalidArgument,
  joinMesh,
  type MeshEvent,
  moveOnAfter,
  observeMesh,
  openNursery,
  sleep,
  waitForActor,
  watchActors,
} from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { within } from '../../support/within.ts'
import { actors, whoAmI } from '../fixtures/actors.ts'
import { loaded, slow } from '../fixtures/loads-slowly.ts'
import { hello } from '../fixtures/mesh-program.ts'

const runtimeDir = useRuntimeDir()
expectNothingLeft()

const program = new URL('../fixtures/mesh-program.ts', import.meta.url)
const serviceProgram = new URL('../fixtures/service-program.ts', import.meta.url)

async function startRoot(name: string, actor = '', mesh = 'test'): Promise<Program & { id: string }> {
  const root = await startProgram(program, { args: [mesh, name, actor] })
  const [, id = ''] = /^joined (\S+)/.exec(await root.waitForLine(/^joined/)) ?? []
  return Object.assign(root, { id })
}

async function endInOrder(...roots: Program[]): Promise<void> {
  for (const root of roots) root.kill('SIGTERM')
  for (const root of roots) expect(await root.waitForExit()).toEqual({ code: 143, signal: null })
}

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

  test('keep their identity over restarts when asked to', async () => {
    const ids: string[] = []
    for (let i = 0; i < 2; i++) {
      await using mesh = await joinMesh({ mesh: 'test', name: 'keeper', identity: 'kept' })
      ids.push(mesh.actor.id)
    }
    expect(ids[0]).toBe(ids[1])
    await using other = await joinMesh({ mesh: 'test', name: 'other', identity: 'kept' })
    expect(other.actor.id).not.toBe(ids[0])
  })

  test('a mesh without a name leaves nothing on disk', async () => {
    await using _mesh = await joinMesh()
    expect(existsSync(join(runtimeDir.path, `greenroom-${process.getuid?.()}`))).toBe(false)
  })
})

describe('looking up', () => {
  test('an unknown name gives undefined, and waiting for it times out', async () => {
    await using _mesh = await joinMesh()
    expect(await findActor('nobody')).toBeUndefined()
    expect(findActors('nobody')).toEqual([])
    const waiting = failAfter(100, () => waitForActor('nobody'))
    await expect(waiting).rejects.toBeInstanceOf(DeadlineExceeded)
    await expect(waiting).rejects.toThrow("not done within 100 ms, while waiting for an actor named 'nobody'")
  })

  test('an invalid name is refused', async () => {
    await using _mesh = await joinMesh()
    for (const name of [undefined, '', 7, {}] as string[]) {
      await expect(findActor(name)).rejects.toBeInstanceOf(InvalidArgument)
      await expect(waitForActor(name)).rejects.toBeInstanceOf(InvalidArgument)
    }
    for (const name of ['', 7, {}] as string[]) expect(() => findActors(name)).toThrow(InvalidArgument)
  })

  test('a killed actor leaves the registry: look-ups give undefined', async () => {
    await using _mesh = await joinMesh()
    const death = openNursery(async (nursery) => {
      const victim = await nursery.startActor('victim', { modules: [actors] })
      expect((await findActor('victim'))?.id).toBe(victim.id)
      const { pid } = await victim.run(whoAmI)
      process.kill(pid, 'SIGKILL')
      await sleep(600_000)
    })
    await expect(death).rejects.toBeInstanceOf(ActorDied)
    expect(await findActor('victim')).toBeUndefined()
  })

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

  test('waits for a frozen actor until it is declared dead, and finds it again when it resumes', async () => {
    const [frozen, next] = [await startRoot('twin'), await startRoot('twin')]
    await using mesh = await joinMesh({ mesh: 'test', name: 'watcher' })
    await eventually('both are known', () => findActors('twin').length === 2)
    const [portal] = findActors('twin')
    frozen.kill('SIGSTOP')
    const found = findActor('twin')
    await eventually('it is called dead', () => findActors('twin').length === 1, 10_000)
    expect((await within('the look-up', found, 1_000))?.id).toBe(next.id)
    await expect(within('a call', portal!.run(hello), 3_000)).rejects.toBeInstanceOf(ActorDied)
    // The election has timers of its own, and may end after the verdict.
    await eventually('another one rules', () => [next.id, mesh.actor.id].includes(lastArbiter(next)))
    const thawed = Date.now()
    frozen.kill('SIGCONT')
    await eventually('it is found again', async () => (await findActor('twin'))?.id === frozen.id)
    expect(await portal!.run(hello)).toBe('hello from twin')
    // who was frozen has learnt late what happened meanwhile: others tell it
    const past: MeshEvent[] = []
    await using observer = await observeMesh()
    for await (const event of observer.events({ recent: 1_000, follow: false })) past.push(event)
    const meanwhile = past.filter(({ at }) => at <= thawed)
    expect(meanwhile).toContainEqual(expect.objectContaining({ type: 'down', why: 'dead' }))
    const rulers = meanwhile.flatMap((event) => (event.type === 'arbiter' ? (event.actor?.id ?? []) : []))
    expect([next.id, mesh.actor.id]).toContain(rulers.at(-1))
    await endInOrder(frozen, next)
  })

  test('an actor whose module takes its time to load is found when it can be called', async () => {
    await using _mesh = await joinMesh()
    await openNursery(async (nursery) => {
      const starting = nursery.startActor('slow', { modules: [slow] })
      const portal = await failAfter(deadline(5_000), () => waitForActor('slow'))
      expect(await portal.run(loaded)).toBe(true)
      await starting
      nursery.cancel()
    })
  })

  test('of several actors with one name the oldest is first, and all are given', async () => {
    await using _mesh = await joinMesh()
    await openNursery(async (nursery) => {
      const first = await nursery.startActor('twin', { modules: [actors] })
      const second = await nursery.startActor('twin', { modules: [actors] })
      expect((await findActor('twin'))?.id).toBe(first.id)
      expect((await waitForActor('twin')).id).toBe(first.id)
      expect(findActors('twin').map((portal) => portal.id)).toEqual([first.id, second.id])
      await first.cancelActor()
      await eventually('the other twin is found', async () => (await findActor('twin'))?.id === second.id)
      expect(await findActor(second.id)).toBeUndefined()
      nursery.cancel()
    })
  })

  test.each([2, 4, 8])('%i actors of one name are found, end together, and are no longer found', async (count) => {
    await using _mesh = await joinMesh()
    await openNursery(async (nursery) => {
      await Promise.all(Array.from({ length: count }, () => nursery.startActor('twin', { modules: [actors] })))
      expect(findActors('twin')).toHaveLength(count)
      nursery.cancel()
    })
    expect(findActors('twin')).toEqual([])
  })

  test('watchActors yields the running actors, then starts and stops', async () => {
    await using mesh = await joinMesh({ name: 'watcher' })
    const seen: string[] = []
    await moveOnAfter(deadline(10_000), async () => {
      for await (const { type, actor } of watchActors()) {
        seen.push(`${type} ${actor.name}`)
        if (seen.length === 1) {
          void openNursery(async (nursery) => {
            await nursery.startActor('guest', { modules: [actors] })
            nursery.cancel()
          })
        }
        if (type === 'down') break
      }
    })
    expect(seen).toEqual(['up watcher', 'up guest', 'down guest'])
    expect(mesh.actor.name).toBe('watcher')
  })

  test('a lone root is the arbiter of term 1', async () => {
    await using mesh = await joinMesh({ modules: [actors] })
    const { portal, term } = await getArbiter()
    expect(portal.id).toBe(mesh.actor.id)
    expect(term).toBe(1)
    expect((await portal.run(whoAmI)).pid).toBe(process.pid)
  })
})

/** The peer id that a program has last named as the arbiter. */
function lastArbiter(root: Program): string {
  const line = root.stdout.findLast((said) => said.includes(' rules')) ?? ''
  return line.split(' ')[0] ?? ''
}
