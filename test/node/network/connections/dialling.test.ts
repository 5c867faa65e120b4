import type { Libp2p } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { expect, test } from 'vitest'
import { BlockedPeers } from '../../../../node/network/connections/blocked-peers.ts'
import { Dialling, type Libp2pComponents } from '../../../../node/network/connections/dialling.ts'
import { outwardIps } from '../../../../node/network/connections/local-interfaces.ts'
import { openIdentity } from '../../../../node/network/security/identity.ts'

test('a relayed peer on another machine is never dialled at a loopback address', async () => {
  const [relay, peer] = (await Promise.all([openIdentity(), openIdentity()])).map(({ peerId }) => peerId)
  const dialled: string[] = []
  const dial = async (address: Multiaddr): Promise<never> => {
    dialled.push(address.toString())
    return await Promise.reject(new Error('connect ECONNREFUSED'))
  }
  const dialling = new Dialling({} as Libp2p, new BlockedPeers(), {
    transportManager: { dial },
  } as unknown as Libp2pComponents)
  const addresses = [`/ip4/198.51.100.1/tcp/4001/p2p/${relay}/p2p-circuit/p2p/${peer}`, '/ip4/127.0.0.1/tcp/4001']
  dialling.follow(() => addresses)
  await expect(dialling.connectDirectly(peer!)).rejects.toThrow('no address to dial')
  addresses.push('/ip4/198.51.100.7/tcp/4001')
  await expect(dialling.connectDirectly(peer!)).rejects.toThrow('none of the addresses answered')
  expect(dialled).toEqual([`/ip4/198.51.100.7/tcp/4001/p2p/${peer}`])
})

const [ownIp] = outwardIps()

test.skipIf(ownIp === undefined).each([
  ['first if it has no unix socket', [], '/ip4/127.0.0.1/'],
  ['never if it has one, which is not here', ['/unix/%00elsewhere'], '/p2p-circuit'],
])(
  'a peer behind a relay of this machine is dialled at loopback %s (needs a network interface)',
  async (_, more, first) => {
    const [relay, peer] = (await Promise.all([openIdentity(), openIdentity()])).map(({ peerId }) => peerId)
    const dialled: string[] = []
    const dial = async (address: Multiaddr): Promise<never> => {
      if (!address.toString().startsWith('/unix/')) dialled.push(address.toString())
      return await Promise.reject(new Error('connect ECONNREFUSED'))
    }
    const dialling = new Dialling({} as Libp2p, new BlockedPeers(), {
      transportManager: { dial },
    } as unknown as Libp2pComponents)
    const relayed = `/ip${ownIp!.includes(':') ? 6 : 4}/${ownIp}/tcp/4001/p2p/${relay}/p2p-circuit`
    await expect(dialling.dialAnew(peer!, [relayed, '/ip4/127.0.0.1/tcp/4002', ...more])).rejects.toThrow('no address')
    expect(dialled[0]).toContain(first)
    expect(dialled).toHaveLength(2 - more.length)
  },
)
