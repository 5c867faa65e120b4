import { setTimeout as delay } from 'node:timers/promises'
import { beforeEach, expect, test } from 'vitest'
import { ActorDied } from '../../../node/errors/errors.ts'
import { startNetwork } from '../../../node/network/network.ts'
import { openIdentity } from '../../../node/network/security/identity.ts'
import { relayAddress, relayedBy } from '../../../node/network/connections/multiaddrs.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { type InProcessActor, type InProcessMesh, meshInProcess } from '../../support/mesh-in-process.ts'
import { within } from '../../support/within.ts'
import { ledger, note, noteEach, order, resetLedger, runs } from '../fixtures/ledger.ts'

expectNothingLeft()
beforeEach(resetLedger)

interface Relayed extends AsyncDisposable {
  readonly a: InProcessActor
  readonly b: InProcessActor
  /** Connects them without the relay as well. */
  straighten(): Promise<void>
  loseRelay(): Promise<void>
}

/** Two actors that are connected over a third one. */
async function relayed(): Promise<Relayed> {
  const mesh: InProcessMesh = await meshInProcess([ledger])
  const [a, b] = mesh.actors as [InProcessActor, InProcessActor]
  const relay = await startNetwork({ identity: await openIdentity(), secret: mesh.secret, relays: true })
  const at = relayAddress(relay.addresses())!
  await b.network.reach(relay.peerId, [at])
  await b.network.listenAt(at)
  await a.network.connect(b.id, [relayedBy(at)])
  const port = b.network.addresses().find((address) => address.includes('/tcp/') && !address.includes('p2p-circuit'))!
  return {
    a,
    b,
    // to libp2p an address without a peer id is that of somebody else
    straighten: async () => {
      await a.network.dialAddress(port.replace(/\/p2p\/.*$/, ''), AbortSignal.timeout(5_000))
    },
    loseRelay: async () => await relay.stop(),
    [Symbol.asyncDispose]: async () => {
      await mesh[Symbol.asyncDispose]()
      await relay.stop()
    },
  }
}

/** Streams of calls that lead over the relay, and of those that do not. */
function streamsOf(actor: InProcessActor, other: InProcessActor): { relayed: number; direct: number } {
  const count = { relayed: 0, direct: 0 }
  for (const { peer, address, streams } of actor.network.connections())
    if (peer === other.id) count[address.includes('p2p-circuit') ? 'relayed' : 'direct'] += streams
  return count
}

test('calls move to a direct connection once each and in order, while running ones continue', async () => {
  await using way = await relayed()
  const { a, b } = way
  const portal = a.portalTo(b)
  const long = portal.run(note, -1, 300)
  const calls: Promise<number>[] = []
  const call = (): void => void calls.push(portal.run(note, calls.length, calls.length % 3))
  while (calls.length < 500) call()
  const straight = way.straighten()
  while (streamsOf(a, b).direct === 0) {
    call()
    await new Promise(setImmediate)
  }
  await straight
  for (let more = 0; more < 500; more++) call()
  const results = await within('all calls', Promise.all(calls))
  expect(results).toEqual(results.map((_, index) => index))
  expect(order).toEqual([-1, ...results])
  expect(Math.max(...runs.values())).toBe(1)
  expect(await long).toBe(-1)
  await eventually('nothing leads over the relay any more', () => streamsOf(a, b).relayed === 0)
})

test('a running stream stays on the relay, and the next one uses the direct connection', async () => {
  await using way = await relayed()
  const { a, b } = way
  const portal = a.portalTo(b)
  const items: number[] = []
  for await (const item of portal.run(noteEach, 50)) {
    if (item === 10) await way.straighten()
    items.push(item)
  }
  expect(items).toEqual(Array.from({ length: 50 }, (_, index) => index))
  await eventually('its streams are gone', () => streamsOf(a, b).relayed === 0)
  const next = portal.run(noteEach, 3)[Symbol.asyncIterator]()
  await next.next()
  expect(streamsOf(a, b)).toMatchObject({ relayed: 0 })
  await next.return?.()
})

test('calls over the direct connection survive the loss of the relay', async () => {
  await using way = await relayed()
  const { a, b } = way
  const portal = a.portalTo(b)
  await portal.run(note, 0)
  await way.straighten()
  await eventually('calls go directly', () => streamsOf(a, b).direct > 0 && streamsOf(a, b).relayed === 0)
  const call = portal.run(note, 1, 300)
  await way.loseRelay()
  await eventually('the way over the relay is gone', () => a.network.connections().every(({ peer }) => peer === b.id))
  expect(await within('the calls', Promise.all([call, portal.run(note, 2)]))).toEqual([1, 2])
})

test.each([0, 1, 2, 5, 10])(
  'a direct connection that breaks %d ms after opening does not affect later calls',
  async (ms) => {
    await using way = await relayed()
    const { a, b } = way
    const portal = a.portalTo(b)
    await portal.run(note, -1)
    const calls = Array.from({ length: 100 }, async (_, index) => await portal.run(note, index, index % 3))
    await way.straighten()
    await delay(ms)
    const connection = await a.network.connect(b.id, [])
    expect(connection.remoteAddr.toString()).not.toContain('p2p-circuit')
    const more = Array.from({ length: 100 }, async (_, index) => await portal.run(note, 100 + index))
    connection.abort(new Error('the cable was cut'))
    const outcomes = await within('all calls', Promise.allSettled([...calls, ...more]))
    const failures = outcomes.flatMap((outcome) => (outcome.status === 'rejected' ? [outcome.reason as unknown] : []))
    expect(failures.filter((failure) => !(failure instanceof ActorDied))).toEqual([])
    expect(Math.max(...runs.values())).toBe(1)
    expect(await within('a later call', portal.run(note, 200))).toBe(200)
  },
)
