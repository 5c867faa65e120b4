import { beforeEach, expect, test } from 'vitest'
import { broadcast, findActors } from '../../../index.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { holdNursery } from '../../support/hold-nursery.ts'
import { counted, runAndCall, runAndWait, runs } from '../fixtures/counted.ts'

expectNothingLeft()
beforeEach(() => {
  runs.length = 0
})

/** Starts a root with two workers, so that a broadcast from another tree is relayed. */
async function startWorkers(mesh: TestMesh): Promise<TestActor> {
  const root = await mesh.startActor('root')
  const nursery = await holdNursery(root)
  for (let i = 0; i < 2; i++) await root.act(() => nursery.startActor('worker', { modules: [counted] }))
  await mesh.act(() => eventually('both are known', () => findActors('worker').length === 2))
  return root
}

test('a broadcast does not repeat a function that passes on a refusal of its own call', async () => {
  await using mesh = await openTestMesh({ mesh: 'market' })
  await mesh.startActor('guarded', { modules: [counted], grants: 'required' })
  await startWorkers(mesh)
  const outcomes = await mesh.act(() => broadcast('worker', runAndCall, 'guarded'))
  const refused = { status: 'rejected', reason: { cause: { code: 'NOT_GRANTED' } } }
  expect(outcomes).toMatchObject([refused, refused])
  expect(runs.toSorted()).toEqual(outcomes.map(({ actor }) => actor.id).toSorted())
})

test('a broadcast does not repeat its calls when the connection to their root breaks', async () => {
  await using mesh = await openTestMesh()
  const root = await startWorkers(mesh)
  await mesh.act(async () => {
    const outcomes = broadcast({ name: 'worker', timeoutMs: 20_000 }, runAndWait, 600_000)
    await eventually('both run', () => runs.length === 2)
    ;(await currentRuntime().network.connect(root.id, [])).abort(new Error('a reset'))
    const lost = { status: 'rejected', reason: { code: 'ACTOR_DIED', mayHaveRun: true } }
    expect(await outcomes).toMatchObject([lost, lost])
    await broadcast('worker', runAndWait, 0)
    expect(runs).toHaveLength(4)
  })
})
