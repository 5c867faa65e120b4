import { expect, test } from 'vitest'
import { describeTree, showTree } from '../../observe.ts'
import type { TestActor } from '../../testing/index.ts'
import { eventually } from '../support/eventually.ts'
import { gate, holding, sides } from './fixtures/ring.ts'
import { declare, serve, until } from './workflow/support.ts'

async function treeOf(actor: TestActor): Promise<string> {
  return await actor.act(async () => showTree(await describeTree()))
}

test("a tree shows an entity's key at the caller and at the replica, as one short line", async () => {
  const { mesh, replicas } = await serve([sides.north.kind])
  const caller = await mesh.startActor('caller')
  const opened = Promise.withResolvers<void>()
  gate.isOpen = opened.promise
  const keys = ['lobby', 'red\u001B[31m\n\u202E', '🎭'.repeat(60)]
  const calls = keys.map(async (key) => await caller.act(async () => await sides.north.hold(key)))
  await eventually('all are held', () => keys.every((key) => holding.has(`north/${key}`)))
  const [made, served] = [await treeOf(caller), await treeOf(replicas[0]!)]
  const { waits } = await caller.act(async () => await describeTree())
  opened.resolve()
  await Promise.all(calls)

  for (const shown of ['lobby', 'red\\x1b[31m\\x0a\\x202e', `${'🎭'.repeat(49)}\uFFFD…`]) {
    expect(made).toContain(`is calling north#hold of '${shown}' in a (`)
    expect(served).toContain(`runs north#hold of '${shown}' for caller (`)
  }
  expect(waits).toContainEqual(expect.objectContaining({ key: 'lobby' }))
})

test('a tree shows the key of a workflow run that is awaited', async () => {
  const order = declare('order', async (flow) => await flow.sleep('cooling', 3_600_000))
  const { mesh, replicas } = await serve([order])
  const caller = await mesh.startActor('caller')
  await caller.act(async () => {
    const run = order.get('A-17')
    await run.start()
    await until(run, 'waiting')
    const result = run.result().catch(() => {})
    await eventually('the caller shows it', async () => /order#\S+ of 'A-17' in a/.test(await treeOf(caller)))
    await eventually('the replica shows it', async () => /of 'A-17' for caller/.test(await treeOf(replicas[0]!)))
    await run.cancel()
    await result
  })
})
