import { expect, test } from 'vitest'
import { openNursery, type RemoteActorError } from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { holdNursery } from '../../support/hold-nursery.ts'
import { overbook, placed, stackFrom } from '../fixtures/placed.ts'

expectNothingLeft()

const modules = [placed]

// Security: Fill a hosting root with actors
test('a host limits its actors across owners', async () => {
  await using mesh = await openTestMesh()
  await mesh.startActor('host', { allowSpawn: { maxActors: 2, maxActorsPerPeer: 2 } })
  const other = await mesh.startActor('other')
  const ofOther = await holdNursery(other)
  await other.act(() => ofOther.startActor('first', { modules, on: 'host' }))
  await mesh.act(() =>
    openNursery(async (nursery) => {
      await nursery.startActor('second', { modules, on: 'host' })
      await expect(nursery.startActor('third', { modules, on: 'host' })).rejects.toThrow('already hosts 2 actors')
      nursery.cancel()
    }),
  )
  ofOther.cancel()
})

// Security: Read a hosting root's stacks through a hosted actor
test("a hosted actor gets no stack from its host's tree", async () => {
  await using mesh = await openTestMesh()
  const host = await mesh.startActor('host', { allowSpawn: true, modules })
  const ofHost = await holdNursery(host)
  const child = await host.act(() => ofHost.startActor('child', { modules }))
  expect(await host.act(() => child.run(stackFrom, 'host'))).toContain('placed.ts')
  await mesh.act(() =>
    openNursery(async (nursery) => {
      const hosted = await nursery.startActor('hosted', { modules, on: 'host' })
      for (const name of ['host', 'child']) expect(await hosted.run(stackFrom, name)).not.toContain('placed.ts')
      expect(((await failureOf(hosted.run(overbook, 1))) as RemoteActorError).remoteStack).toContain('placed.ts')
      nursery.cancel()
    }),
  )
})
