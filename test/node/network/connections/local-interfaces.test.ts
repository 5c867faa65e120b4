import type os from 'node:os'
import { networkInterfaces } from 'node:os'
import { expect, test, vi } from 'vitest'
import { inDialOrder, ipOf, isOwn, localInterfaces } from '../../../../node/network/connections/local-interfaces.ts'
import { plainIp } from '../../../../node/network/libp2p-internals/connection-fields.ts'

const system = vi.hoisted(() => ({ tells: true }))
vi.mock('node:os', async (importActual) => {
  const actual = await importActual<typeof os>()
  return {
    ...actual,
    networkInterfaces: () => {
      if (!system.tells) throw new Error('uv_interface_addresses returned Unknown system error 97')
      return actual.networkInterfaces()
    },
  }
})

test('a failure to list interfaces uses the last list, or throws with advice if there is none', () => {
  system.tells = false
  expect(() => localInterfaces()).toThrow(/AF_NETLINK.*ulimit -n.*system error 97/)
  system.tells = true
  const before = localInterfaces()
  expect(before.size).toBeGreaterThan(0)
  system.tells = false
  expect(localInterfaces()).toEqual(before)
  system.tells = true
})

test('addresses are ordered for dialling: interfaces, relays, bridges, loopback, unix sockets', () => {
  const interfaces = new Map([
    ['172.17.0.1', 'docker0'],
    ['172.18.0.1', 'br-0af3'],
    ['192.168.1.5', 'eth0'],
    ['10.8.0.2', 'wg0'],
    ['127.0.0.1', 'lo'],
  ])
  const at = (ip: string): string => `/ip4/${ip}/tcp/4001`
  const relayed = '/ip4/198.51.100.1/tcp/4001/p2p/12D3KooWRelay/p2p-circuit'
  const unix = '/unix/%00greenroom-1'
  expect(
    inDialOrder(
      [
        unix,
        at('127.0.0.1'),
        at('172.17.0.1'),
        relayed,
        at('172.18.0.1'),
        at('192.168.1.5'),
        at('10.8.0.2'),
        '/dns4/a.example/tcp/1',
      ],
      interfaces,
    ),
  ).toEqual([
    at('192.168.1.5'),
    at('10.8.0.2'),
    '/dns4/a.example/tcp/1',
    relayed,
    at('172.17.0.1'),
    at('172.18.0.1'),
    at('127.0.0.1'),
    unix,
  ])
})

test('an address in a bridge’s range is not a bridge if it is on another interface', () => {
  const both = ['/ip4/172.17.0.2/tcp/1', '/ip4/127.0.0.1/tcp/1']
  expect(inDialOrder(both.toReversed(), new Map([['172.17.0.2', 'eth0']]))).toEqual(both)
})

test('localInterfaces maps each local address to its interface', () => {
  const own = localInterfaces()
  for (const [name, addresses] of Object.entries(networkInterfaces()))
    for (const { address } of addresses ?? []) expect(own.get(address)).toBe(name)
  expect(own.size).toBeGreaterThan(0)
})

test('an IPv4-mapped address is reduced to plain IPv4', () => {
  expect([plainIp('::ffff:192.0.2.1'), plainIp('2001:db8::1'), plainIp(undefined)]).toEqual([
    '192.0.2.1',
    '2001:db8::1',
    undefined,
  ])
  expect([ipOf('/ip6/2001:db8::1/tcp/1'), ipOf('/unix/x')]).toEqual(['2001:db8::1', undefined])
})

test.each([
  ['bridge100', false],
  ['bridge101', false],
  ['bridge0', true],
  ['en0', true],
])("a Mac's interface %s leads to other machines: %s", (name, isOutward) => {
  expect(isOwn('192.168.64.1', new Map([['192.168.64.1', name]]))).toBe(isOutward)
})

test('a bridge address does not identify this machine, because other machines have it too', () => {
  const own = new Map([
    ['172.17.0.1', 'docker0'],
    ['192.168.1.5', 'eth0'],
  ])
  expect(['172.17.0.1', '192.168.1.5', '192.168.1.6', undefined].map((ip) => isOwn(ip, own))).toEqual([
    false,
    true,
    false,
    false,
  ])
})
