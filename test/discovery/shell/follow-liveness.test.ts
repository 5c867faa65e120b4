import { expect, test } from 'vitest'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { openTestMesh } from '../../../testing/index.ts'

test('a blocked root names the block as the cause of a lost call, even before its timers have fired', async () => {
  await using mesh = await openTestMesh()
  const other = await mesh.startActor('other')
  const hint = await mesh.act(() => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_800)
    return currentRuntime().network.liveness.explainLoss(other.id)
  })
  expect(hint).toMatch(/event loop of this root was blocked for \d+ ms/)
})
