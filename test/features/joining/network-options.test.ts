import { expect, test } from 'vitest'
import { MeshSecrets } from '../../../node/network/security/mesh-secrets.ts'
import { MAX_GATEWAYS } from '../../../node/network/nat/port-mapping-limits.ts'
import { addressesType, portMappingType, relayType } from '../../../discovery/seeds/address-options.ts'
import { findRelays } from '../../../features/network/relay.ts'
import { loadRootConfig } from '../../../startup/root/root-config.ts'

const PEER = '12D3KooWCoeUhZn6VAFYTF8wY4qTnfj5BhbwV2QNqSx263gPFmMs'
const open = ['/ip4/0.0.0.0/tcp/4001']
const joins = [{ peerId: PEER, addrs: [`/ip4/192.0.2.1/tcp/4001/p2p/${PEER}`] }]
const noSeeds = { mesh: 'a', hints: [], places: [] }
const secrets = new MeshSecrets(new Uint8Array(32))

test('a root relays for its own machine when it is open to others, and for members when it offers that', async () => {
  expect(await loadRootConfig({})).toMatchObject({ network: { relays: false } })
  expect(await loadRootConfig({ listen: open })).toMatchObject({ network: { relays: true } })
  expect(await loadRootConfig({ listen: open, relay: 'offer' })).toMatchObject({
    network: { relays: 'members' },
  })
})

test('a root uses no relay unless it asks for one', async () => {
  for (const options of [{}, { listen: open }, { listen: open, relay: 'offer' as const }])
    expect((await loadRootConfig(options)).features).not.toHaveProperty('relays')
})

test('a root uses the roots that it joins through as relays, unless it names others', async () => {
  for (const relay of ['use', 'auto'] as const) {
    expect(await loadRootConfig({ listen: open, relay })).toMatchObject({
      network: { relays: true },
      features: { relays: { wanted: relay, listened: [] } },
    })
    expect(await findRelays(relay, { ...noSeeds, hints: joins }, secrets)).toEqual(joins)
  }
  const through = await findRelays([`/dns4/relay.example/tcp/1/p2p/${PEER}`], noSeeds, secrets)
  expect(through.map(({ peerId }) => peerId)).toEqual([PEER])
})

test('conflicting options are refused with advice', async () => {
  await expect(loadRootConfig({ relay: 'offer', listen: ['/ip4/127.0.0.1/tcp/0'] })).rejects.toThrow(
    /'listen' address beyond/,
  )
  await expect(findRelays('use', noSeeds, secrets)).rejects.toThrow(/join by an invitation/)
  await expect(loadRootConfig({ relay: 'use', listen: open, announce: ['/ip4/192.0.2.1/tcp/1'] })).rejects.toThrow(
    /either 'announce' or 'relay'/,
  )
  expect(() => relayType('yes', 'relay')).toThrow(/'offer', 'use', 'auto' or an array/)
  expect(() => relayType(['/ip4/192.0.2.1'], 'relay')).toThrow(/relay cannot use the address/)
})

test('a router is asked for a port that is open, and named by a URL', async () => {
  expect((await loadRootConfig({})).network.portMapping).toBe(false)
  for (const portMapping of [true, ['http://192.168.1.1:5000/rootDesc.xml']])
    expect((await loadRootConfig({ listen: open, portMapping })).network.portMapping).toEqual(portMapping)
  await expect(loadRootConfig({ portMapping: true })).rejects.toThrow(/'listen' address beyond/)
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
