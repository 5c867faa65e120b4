import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { Connection, Stream } from '@libp2p/interface'
import { expect, test } from 'vitest'
import { type Host, startHost } from '../../../../node/network/host.ts'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import { GOSSIP_RECONNECT_MS } from '../../../../node/network/connections/gossip-peers.ts'
import { relayAddress } from '../../../../node/network/connections/multiaddrs.ts'
import { SETTLE_MS } from '../../../../node/network/connections/duplicate-connections.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { startLossyPath } from '../../fixtures/lossy-path.ts'

expectNothingLeft()

const TOPIC = 'news'
const BOTH = ['higher', 'lower']
const secret = new Uint8Array(randomBytes(32))

interface Pair extends AsyncDisposable {
  /** The one whose dial stays. */
  readonly lower: Host
  readonly higher: Host
}

async function startPair(relays = false): Promise<Pair> {
  const start = async (): Promise<Host> =>
    await startHost({ identity: await openIdentity(), secret, listen: ['/ip4/127.0.0.1/tcp/0'], relays })
  const hosts = await Promise.all([start(), start()])
  const [lower, higher] = hosts.toSorted((a, b) => (a.peerId < b.peerId ? -1 : 1)) as [Host, Host]
  return { lower, higher, [Symbol.asyncDispose]: async () => void (await Promise.all(hosts.map((one) => one.stop()))) }
}

/** Dials a peer that may be connected: to libp2p an address without a peer id is that of somebody else. */
async function dialAnyway(from: Host, to: Host): Promise<void> {
  const [address = ''] = to.addresses()
  await from.dialAddress(address.replace(/\/p2p\/.*$/, ''), AbortSignal.timeout(5_000))
}

function portOf(host: Host): number {
  return Number(/\/tcp\/(\d+)/.exec(host.addresses()[0] ?? '')?.[1])
}

/** Who has dialled each of the connections of a pair, as each of both says. */
function dialsOf({ lower, higher }: Pair): string[][] {
  const dialler = (self: string, direction: string): string => {
    const isOwn = direction === 'outbound'
    return isOwn === (self === lower.peerId) ? 'lower' : 'higher'
  }
  return [lower, higher].map((host) => host.connections().map(({ direction }) => dialler(host.peerId, direction)))
}

async function untilOne(pair: Pair): Promise<void> {
  await eventually('the one of the lower peer id is left', () => dialsOf(pair).flat().join() === 'lower,lower')
}

test.each([
  ['the one that ends', 'higher'],
  ['the one that stays', 'lower'],
] as const)('gossip that met over %s is heard in both directions over the one that is left', async (_which, first) => {
  await using pair = await startPair()
  const { lower, higher } = pair
  const heard = new Set<string>()
  for (const { gossip, peerId } of [lower, higher]) {
    gossip!.addEventListener('message', ({ detail }) => heard.add(`${peerId} ${Buffer.from(detail.data).toString()}`))
    gossip!.subscribe(TOPIC)
  }
  const reaches = async (from: Host, to: Host, text: string): Promise<void> => {
    await from.gossip!.publish(TOPIC, Buffer.from(text))
    await eventually(`${text} is heard`, () => heard.has(`${to.peerId} ${text}`))
  }
  const second = first === 'lower' ? higher : lower
  await dialAnyway(pair[first], second)
  lower.introduce(higher.peerId)
  higher.introduce(lower.peerId)
  const subscribed = (): boolean => [lower, higher].every(({ gossip }) => gossip!.getSubscribers(TOPIC).length === 1)
  await eventually('both know of each other', subscribed)
  await dialAnyway(second, pair[first])
  await reaches(lower, higher, 'while there are two')
  expect(dialsOf(pair).map((dials) => dials.toSorted())).toEqual([BOTH, BOTH])
  await untilOne(pair)
  expect(subscribed()).toBe(true)
  await reaches(lower, higher, 'there')
  await reaches(higher, lower, 'and back')
})

test('gossip that each end has begun over its own dial is heard in both directions over the one that is left', async () => {
  await using pair = await startPair()
  const { lower, higher } = pair
  for (const { gossip } of [lower, higher]) gossip!.subscribe(TOPIC)
  await Promise.all([
    lower.connect(higher.peerId, higher.addresses()).then(() => lower.introduce(higher.peerId)),
    higher.connect(lower.peerId, lower.addresses()).then(() => higher.introduce(lower.peerId)),
  ])
  await untilOne(pair)
  for (const [from, to] of [
    [lower, higher],
    [higher, lower],
  ] as const) {
    const heard = Promise.withResolvers<void>()
    to.gossip!.addEventListener('message', () => heard.resolve(), { once: true })
    const { recipients } = await from.gossip!.publish(TOPIC, Buffer.from(from.peerId))
    expect(recipients.map(String)).toEqual([to.peerId])
    await heard.promise
  }
})

