import { expect, test, vi } from 'vitest'
import type { Discovery } from '../../../discovery/shell/discovery.ts'
import { followRootRelay } from '../../../discovery/seeds/root-relay.ts'
import type { Network } from '../../../node/network/network.ts'
import { eventually } from '../../support/eventually.ts'

const ROOT = '/ip4/192.168.1.2/tcp/4001/p2p/root'
const relayed = (relay: string): string => `/ip4/198.51.100.1/tcp/4001/p2p/${relay}/p2p-circuit/p2p/root`

/** A host that lists the relays at which it has reserved a place. */
function fakeHost(isReachable = (_peer: string) => true) {
  const places: string[] = []
  const network = {
    peerId: 'actor',
    addresses: () => places.map((place) => `${place}/p2p-circuit/p2p/actor`),
    reach: async (peer: string) => {
      if (!isReachable(peer)) throw new Error('it is gone')
    },
    listenAt: async (address: string) => void places.push(address),
    ends: { onListening: () => () => {} },
  } as unknown as Network
  return { network, places }
}

test('a warm actor reserves at its root when the earlier relay is gone', async () => {
  const { network, places } = fakeHost((peer) => peer === 'root')
  const registry = new Map([['root', { peerId: 'root', addrs: [ROOT] }]])
  const discovery = { state: { registry }, onEvent: () => () => {} } as unknown as Discovery
  const stop = followRootRelay(network, discovery, 'root', '/ip4/198.51.100.1/tcp/4001/p2p/r0')
  await eventually('it is at the root', () => places.length > 0)
  expect(places).toEqual([ROOT])
  stop()
})

test('an actor reserves at its root’s current relay, or at the root if there is none', async () => {
  const { network, places } = fakeHost()
  const registry = new Map([['root', { peerId: 'root', addrs: [ROOT] }]])
  const listeners: ((event: object) => void)[] = []
  const onEvent = vi.fn((listener: (event: object) => void) => {
    listeners.push(listener)
    return () => listeners.splice(0)
  })
  const discovery = { state: { registry }, onEvent } as unknown as Discovery
  const tell = (peerId: string, ...addrs: string[]): void =>
    listeners.forEach((listener) => listener({ type: 'updated', record: { peerId, addrs } }))

  const stop = followRootRelay(network, discovery, 'root', ROOT)
  expect(places).toEqual([])
  tell('other', relayed('r0'))
  tell('root', ROOT, relayed('r1'), relayed('r2'))
  await eventually('it is at the first relay', () => places.length === 1)
  tell('root', ROOT, relayed('r2'))
  await eventually('it is at the other one', () => places.length === 2)
  tell('root', '/ip4/203.0.113.7/tcp/4001/p2p/root')
  await eventually('it is at the root', () => places.length === 3)
  expect(places).toEqual([
    '/ip4/198.51.100.1/tcp/4001/p2p/r1',
    '/ip4/198.51.100.1/tcp/4001/p2p/r2',
    '/ip4/203.0.113.7/tcp/4001/p2p/root',
  ])
  stop()
  expect(listeners).toEqual([])
})

test('an actor follows a relay that has come back on another port', async () => {
  const { network, places } = fakeHost()
  const registry = new Map([['root', { peerId: 'root', addrs: [relayed('r0')] }]])
  const discovery = { state: { registry }, onEvent: () => () => {} } as unknown as Discovery
  const stop = followRootRelay(network, discovery, 'root', '/ip4/198.51.100.1/tcp/5000/p2p/r0')
  await eventually('it has a reservation', () => places.length > 0)
  stop()
  expect(places).toEqual(['/ip4/198.51.100.1/tcp/4001/p2p/r0'])
})
