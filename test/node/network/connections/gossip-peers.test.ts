import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { type Network, startNetwork } from '../../../../node/network/network.ts'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import { GOSSIP_RECONNECT_MS } from '../../../../node/network/connections/gossip-peers.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'

expectNothingLeft()

const TOPIC = 'news'
const PORT = '/ip4/127.0.0.1/tcp/0'

/** Hears what others publish. */
async function listener(secret: Uint8Array): Promise<{ network: Network; heard: Set<string> } & AsyncDisposable> {
  const network = await startNetwork({ identity: await openIdentity(), secret, listen: [PORT, PORT] })
  const heard = new Set<string>()
  network.gossip!.addEventListener('message', ({ detail }) => void heard.add(Buffer.from(detail.data).toString()))
  network.gossip!.subscribe(TOPIC)
  return { network, heard, [Symbol.asyncDispose]: async () => await network.stop() }
}

test(`gossip moves to the remaining connection GOSSIP_RECONNECT_MS (${GOSSIP_RECONNECT_MS} ms) after another breaks`, async () => {
  const secret = new Uint8Array(randomBytes(32))
  await using a = await listener(secret)
  await using b = await listener(secret)
  const [one = '', other = ''] = b.network.addresses()
  const first = await a.network.connect(b.network.peerId, [one])
  const introduce = (): void => {
    a.network.introduce(b.network.peerId)
    b.network.introduce(a.network.peerId)
  }
  introduce()
  let said = 0
  const reaches = async (from: typeof a, to: typeof a): Promise<void> => {
    await eventually('it is heard', async () => {
      await from.network.gossip!.publish(TOPIC, Buffer.from(`${from.network.peerId} ${++said}`))
      return [...to.heard].some((text) => text.startsWith(from.network.peerId))
    })
  }
  await reaches(a, b)
  await reaches(b, a)
  // to libp2p an address without a peer id is that of somebody else
  await a.network.dialAddress(other.replace(/\/p2p\/.*$/, ''), AbortSignal.timeout(5_000))
  await eventually('both have two connections', () => [a, b].every(({ network }) => network.connections().length === 2))
  first.abort(new Error('the cable was cut'))
  await eventually('both have noticed', () => [a, b].every(({ network }) => network.connections().length === 1))
  for (const { heard } of [a, b]) heard.clear()
  await reaches(a, b)
  await reaches(b, a)
  expect(a.network.connections()).toHaveLength(1)
})
