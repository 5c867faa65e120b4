import { setTimeout as delay } from 'node:timers/promises'
import type { Connection } from '@libp2p/interface'
import { beforeEach, expect, test } from 'vitest'
import { IDLE_PROTOCOL } from '../../../../node/network/connections/idle-connections.ts'
import { delayInput } from '../../../../node/network/libp2p-internals/transport-input.ts'
import { randomSource } from '../../../rpc/fixtures/random.ts'
import { add, compute, count, deaf, events, gate, resetStage, stage } from '../../../rpc/fixtures/stage.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { type InProcessActor, type InProcessMesh, meshInProcess } from '../../../support/mesh-in-process.ts'

expectNothingLeft()
beforeEach(resetStage)

const IDLE_MS = 20

/** Actors on TCP that know each other's addresses. */
async function openMesh(size: number): Promise<InProcessMesh> {
  const mesh = await meshInProcess([stage], size, undefined, [{ listen: ['/ip4/127.0.0.1/tcp/0'] }])
  for (const { network } of mesh.actors)
    network.follow((id) => mesh.actors.find((one) => one.id === id)?.target.addresses)
  return mesh
}

function closeWhenIdle(...actors: InProcessActor[]): void {
  for (const { network } of actors) network.idle.start({ idleMs: IDLE_MS, maxFactor: 1, keeps: () => false })
}

async function untilClosed(a: InProcessActor, b: InProcessActor): Promise<void> {
  await eventually('the connection has closed', () => !a.network.isConnected(b.id) && !b.network.isConnected(a.id))
}

/** Lets as much time pass as it takes to close three idle connections of an actor. */
async function outlast(actor: InProcessActor, other: InProcessActor): Promise<void> {
  for (let i = 0; i < 3; i++) {
    await actor.portalTo(other).ping()
    await untilClosed(actor, other)
  }
}

function connectionOf({ network }: InProcessActor, to: InProcessActor): Connection {
  const found: Connection[] = []
  network.eachConnection((connection) => found.push(connection))()
  return found.find(({ remotePeer }) => remotePeer.toString() === to.id)!
}

test('a connection without calls closes, and the next call of either side dials again', async () => {
  await using mesh = await openMesh(2)
  const [a, b] = mesh.actors as [InProcessActor, InProcessActor]
  closeWhenIdle(a, b)
  for (const [from, to] of [
    [a, b],
    [b, a],
    [b, a],
  ] as const) {
    expect(await from.portalTo(to).run(add, 1, 2)).toBe(3)
    await untilClosed(a, b)
  }
})

test('a connection that was needed again stays open for longer', async () => {
  await using mesh = await openMesh(2)
  const [a, b] = mesh.actors as [InProcessActor, InProcessActor]
  for (const { network } of [a, b]) network.idle.start({ idleMs: IDLE_MS, keeps: () => false })
  let calledAt = 0
  for (let i = 0; i < 3; i++) {
    calledAt = performance.now()
    await a.portalTo(b).ping()
    await untilClosed(a, b)
  }
  expect(performance.now() - calledAt).toBeGreaterThan(12 * IDLE_MS)
})

test.each(['dialler', 'acceptor'])('a silent call or stream of the %s keeps its connection', async (side) => {
  await using mesh = await openMesh(4)
  const [a, calling, streaming, other] = mesh.actors as InProcessActor[] as [InProcessActor, ...InProcessActor[]]
  closeWhenIdle(...mesh.actors)
  const portalOf = async (peer: InProcessActor) => {
    await a.portalTo(peer).ping()
    return side === 'dialler' ? a.portalTo(peer) : peer.portalTo(a)
  }
  const call = (await portalOf(calling!)).run(deaf)
  const numbers = (await portalOf(streaming!)).run(count, Infinity)[Symbol.asyncIterator]()
  await numbers.next()
  await outlast(a, other!)
  gate.resolve()
  await expect(call).resolves.toBeTypeOf('string')
  expect((await numbers.next()).value).toBe(1)
  await numbers.return?.()
  await untilClosed(a, calling!)
  await untilClosed(a, streaming!)
})

