import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { MAX_CONNECTIONS_PER_PEER } from '../../../../node/network/libp2p-node.ts'
import { type Network, startNetwork } from '../../../../node/network/network.ts'
import { type Identity, openIdentity } from '../../../../node/network/security/identity.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { deadline } from '../../../support/headroom.ts'
import { within } from '../../../support/within.ts'
import { type LossyPath, startLossyPath } from '../../fixtures/lossy-path.ts'
import { portOf, startPair } from './support/host-pair.ts'

expectNothingLeft()

const ATTEMPTS = 20

/** Makes attempts in turn. Each is aborted once the path has accepted a connection. */
async function giveUpOften(path: LossyPath, reason: Error, attempt: (signal: AbortSignal) => Promise<unknown>) {
  for (let made = 0; made < ATTEMPTS; made++) {
    const limit = new AbortController()
    const failure = attempt(limit.signal).catch((error: unknown) => error)
    await eventually('the dial has sent its handshake', () => path.received() > 0)
    limit.abort(reason)
    expect(await failure).toBe(reason)
  }
}

const timeout = (): Error => new DOMException('time is up', 'TimeoutError')

test('dials that time out and calls that are cancelled share one connection to a stuck peer', async () => {
  await using pair = await startPair()
  const { lower, higher } = pair
  await using path = await startLossyPath(portOf(higher))
  const addresses = [`/ip4/127.0.0.1/tcp/${path.port}`]
  const release = path.hold()
  await giveUpOften(path, timeout(), (signal) => lower.connect(higher.peerId, addresses, signal))
  await giveUpOften(path, new Error('cancelled'), (signal) => lower.reach(higher.peerId, addresses, signal))
  const waiting = [lower.dialAnew(higher.peerId, addresses), lower.reach(higher.peerId, addresses)]
  release()
  const [first, second] = await within('the dials', Promise.all(waiting))
  expect(first).toBe(second)
  expect([path.accepted(), lower.connections().length]).toEqual([1, 1])
})

test('a stuck seed is dialled once, and its late answer serves the next attempt', async () => {
  await using pair = await startPair()
  const { lower, higher } = pair
  await using path = await startLossyPath(portOf(higher))
  const address = `/ip4/127.0.0.1/tcp/${path.port}`
  const release = path.hold()
  await giveUpOften(path, timeout(), (signal) => lower.dialAddress(address, signal))
  release()
  await eventually('the peer has the connection', () => higher.isConnected(lower.peerId))
  expect(await lower.dialAddress(address, AbortSignal.timeout(deadline(5_000)))).toBe(higher.peerId)
  expect(path.accepted()).toBe(1)
})

test('a dial that was accepted and lost does not keep a later one from starting', async () => {
  await using pair = await startPair()
  const { lower, higher } = pair
  await using path = await startLossyPath(portOf(higher))
  const addresses = [`/ip4/127.0.0.1/tcp/${path.port}`]
  path.hold()
  const attempt = async () => await lower.connect(higher.peerId, addresses, AbortSignal.timeout(200)).catch(() => {})
  await eventually(
    'a second dial arrives',
    async () => {
      await attempt()
      return path.accepted() === 2
    },
    6_000,
  )
  expect(lower.connections()).toEqual([])
})

test('a dial that nobody waits for is no route', async () => {
  await using pair = await startPair()
  const { lower, higher } = pair
  await using path = await startLossyPath(portOf(higher))
  path.hold()
  const addresses = [`/ip4/127.0.0.1/tcp/${path.port}`]
  await giveUpOften(path, timeout(), (signal) => lower.connect(higher.peerId, addresses, signal))
  await eventually('it no longer counts', () => !lower.hasRoute(higher.peerId))
})

test('a peer that keeps dialling loses its unused connections, and not the one in use', async () => {
  await using stack = new AsyncDisposableStack()
  const secret = new Uint8Array(randomBytes(32))
  const start = async (identity: Identity): Promise<Network> =>
    stack.adopt(await startNetwork({ identity, secret, listen: ['/ip4/127.0.0.1/tcp/0'] }), (one) => one.stop())
  const listener = await start(await openIdentity())
  await listener.handle('/call', () => {})
  // Hosts that share an identity are one peer with many connections.
  const identity = await openIdentity()
  const twins = await Promise.all(Array.from({ length: MAX_CONNECTIONS_PER_PEER + 3 }, () => start(identity)))
  const used = await twins[0]!.connect(listener.peerId, listener.addresses())
  const calls = await Promise.all([used.newStream('/call'), used.newStream('/call')])
  for (const twin of twins.slice(1)) await twin.connect(listener.peerId, listener.addresses())
  const connected = (): number => twins.filter((twin) => twin.isConnected(listener.peerId)).length
  await eventually('those above the limit are closed', () => connected() === MAX_CONNECTIONS_PER_PEER)
  expect(calls.map(({ status }) => status)).toEqual(['open', 'open'])
})
