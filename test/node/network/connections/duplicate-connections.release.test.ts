import { setTimeout as delay } from 'node:timers/promises'
import type { Connection, Stream } from '@libp2p/interface'
import { expect, test } from 'vitest'
import { GOSSIP_RECONNECT_MS } from '../../../../node/network/connections/gossip-peers.ts'
import { SETTLE_MS } from '../../../../node/network/connections/duplicate-connections.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { startLossyPath } from '../../fixtures/lossy-path.ts'
import {
  dialAnyway,
  dialsOf,
  gossipOverHigher,
  gossipsBothWays,
  openLasting,
  portOf,
  startPair,
  TOPIC,
  untilOne,
} from './support/host-pair.ts'

expectNothingLeft()

test('gossip moves to a slower preferred connection and keeps its subscribers', async () => {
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

test('gossip does not move to a connection that closed during the probe', async () => {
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

test('gossip moves back when the preferred connection closes during the move', async () => {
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

test('one of three connections from the same dialler remains, even if the preferred one closes', async () => {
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

test('a duplicate yields to a later connection after the first preferred one closes', async () => {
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

test('gossip that each side began on a different connection survives when one closes', async () => {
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
