import { describe, expect, test } from 'vitest'
import { ActorDied, findActor, findActors, joinMesh, observeMesh } from '../../../index.ts'
import type { MeshEvent } from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { within } from '../../support/within.ts'
import { hello } from '../../nursery/fixtures/mesh-program.ts'
import { startRoot, endInOrder, lastArbiter } from './support/roots.ts'

useRuntimeDir()
expectNothingLeft()

describe('looking up', () => {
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
})
