import type { Connection, Libp2p } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { expect, test, vi } from 'vitest'
import type { Libp2pComponents } from '../../../../node/network/connections/dialling.ts'
import { DirectUpgrade } from '../../../../node/network/nat/direct-upgrade.ts'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import { eventually } from '../../../support/eventually.ts'

const [relay, peer] = (await Promise.all([openIdentity(), openIdentity()])).map(({ peerId }) => peerId) as [
  string,
  string,
]

test('a peer that connected through a relay is first dialled at its own addresses', async () => {
  const open: Connection[] = []
  const node = Object.assign(new EventTarget(), { getConnections: () => open, handle: async () => {} })
  const dialled: string[] = []
  const punched = vi.fn()
  const connectDirectly = async (to: string): Promise<void> => {
    expect(punched).not.toHaveBeenCalled()
    dialled.push(to)
    open.push({ remoteAddr: multiaddr('/ip4/198.51.100.7/tcp/4001') } as Connection)
  }
  const ways = new DirectUpgrade(node as unknown as Libp2p, {} as Libp2pComponents, {
    connectDirectly,
    addressesOf: () => [],
  })
  const relayed = {
    remotePeer: peerIdFromString(peer),
    remoteAddr: multiaddr(`/ip4/198.51.100.1/tcp/4001/p2p/${relay}/p2p-circuit/p2p/${peer}`),
    direction: 'inbound',
    status: 'open',
    newStream: punched,
  } as unknown as Connection
  open.push(relayed)
  node.dispatchEvent(new CustomEvent('connection:open', { detail: relayed }))
  await eventually('it is dialled', () => dialled.length > 0)
  expect(dialled).toEqual([peer])
  ways.close()
})
