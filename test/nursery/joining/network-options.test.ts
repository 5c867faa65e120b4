import { expect, test } from 'vitest'
import { MeshSecrets } from '../../../node/network/security/mesh-secrets.ts'
import { MAX_GATEWAYS } from '../../../node/network/nat/port-mapping.ts'
import {
  addressesType,
  checkPortMapping,
  findRelays,
  portMappingType,
  readRelayOption,
  relayType,
} from '../../../nursery/joining/network-options.ts'

const PEER = '12D3KooWCoeUhZn6VAFYTF8wY4qTnfj5BhbwV2QNqSx263gPFmMs'
const open = ['/ip4/0.0.0.0/tcp/4001']
const joins = [{ peerId: PEER, addrs: [`/ip4/192.0.2.1/tcp/4001/p2p/${PEER}`] }]

test('a root relays for its own machine when it is open to others, and for members when it offers that', () => {
  expect(readRelayOption(undefined, undefined, undefined, joins)).toEqual({ relays: false, through: [] })
  expect(readRelayOption(undefined, open, undefined, joins)).toEqual({ relays: true, through: [] })
  expect(readRelayOption('offer', open, undefined, [])).toEqual({ relays: 'members', through: [] })
})

test('a root that uses relays asks those it joins by, or those it is told', async () => {
  expect(readRelayOption('use', open, undefined, joins)).toEqual({ relays: true, through: joins })
  expect(readRelayOption('auto', open, undefined, joins)).toEqual({ relays: true, through: joins, unlessReached: true })
  const through = await findRelays(
    [`/dns4/relay.example/tcp/1/p2p/${PEER}`],
    { mesh: 'a', hints: [], places: [] },
    new MeshSecrets(new Uint8Array(32)),
  )
  expect(through.map(({ peerId }) => peerId)).toEqual([PEER])
})

test('what does not go together is refused in words that say what to do', () => {
  expect(() => readRelayOption('offer', ['/ip4/127.0.0.1/tcp/0'], undefined, [])).toThrow(/'listen' address beyond/)
  expect(() => readRelayOption('use', open, undefined, [])).toThrow(/join by an invitation/)
  expect(() => readRelayOption('use', open, ['/ip4/192.0.2.1/tcp/1'], joins)).toThrow(/either 'announce' or 'relay'/)
  expect(() => relayType('yes', 'relay')).toThrow(/'offer', 'use', 'auto' or an array/)
  expect(() => relayType(['/ip4/192.0.2.1'], 'relay')).toThrow(/relay cannot use the address/)
})

test('a router is asked for a port that is open, and named by a URL', () => {
  expect(checkPortMapping(undefined, undefined)).toBe(false)
  expect(checkPortMapping(true, open)).toBe(true)
  expect(checkPortMapping(['http://192.168.1.1:5000/rootDesc.xml'], open)).toHaveLength(1)
  expect(() => checkPortMapping(true, undefined)).toThrow(/'listen' address beyond/)
  for (const routers of [
    [],
    ['192.168.1.1'],
    ['ftp://192.168.1.1/'],
    Array.from({ length: MAX_GATEWAYS + 1 }, () => 'http://r/'),
  ])
    expect(() => portMappingType(routers, 'portMapping')).toThrow(/at most 4 URLs/)
})

test('addresses are such as tcp or a unix socket carries; what is none is named beside one that works', () => {
  for (const address of ['/ip4/0.0.0.0/tcp/0', '/ip6/::/tcp/4001', '/dns4/localhost/tcp/0', '/unix/%00greenroom'])
    expect(() => addressesType('listen')([address], 'listen')).not.toThrow()
  for (const address of [
    'foo',
    '127.0.0.1',
    '127.0.0.256:4001',
    ':65536',
    '/ip4/127.0.0.1',
    '/ip4/127.0.0.1/udp/1',
    '/ip4/127.0.0.1/tcp/99999',
    '',
  ])
    expect(() => addressesType('listen')(['/ip4/0.0.0.0/tcp/0', address], 'listen')).toThrow(
      `listen cannot use the address '${address}': give one like '/ip4/0.0.0.0/tcp/4001'`,
    )
  expect(() => addressesType('announce')(['foo'], 'announce')).toThrow("give one like '/dns4/studio.example/tcp/4001'")
})
