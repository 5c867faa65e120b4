import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import {
  ADDRESS_CHECK_MS,
  AddressChanges,
  followRelays,
  MISSING_ADDRESS_MS,
} from '../../../discovery/seeds/address-changes.ts'
import type { Observation } from '../../../discovery/shell/discovery.ts'
import { profiles } from '../../../discovery/records/profile.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const at = (ip: string): string => `/ip4/${ip}/tcp/4001/p2p/12D3KooWSelf`
const through = (ip: string): string => `/ip4/${ip}/tcp/4001/p2p/12D3KooWRelay/p2p-circuit/p2p/12D3KooWSelf`
const CONNECTIONS = ['198.51.100.1', '198.51.100.2', '203.0.113.5'].flatMap((ip) => [at(ip), through(ip)])

/** A machine whose interfaces, and an actor whose peers, a test changes. */
function machine(...ips: readonly string[]) {
  let interfaces = new Map(ips.map((ip) => [ip, 'eth0']))
  const told: (readonly string[])[] = []
  const stranded: string[][] = []
  const left: [string, string[]][] = []
  const records = new Map<string, { addrs: string[] }>()
  let hear: (event: Observation) => void = () => {}
  let relayed: string[] = []
  const found: string[] = []
  let onListening = (): void => {}
  const addresses = vi.fn<() => string[]>(() => [...[...interfaces.keys()].map(at), ...relayed, ...found])
  const unlink = vi.fn<() => void>()
  const ends = {
    abortStranded: (gone: ReadonlySet<string>) => stranded.push([...gone]),
    abortAt: (peer: string, isGone: (address: string) => boolean) => left.push([peer, CONNECTIONS.filter(isGone)]),
    from: () => [],
    watchMoves: () => unlink,
    onListening: (listener: () => void) => {
      onListening = listener
      return unlink
    },
  }
  const changes = new AddressChanges(
    {
      network: { addresses, foundAddresses: () => found, ends } as never,
      discovery: {
        state: { profile: profiles.lan, registry: { get: (peer: string) => records.get(peer) } },
        onEvent: (listener: typeof hear) => {
          hear = listener
          return unlink
        },
      } as never,
      onChange: (now) => told.push(now),
      interfaces: () => interfaces,
    },
    addresses(),
  )
  return {
    changes,
    addresses,
    found,
    told,
    stranded,
    left,
    records,
    unlink,
    hear: (event: unknown) => hear(event as Observation),
    relay: (...through: string[]) => {
      relayed = through
      onListening()
    },
    /** Each address is on eth0, unless `%` and a name follow it. */
    become: (...next: readonly string[]) => {
      interfaces = new Map(next.map((one) => [one.split('%')[0]!, one.split('%')[1] ?? 'eth0']))
      vi.advanceTimersByTime(ADDRESS_CHECK_MS)
    },
  }
}

test('a replaced address is announced at the next poll, and its connections are closed', () => {
  const { changes, told, stranded, become } = machine('192.0.2.1')
  become('192.0.2.2')
  expect(told).toEqual([[at('192.0.2.2')]])
  expect(stranded).toEqual([['192.0.2.1']])
  become('192.0.2.2')
  expect(told).toHaveLength(1)
  changes.close()
})

test('a poll asks libp2p for its addresses only after a change, such as a mapped port', () => {
  const { changes, addresses, found, told, become } = machine('192.0.2.1')
  addresses.mockClear()
  become('192.0.2.1')
  expect(addresses).not.toHaveBeenCalled()
  found.push(at('203.0.113.5'))
  become('192.0.2.1')
  expect(told).toEqual([[at('192.0.2.1'), at('203.0.113.5')]])
  changes.close()
})

test('a missing address keeps its connections and stays published until it comes back', () => {
  const { changes, told, stranded, become } = machine('192.0.2.1')
  become()
  vi.advanceTimersByTime(MISSING_ADDRESS_MS - 2 * ADDRESS_CHECK_MS)
  become('192.0.2.1')
  vi.advanceTimersByTime(MISSING_ADDRESS_MS)
  expect([told, stranded]).toEqual([[], []])
  changes.close()
})