/** Lets two gossip over the connection that ends when there is another one. */
async function gossipOverHigher({ lower, higher }: Pair): Promise<void> {
  for (const { gossip } of [lower, higher]) gossip!.subscribe(TOPIC)
  await higher.connect(lower.peerId, lower.addresses())
  lower.introduce(higher.peerId)
  higher.introduce(lower.peerId)
  await eventually('both gossip', async () => await gossipsBothWays({ lower, higher }))
}

async function gossipsBothWays({ lower, higher }: Pick<Pair, 'lower' | 'higher'>): Promise<boolean> {
  const said = [lower, higher].map(async ({ gossip }) => await gossip!.publish(TOPIC, randomBytes(8)))
  return (await Promise.all(said)).every(({ recipients }) => recipients.length === 1)
}

test('gossip goes over to a connection that answers more slowly, and neither end parts from the other one', async () => {
  await using pair = await startPair()
  const { lower, higher } = pair
  await gossipOverHigher(pair)
  await using path = await startLossyPath(portOf(higher), 100)
  await lower.dialAddress(`/ip4/127.0.0.1/tcp/${path.port}`, AbortSignal.timeout(5_000))
  await eventually('there are two', () => dialsOf(pair).every(({ length }) => length === 2))
  await untilOne(pair)
  for (const { gossip } of [lower, higher]) expect(gossip!.getSubscribers(TOPIC)).toHaveLength(1)
  expect(await gossipsBothWays(pair)).toBe(true)
})

test('gossip does not go over to a connection that has ended while its answer was waited for', async () => {
  await using pair = await startPair()
  const { lower, higher } = pair
  await gossipOverHigher(pair)
  await using path = await startLossyPath(portOf(higher))
  await lower.dialAddress(`/ip4/127.0.0.1/tcp/${path.port}`, AbortSignal.timeout(5_000))
  await eventually('there are two', () => dialsOf(pair).every(({ length }) => length === 2))
  path.lose()
  await delay(SETTLE_MS + 200)
  await Promise.all([lower.abortUnresponsive(higher.peerId, 300), higher.abortUnresponsive(lower.peerId, 300)])
  await eventually('the silent one is gone', () => dialsOf(pair).flat().join() === 'higher,higher')
  await delay(2 * GOSSIP_RECONNECT_MS)
  await eventually('both gossip', async () => await gossipsBothWays(pair))
})

test('gossip comes back from a connection that ends before it has gone over', async () => {
  await using pair = await startPair()
  const { lower, higher } = pair
  await gossipOverHigher(pair)
  await higher.handle('/last/1', () => {})
  const moved = Promise.withResolvers<void>()
  // streams move in the order in which they were opened: that of gossip has been told already
  lower.duplicates.moveBy(['/last/1'], (to) => {
    to.abort(new Error('the cable was cut'))
    moved.resolve()
  })
  await (await lower.connect(higher.peerId, [])).newStream('/last/1')
  await dialAnyway(lower, higher)
  await moved.promise
  await eventually('the first one is left', () => dialsOf(pair).flat().join() === 'higher,higher')
  await delay(2 * GOSSIP_RECONNECT_MS)
  await eventually('both gossip', async () => await gossipsBothWays(pair))
})

test('one that answers is not ended for one that is silent', async () => {
  await using pair = await startPair()
  const { lower, higher } = pair
  await using path = await startLossyPath(portOf(higher))
  await lower.connect(higher.peerId, [`/ip4/127.0.0.1/tcp/${path.port}`])
  await eventually('both have it', () => dialsOf(pair).flat().join() === 'lower,lower')
  path.lose()
  await dialAnyway(higher, lower)
  await eventually('there are two', () => dialsOf(pair).every(({ length }) => length === 2))
  await Promise.all([
    lower.abortUnresponsive(higher.peerId, 2 * SETTLE_MS),
    higher.abortUnresponsive(lower.peerId, 2 * SETTLE_MS),
  ])
  await eventually('the silent one is gone', () => dialsOf(pair).flat().join() === 'higher,higher')
})

test.each([
  ['lower', 'higher'],
  ['higher', 'lower'],
] as const)(
  'of two that the %s peer id has dialled one is left, whichever the other end knew first',
  async (one, other) => {
    await using pair = await startPair()
    const [from, to] = [pair[one], pair[other]]
    await using slow = await startLossyPath(portOf(to), 300)
    const dial = async (port: number): Promise<unknown> =>
      await from.dialAddress(`/ip4/127.0.0.1/tcp/${port}`, AbortSignal.timeout(10_000))
    await dial(slow.port)
    // The end of its handshake waits, however long the second dial takes.
    const release = slow.hold()
    await dial(portOf(to))
    await eventually('the other end knows the second one', () => to.connections().length === 1)
    release()
    expect(from.connections()).toHaveLength(2)
    const lasting = await Promise.all([openLasting(from, to), openLasting(to, from)])
    await eventually('one is left', () => dialsOf(pair).flat().join() === `${one},${one}`)
    const { address } = from.connections()[0]!
    expect(address).toContain(`/tcp/${slow.port}/`)
    for (const current of lasting) expect((await current()).status).toBe('open')
  },
)

