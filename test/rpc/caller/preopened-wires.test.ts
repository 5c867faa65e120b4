import { expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { type InProcessActor, meshInProcess } from '../../support/mesh-in-process.ts'
import { ledger, note } from '../fixtures/ledger.ts'

expectNothingLeft()

/** Streams between two actors, as the first one sees them. */
function streamsBetween(a: InProcessActor, b: InProcessActor): number {
  return a.network.connections().reduce((sum, { peer, streams }) => sum + (peer === b.id ? streams : 0), 0)
}

test('the first call uses the preopened lane, even while it is still opening', async () => {
  await using mesh = await meshInProcess([ledger], 3)
  const [a, b, c] = mesh.actors as [InProcessActor, InProcessActor, InProcessActor]
  for (const other of [b, c]) await a.network.connect(other.id, other.target.addresses)
  a.rpc.preopenLane(b.id)
  a.rpc.preopenLane(b.id)
  expect(await a.portalTo(b).run(note, 1)).toBe(1)
  a.rpc.preopenLane(c.id)
  await eventually('it is open', () => streamsBetween(a, c) > 0)
  expect(await a.portalTo(c).run(note, 2)).toBe(2)
  await eventually('one is left', () => streamsBetween(a, b) === 1 && streamsBetween(a, c) === 1)
})

test('a failed preopen does not affect later calls', async () => {
  await using mesh = await meshInProcess([ledger])
  const [a, b] = mesh.actors as [InProcessActor, InProcessActor]
  a.rpc.preopenLane(b.id)
  expect(await a.portalTo(b).run(note, 1)).toBe(1)
})

test('a preopened lane that the peer closed is reopened', async () => {
  await using mesh = await meshInProcess([ledger])
  const [a, b] = mesh.actors as [InProcessActor, InProcessActor]
  const connection = await a.network.connect(b.id, b.target.addresses)
  a.rpc.preopenLane(b.id)
  await eventually('it is open', () => streamsBetween(a, b) > 0)
  connection.abort(new Error('the cable was cut'))
  await eventually('it is gone', () => streamsBetween(a, b) === 0)
  expect(await a.portalTo(b).run(note, 1)).toBe(1)
})