test('an address that stays missing is gone after MISSING_ADDRESS_MS', () => {
  const { changes, told, stranded, become } = machine('192.0.2.1')
  become()
  vi.advanceTimersByTime(MISSING_ADDRESS_MS)
  expect([told, stranded]).toEqual([[[]], [['192.0.2.1']]])
  changes.close()
})

test.each(['192.0.2.9%wlan0', '169.254.0.7'])('a new address %s does not replace a missing one', (other) => {
  const { changes, told, stranded, become } = machine('192.0.2.1')
  become(other)
  expect(stranded).toEqual([])
  expect(told).toEqual([[at(other.split('%')[0]!), at('192.0.2.1')]])
  changes.close()
})

test('an address that is removed from a working interface is gone at once', () => {
  const { changes, told, stranded, become } = machine('192.0.2.1', '192.0.2.9')
  become('192.0.2.9')
  expect([told, stranded]).toEqual([[[at('192.0.2.9')]], [['192.0.2.1']]])
  changes.close()
})

test('connections to a peer close only at addresses that its new record has dropped', () => {
  const { changes, left, hear } = machine('192.0.2.1')
  const [before, after] = ['198.51.100.1', '198.51.100.2'].map((ip) => [
    `/ip4/${ip}/tcp/1`,
    '/unix/x',
    '/ip4/203.0.113.5/tcp/1',
  ])
  hear({ type: 'updated', record: { peerId: 'peer', addrs: after }, previous: { addrs: before } })
  expect(left).toEqual([['peer', [at('198.51.100.1'), through('198.51.100.1')]]])
  hear({ type: 'updated', record: { peerId: 'peer', addrs: after }, previous: { addrs: after } })
  expect(left).toHaveLength(1)
  changes.close()
})

test.each([
  ['stops', [], [through('198.51.100.1')]],
  ['is replaced', [through('198.51.100.2').replace('Relay', 'Other')], [through('198.51.100.1')]],
  ['moves', [through('198.51.100.2')], [at('198.51.100.1'), through('198.51.100.1')]],
])("aborts only the broken connections when a peer's relay %s", (_what, addrs, aborted) => {
  const { changes, left, hear } = machine('192.0.2.1')
  hear({ type: 'updated', record: { peerId: 'peer', addrs }, previous: { addrs: [through('198.51.100.1')] } })
  expect(left).toEqual([['peer', aborted]])
  changes.close()
})

test('an address omitted from a full record does not count as dropped', () => {
  const { changes, left, hear } = machine('192.0.2.1')
  const many = (from: number): string[] => Array.from({ length: 8 }, (_, i) => `/ip4/198.51.100.${from + i}/tcp/1`)
  hear({ type: 'updated', record: { peerId: 'peer', addrs: many(2) }, previous: { addrs: many(1) } })
  expect(left).toEqual([])
  changes.close()
})

test('an actor behind a relay announces its new address when the relay moves', () => {
  const { changes, told, records, relay, become, hear } = machine()
  relay(through('198.51.100.1'))
  become()
  expect(told).toEqual([[through('198.51.100.1')]])
  const addrs = ['/ip4/198.51.100.2/tcp/4001/p2p/12D3KooWRelay', '/ip4/127.0.0.1/tcp/4001/p2p/12D3KooWRelay']
  records.set('12D3KooWRelay', { addrs })
  hear({ type: 'updated', record: { peerId: '12D3KooWRelay', addrs }, previous: { addrs: [] } })
  expect(told.at(-1)).toEqual([through('198.51.100.2')])
  changes.close()
})

test('close stops polling and removes the listeners', () => {
  const { changes, told, unlink, become } = machine('192.0.2.1')
  changes.close()
  become('192.0.2.2')
  expect(told).toEqual([])
  expect(unlink).toHaveBeenCalledTimes(3)
})

test('a relayed address is unchanged if its relay is unknown or has no external address', () => {
  const address = '/ip4/198.51.100.1/tcp/1/p2p/12D3KooWRelay/p2p-circuit/p2p/12D3KooWSelf'
  expect(followRelays([address, '/unix/x'], () => undefined)).toEqual([address, '/unix/x'])
  expect(followRelays([address], () => ['/ip4/127.0.0.1/tcp/1/p2p/12D3KooWRelay'])).toEqual([address])
})