test('of three that one end has dialled one is left, also when the one that was to stay ends', async () => {
  await using pair = await startPair()
  const { lower: from, higher: to } = pair
  // the other end knows them in the opposite order
  await using slowest = await startLossyPath(portOf(to), 800)
  await using slow = await startLossyPath(portOf(to), 150)
  const releases: (() => void)[] = []
  for (const path of [slowest, slow]) {
    await from.dialAddress(`/ip4/127.0.0.1/tcp/${path.port}`, AbortSignal.timeout(10_000))
    releases.push(path.hold())
  }
  await dialAnyway(from, to)
  await eventually('the other end knows one', () => to.connections().length > 0)
  for (const release of releases) release()
  await from.handle('/long/1', (stream) => stream.addEventListener('remoteCloseWrite', () => void stream.close()))
  const used: Connection[] = []
  const long: Stream[] = []
  const next = async (): Promise<boolean> => !used.includes(await to.connect(from.peerId, []))
  while (used.length < 2) {
    await eventually('the one before is left', next)
    const connection = await to.connect(from.peerId, [])
    used.push(connection)
    long.push(await connection.newStream('/long/1'))
  }
  await eventually('both are left', next)
  slowest.lose()
  await Promise.all([from.abortUnresponsive(to.peerId, 1_000), to.abortUnresponsive(from.peerId, 1_000)])
  await eventually('both know', () => dialsOf(pair).every(({ length }) => length === 2))
  await Promise.all([openLasting(from, to), openLasting(to, from)])
  for (const stream of long) await stream.close()
  await eventually('one is left', () => dialsOf(pair).flat().join() === 'lower,lower')
})

test('one that was to end is left for a later one when the one that was to stay has ended', async () => {
  await using pair = await startPair()
  const { lower, higher } = pair
  await higher.connect(lower.peerId, lower.addresses())
  await lower.handle('/last/1', (far) => far.addEventListener('remoteCloseWrite', () => void far.close()))
  let moves = 0
  higher.duplicates.moveBy(['/last/1'], (to) => {
    moves += 1
    if (moves === 1) to.abort(new Error('the cable was cut'))
    else void stream.close()
  })
  const stream = await (await higher.connect(lower.peerId, [])).newStream('/last/1')
  await dialAnyway(lower, higher)
  await eventually('the first one is left', () => moves === 1 && dialsOf(pair).flat().join() === 'higher,higher')
  await dialAnyway(lower, higher)
  await untilOne(pair)
})

test('gossip that each end has begun over another one goes on both ways when one of these ends', async () => {
  await using pair = await startPair()
  const { lower: from, higher: to } = pair
  for (const { gossip } of [from, to]) gossip!.subscribe(TOPIC)
  await using slow = await startLossyPath(portOf(to), 100)
  await from.dialAddress(`/ip4/127.0.0.1/tcp/${slow.port}`, AbortSignal.timeout(10_000))
  // The end of its handshake waits, however long the second dial takes.
  const release = slow.hold()
  await dialAnyway(from, to)
  await eventually('the other end knows the second one', () => to.connections().length === 1)
  from.introduce(to.peerId)
  to.introduce(from.peerId)
  release()
  await eventually('both gossip', async () => await gossipsBothWays(pair))
  slow.cut()
  await eventually('the slow one is gone', () => dialsOf(pair).flat().join() === 'lower,lower')
  await delay(2 * GOSSIP_RECONNECT_MS)
  await eventually('both gossip', async () => await gossipsBothWays(pair))
})

/** Opens a stream that lasts as long as its connection, and gives the one that has taken its place. */
async function openLasting(from: Host, to: Host): Promise<() => Promise<Stream>> {
  const protocol = `/lasting/${from.peerId}`
  await to.handle(protocol, (stream) => stream.addEventListener('remoteCloseWrite', () => void stream.close()))
  const open = async (connection: Connection): Promise<Stream> => await connection.newStream(protocol)
  let current = open(await from.connect(to.peerId, []))
  from.duplicates.moveBy([protocol], (next) => {
    const former = current
    current = open(next).finally(() => void former.then(async (stream) => await stream.close()))
  })
  await current
  return async () => await current
}

test('the one over which an actor has its place at a relay stays', async () => {
  await using pair = await startPair(true)
  await using others = await startPair()
  const { lower, higher } = pair
  await higher.listenAt(relayAddress(lower.addresses())!)
  await dialAnyway(lower, higher)
  await dialAnyway(others.higher, others.lower)
  await dialAnyway(others.lower, others.higher)
  await untilOne(others)
  expect(dialsOf(pair).map((dials) => dials.toSorted())).toEqual([BOTH, BOTH])
})
