import { expect, test } from 'vitest'
import { liveView } from '../../../cli/features/live/view.ts'
import { openMeshView } from '../../../cli/kit/mesh/mesh-view.ts'
import { joinGroup } from '../../../index.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { describeTree, readVitals, showTree } from '../../../observe.ts'
import { addLiveStats } from '../../../patterns/live/stats.ts'
import { prometheusText } from '../../../telemetry/prometheus-text.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { flags, online } from './fixtures/board.ts'

expectNothingLeft()

/** Makes the current actor report some shards of `rooms`. */
function ownShards(shards: number): void {
  joinGroup('keys:rooms')
  const figures = { openKeys: 3, closedKeys: 4, bytes: 5, moves: 6, losses: 7 }
  addLiveStats(currentRuntime(), () => ({ type: 'keys', name: 'rooms', shards, ...figures }))
}

test('the vitals, the tree, describe and the metrics show keys, presence and maps', async () => {
  await using mesh = await openTestMesh({ modules: [flags] })
  await mesh.act(async () => {
    await flags.set('beta', true)
    await online.add('ada', 1)
    ownShards(2)
    const vitals = await readVitals()
    expect(vitals.live).toMatchObject([
      { name: 'flags', entries: 1, bytes: 5 },
      { name: 'online', entries: 1, bytes: 4 },
      {},
    ])
    for (const text of [showTree(await describeTree()), liveView.describe!(vitals).join('\n')])
      expect(text).toMatch(/map flags: entries 1.*presence online: entries 1.*keys rooms: shards 2, open 3, closed 4/s)
    const metrics = prometheusText([vitals], 0)
    expect(metrics).toMatch(/^greenroom_map_entries\{.*map="flags".*\} 1$/m)
    expect(metrics).toMatch(/^greenroom_presence_size\{.*presence="online".*\} 4$/m)
    expect(metrics).toMatch(/^greenroom_sharded_losses_total\{.*kind="rooms".*\} 7$/m)
  })
})

test('doctor names a map with one keeper and unowned shards, until a second actor comes', async () => {
  await using mesh = await openTestMesh({ mesh: 'studio', modules: [flags] })
  const findings = () =>
    mesh.act(async () => {
      await using meshView = await openMeshView('studio')
      return (await liveView.doctor!.mesh!(meshView, 5_000)).map(({ what }) => what)
    })
  await mesh.act(() => ownShards(100))
  await expect.poll(findings).toEqual([expect.stringContaining("'flags'"), expect.stringMatching(/^28 .*'rooms'/)])
  await (await mesh.startActor('second', { modules: [flags] })).act(() => ownShards(28))
  await expect.poll(findings).toEqual([])
})
