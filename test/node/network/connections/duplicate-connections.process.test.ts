import { expect, test } from 'vitest'
import type { Network } from '../../../../node/network/network.ts'
import { relayAddress } from '../../../../node/network/connections/multiaddrs.ts'
import { SETTLE_MS } from '../../../../node/network/connections/duplicate-connections.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { startLossyPath } from '../../fixtures/lossy-path.ts'
import { BOTH, dialAnyway, dialsOf, openLasting, portOf, startPair, TOPIC, untilOne } from './support/host-pair.ts'

expectNothingLeft()

test.each([
  ['the one that ends', 'higher'],
  ['the one that stays', 'lower'],
] as const)('gossip that began on %s works both ways on the remaining connection', async (_which, first) => {
  await using pair = await startPair()
  const { lower, higher } = pair
  const heard = new Set<string>()
  for (const { gossip, peerId } of [lower, higher]) {
    gossip!.addEventListener('message', ({ detail }) => heard.add(`${peerId} ${Buffer.from(detail.data).toString()}`))
    gossip!.subscribe(TOPIC)
  }
  const reaches = async (from: Network, to: Network, text: string): Promise<void> => {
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

test('gossip works both ways on the connection that remains after simultaneous dials', async () => {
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

test('a responsive connection is not closed in favour of a silent one', async () => {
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
  'one of two connections dialled by the %s peer id remains, whichever the listener saw first',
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

test('a duplicate connection that holds a relay reservation stays open', async () => {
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
