import { randomBytes } from 'node:crypto'
import type { Connection, Stream } from '@libp2p/interface'
import { type Network, startNetwork } from '../../../../../node/network/network.ts'
import { openIdentity } from '../../../../../node/network/security/identity.ts'
import { eventually } from '../../../../support/eventually.ts'

export const TOPIC = 'news'
export const BOTH = ['higher', 'lower']
const secret = new Uint8Array(randomBytes(32))

interface Pair extends AsyncDisposable {
  /** The host with the lower peer id. Its connection is preferred. */
  readonly lower: Network
  readonly higher: Network
}

export async function startPair(relays = false): Promise<Pair> {
  const start = async (): Promise<Network> =>
    await startNetwork({ identity: await openIdentity(), secret, listen: ['/ip4/127.0.0.1/tcp/0'], relays })
  const hosts = await Promise.all([start(), start()])
  const [lower, higher] = hosts.toSorted((a, b) => (a.peerId < b.peerId ? -1 : 1)) as [Network, Network]
  return {
    lower,
    higher,
    [Symbol.asyncDispose]: async () => {
      await Promise.all(hosts.map((one) => one.stop()))
    },
  }
}

/** Opens another connection. Without a peer id in the address, libp2p does not reuse an open one. */
export async function dialAnyway(from: Network, to: Network): Promise<void> {
  const [address = ''] = to.addresses()
  await from.dialAddress(address.replace(/\/p2p\/.*$/, ''), AbortSignal.timeout(5_000))
}

export function portOf(network: Network): number {
  return Number(/\/tcp\/(\d+)/.exec(network.addresses()[0] ?? '')?.[1])
}

/** For each host, the dialler of each of its connections. */
export function dialsOf({ lower, higher }: Pair): string[][] {
  const dialler = (self: string, direction: string): string => {
    const isOwn = direction === 'outbound'
    return isOwn === (self === lower.peerId) ? 'lower' : 'higher'
  }
  return [lower, higher].map((network) =>
    network.connections().map(({ direction }) => dialler(network.peerId, direction)),
  )
}

export async function untilOne(pair: Pair): Promise<void> {
  await eventually('the one of the lower peer id is left', () => dialsOf(pair).flat().join() === 'lower,lower')
}

/** Starts gossip on the connection that a duplicate would replace. */
export async function gossipOverHigher({ lower, higher }: Pair): Promise<void> {
  for (const { gossip } of [lower, higher]) gossip!.subscribe(TOPIC)
  await higher.connect(lower.peerId, lower.addresses())
  lower.introduce(higher.peerId)
  higher.introduce(lower.peerId)
  await eventually('both gossip', async () => await gossipsBothWays({ lower, higher }))
}

export async function gossipsBothWays({ lower, higher }: Pick<Pair, 'lower' | 'higher'>): Promise<boolean> {
  const said = [lower, higher].map(async ({ gossip }) => await gossip!.publish(TOPIC, randomBytes(8)))
  return (await Promise.all(said)).every(({ recipients }) => recipients.length === 1)
}

/**
 * Opens a stream that moves to the preferred connection. Returns a getter for the current stream.
 *
 * @param failures how many moves leave it where it is
 */
export async function openLasting(from: Network, to: Network, failures = 0): Promise<() => Promise<Stream>> {
  const protocol = `/lasting/${from.peerId}`
  await to.handle(protocol, (stream) => stream.addEventListener('remoteCloseWrite', () => void stream.close()))
  const open = async (connection: Connection): Promise<Stream> => await connection.newStream(protocol)
  let current = open(await from.connect(to.peerId, []))
  let moves = 0
  from.duplicates.moveBy([protocol], (next) => {
    moves += 1
    if (moves <= failures) return
    const former = current
    current = open(next).finally(() => void former.then(async (stream) => await stream.close()))
  })
  await current
  return async () => await current
}