test('a peer stays connected if it cannot be dialled, is no actor, or is to be kept', async () => {
  await using mesh = await openMesh(5)
  const [a, hidden, earlier, kept, other] = mesh.actors as InProcessActor[] as [InProcessActor, ...InProcessActor[]]
  const addressesOf = (id: string) => mesh.actors.find((one) => one.id === id)?.target.addresses
  // As behind a firewall. The port is this test's own, and answers with another peer id.
  const wrong = other!.target.addresses.map((address) => address.replace(other!.id, hidden!.id))
  a.network.follow((id) => (id === hidden!.id ? wrong : addressesOf(id)))
  a.network.idle.start({ idleMs: IDLE_MS, maxFactor: 1, keeps: (id) => id === kept!.id })
  closeWhenIdle(hidden!, kept!, other!)
  await Promise.all([hidden!.portalTo(a).ping(), kept!.portalTo(a).ping(), a.portalTo(earlier!).ping()])
  await outlast(a, other!)
  expect([hidden!, earlier!, kept!].map(({ id }) => a.network.isConnected(id))).toEqual([true, true, true])
  expect(await a.rpc.portal({ ...hidden!.target, addresses: [] }).run(add, 2, 2)).toBe(4)
})

test.each([
  { mayRelay: true, isCalled: false, dials: 0 },
  { mayRelay: true, isCalled: true, dials: 1 },
  { mayRelay: false, isCalled: false, dials: 1 },
])('a closing takes $dials test dials if mayRelay is $mayRelay and isCalled $isCalled', async (row) => {
  await using mesh = await openMesh(2)
  const [a, b] = mesh.actors as [InProcessActor, InProcessActor]
  let connections = 0
  b.network.eachConnection(() => {
    connections += 1
  })
  await (row.isCalled ? a.portalTo(b).ping() : a.network.reach(b.id, []))
  for (const { network } of [a, b])
    network.idle.start({ idleMs: IDLE_MS, keeps: () => false, mayRelay: () => row.mayRelay })
  await untilClosed(a, b)
  expect(connections).toBe(1 + row.dials)
})

test('calls in both directions at any moment of a closing succeed, and run once and in order', async () => {
  await using mesh = await openMesh(2)
  const [a, b] = mesh.actors as [InProcessActor, InProcessActor]
  closeWhenIdle(a, b)
  let closings = 0
  a.network.onDisconnect(() => {
    closings += 1
  })
  // The delay stretches each step of a closing, so that calls fall into all of them.
  for (const { network } of [a, b]) network.eachConnection((connection) => void delayInput(connection, 2))
  const random = randomSource(58)
  const sent: string[] = []
  while (closings < 10 || sent.length < 60) {
    const [from, to] = random.chance(0.5) ? [a, b] : [b, a]
    const labels = [`call ${sent.length}`, `call ${sent.length + 1}`]
    sent.push(...labels)
    await Promise.all(labels.map((label) => from.portalTo(to).run(compute, label, 0)))
    await delay(IDLE_MS + random.int(3 * IDLE_MS))
  }
  expect(events).toEqual(sent)
})

test('a call waits only briefly for a dialler that hangs in a closing, and then succeeds', async () => {
  await using mesh = await openMesh(2)
  const [a, b] = mesh.actors as [InProcessActor, InProcessActor]
  // So it does not dial back, and the call has no other connection to use.
  b.network.follow(() => undefined)
  await a.portalTo(b).ping()
  await b.portalTo(a).ping()
  const connection = connectionOf(a, b)
  const newStream = connection.newStream.bind(connection)
  const held = Promise.withResolvers<() => void>()
  connection.newStream = async (protocol, options) => {
    const stream = await newStream(protocol, options)
    if (protocol === IDLE_PROTOCOL) held.resolve(delayInput(connection, Infinity))
    return stream
  }
  closeWhenIdle(b, a)
  const resume = await held.promise
  const lanes = () =>
    connectionOf(b, a).streams.filter(
      ({ direction, writeStatus }) => direction === 'outbound' && writeStatus === 'writable',
    )
  await eventually('the peer has agreed and closed its lane', () => lanes().length === 0)
  const call = b.portalTo(a).run(compute, 'late', 0)
  await eventually('the peer opens a lane again', () => lanes().length === 1)
  resume()
  expect(await call).toBe('late')
  expect(events).toEqual(['late'])
})
