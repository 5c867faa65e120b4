import { beforeEach, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { type InProcessActor, meshInProcess } from '../../support/mesh-in-process.ts'
import { within } from '../../support/within.ts'
import { ledger, note, noteEach, order, resetLedger, runs } from '../fixtures/ledger.ts'

expectNothingLeft()
beforeEach(resetLedger)

/** What one end says of its connections to the other one: who has dialled each of them, and how many streams it has. */
function connectionsOf(actor: InProcessActor): { dialler: string; streams: number }[] {
  return actor.network.connections().map(({ peer, direction, streams }) => ({
    dialler: direction === 'outbound' ? actor.id : peer,
    streams,
  }))
}

/** The one whose dial stays first. */
function inOrder(actors: readonly InProcessActor[]): [InProcessActor, InProcessActor] {
  return actors.toSorted((a, b) => (a.id < b.id ? -1 : 1)) as [InProcessActor, InProcessActor]
}

/** Dials a peer that is connected: to libp2p an address without a peer id is that of somebody else. */
async function dialAnyway(from: InProcessActor, to: InProcessActor): Promise<void> {
  const port = to.network.addresses().find((address) => address.includes('/tcp/')) ?? ''
  await from.network.dialAddress(port.replace(/\/p2p\/.*$/, ''), AbortSignal.timeout(5_000))
}

test('two actors that dial each other at one moment end with one connection, and their calls go on in order', async () => {
  await using mesh = await meshInProcess([ledger])
  const [lower, higher] = inOrder(mesh.actors)
  const there = lower.portalTo(higher)
  const back = higher.portalTo(lower)
  const calls: Promise<number>[] = []
  // even ones go there, odd ones back
  const call = (): void => {
    for (const portal of [there, back]) calls.push(portal.run(note, calls.length, calls.length % 3))
  }
  call()
  const [one, other] = [lower, higher].map((actor) => connectionsOf(actor))
  expect([one, other]).toEqual([[], []])
  await eventually('both dials have come through', () => connectionsOf(lower).length === 2)
  await eventually('one is left', async () => {
    call()
    await new Promise(setImmediate)
    return [lower, higher].every((actor) => connectionsOf(actor).length === 1)
  })
  call()
  const results = await within('all calls', Promise.all(calls))
  expect(results).toEqual(results.map((_, index) => index))
  expect(Math.max(...runs.values())).toBe(1)
  for (const way of [0, 1])
    expect(order.filter((number) => number % 2 === way)).toEqual(results.filter((number) => number % 2 === way))
  for (const actor of [lower, higher]) expect(connectionsOf(actor)).toMatchObject([{ dialler: lower.id }])
})

test('a preopened lane moves to the preferred connection, and keeps no duplicate open', async () => {
  await using mesh = await meshInProcess([ledger])
  const [lower, higher] = inOrder(mesh.actors)
  await dialAnyway(higher, lower)
  await eventually('they are connected', () => connectionsOf(lower).length === 1)
  lower.rpc.preopenLane(higher.id)
  await eventually('it is open', () => connectionsOf(lower).some(({ streams }) => streams > 0))
  await dialAnyway(lower, higher)
  await eventually('one is left', () => [lower, higher].every((actor) => connectionsOf(actor).length === 1))
  expect(connectionsOf(lower)).toMatchObject([{ dialler: lower.id, streams: 1 }])
  expect(await lower.portalTo(higher).run(note, 1)).toBe(1)
  expect(connectionsOf(lower)).toMatchObject([{ dialler: lower.id, streams: 1 }])
})

test('a duplicate connection stays open until its streams end', async () => {
  await using mesh = await meshInProcess([ledger])
  const [lower, higher] = inOrder(mesh.actors)
  const items: number[] = []
  for await (const item of higher.portalTo(lower).run(noteEach, 2_000)) {
    items.push(item)
    if (item !== 10) continue
    await dialAnyway(lower, higher)
    await eventually('calls go over the other one', () =>
      connectionsOf(higher).some(({ dialler, streams }) => dialler === lower.id && streams > 0),
    )
    expect(connectionsOf(higher)).toHaveLength(2)
  }
  expect(items).toEqual(Array.from({ length: 2_000 }, (_, index) => index))
  await eventually('one is left', () => [lower, higher].every((actor) => connectionsOf(actor).length === 1))
  for (const actor of [lower, higher]) expect(connectionsOf(actor)).toMatchObject([{ dialler: lower.id }])
})
