import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { multiaddr } from '@multiformats/multiaddr'
import { beforeEach, expect, test } from 'vitest'
import { startNetwork } from '../../../../node/network/network.ts'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import { muxerOf, ownIpOf, ping, tcpSocketOf } from '../../../../node/network/libp2p-internals/connection-fields.ts'
import { stopConnectionPruner } from '../../../../node/network/libp2p-internals/connection-pruner.ts'
import { setGossipDegrees } from '../../../../node/network/libp2p-internals/gossip-degrees.ts'
import { outboundStreamsOf } from '../../../../node/network/libp2p-internals/gossip-streams.ts'
import { clearLeftoverTimers } from '../../../../node/network/libp2p-internals/leftover-timers.ts'
import { guardOpens } from '../../../../node/network/libp2p-internals/open-guard.ts'
import { reservationStoreOf } from '../../../../node/network/libp2p-internals/reservation-store.ts'
import { redirectLogs } from '../../../../node/actor/log.ts'
import { relayAddress, relayedBy } from '../../../../node/network/connections/multiaddrs.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'

expectNothingLeft()

let warnings: string[] = []
beforeEach(() => {
  warnings = []
  return redirectLogs((line) => warnings.push(line))
})

// This comes first, because each field warns only once in a process.
test.each(['', '/ws', '/sni/nanomsg'])('libp2p has every private field that we use on /tcp%s', async (suffix) => {
  const listen = [`/ip4/127.0.0.1/tcp/0${suffix}`]
  const secret = randomBytes(32)
  const root = await startNetwork({ identity: await openIdentity(), secret, listen, relays: true })
  const relay = relayAddress(root.addresses())!
  const child = await startNetwork({ identity: await openIdentity(), secret, relay })
  const caller = await startNetwork({ identity: await openIdentity(), secret })
  try {
    expect(ownIpOf(await caller.connect(child.peerId, [relayedBy(relay)]))).toBeUndefined()
    const direct = await caller.connect(root.peerId, [])
    expect(ownIpOf(direct)).toBe('127.0.0.1')
    expect(tcpSocketOf(direct)?.remoteAddress).toBe('127.0.0.1')
    await ping(direct)
    expect(Object.keys(muxerOf(direct) ?? {})).toContain('incomingStream')
  } finally {
    for (const network of [caller, child, root]) await network.stop()
  }
  expect(warnings).toEqual([])
})

const bare = { remoteAddr: multiaddr('/ip4/127.0.0.1/tcp/1') } as never
const unguardable = guardOpens(
  () => ({ protocol: 'test', createStreamMuxer: () => bare }),
  () => {},
)

test.each<[string, () => unknown]>([
  ['muxer.incomingStream', () => unguardable().createStreamMuxer(bare)],
  ['connection.muxer', () => muxerOf(bare)],
  ['connection.maConn.socket', () => ownIpOf(bare)],
  ['muxer.ping', () => ping(bare)],
  ['gossip.opts', () => setGossipDegrees(bare, 'sparse')],
  ['gossip.streamsOutbound', () => outboundStreamsOf(bare)],
  ['addressManager._updatePeerStoreAddresses', () => clearLeftoverTimers(bare)],
  ['connectionManager.connectionPruner', () => stopConnectionPruner(bare)],
  ['transport.reservationStore', () => reservationStoreOf(bare)],
])('a missing %s warns once', (field, use) => {
  use()
  use()
  expect(warnings).toEqual([expect.stringContaining(`'${field}' is missing`)])
})

test('exactly the libp2p packages whose internals we use are pinned, and installed once', () => {
  const read = (file: string): unknown =>
    JSON.parse(readFileSync(new URL(`../../../../${file}`, import.meta.url), 'utf8'))
  const { dependencies } = read('package.json') as { dependencies: Record<string, string> }
  const { packages } = read('package-lock.json') as { packages: object }
  const pinned = Object.keys(dependencies).filter((name) => name.includes('libp2p') && /^\d/.test(dependencies[name]!))
  const scoped = ['circuit-relay-v2', 'gossipsub', 'noise', 'tcp', 'utils', 'websockets', 'yamux'].map(
    (name) => `@libp2p/${name}`,
  )
  expect(pinned).toEqual([...scoped, 'libp2p'])
  expect(Object.keys(packages).filter((path) => /\/node_modules\/@?libp2p/.test(path))).toEqual([])
})
