import { expect, test } from 'vitest'
import { recordLimits } from '../../../../discovery/records/record.ts'
import { MAX_ADVERTISED_ADDRESSES, selectAddresses } from '../../../../node/network/connections/announced-addresses.ts'
import { inDialOrder, outwardIps } from '../../../../node/network/connections/local-interfaces.ts'

const many = (ip: (n: number) => string): string[] => Array.from({ length: 80 }, (_, n) => ip(n))
const BRIDGES = many((n) => `172.18.${n}.1`)
const interfaces = new Map([...BRIDGES.map((ip, n) => [ip, `br-${n}`] as const), ['192.0.2.1', 'eth0']])
const SOCKET = '/unix/%00greenroom-1'

const at = (ip: string): string => `/ip${ip.includes(':') ? 6 : 4}/${ip}/tcp/4001`
const via = (relay: string, ip: string): string => `${at(ip)}/p2p/${relay}/p2p-circuit`
const select = (addresses: string[]): string[] => selectAddresses(inDialOrder(addresses, interfaces), interfaces)

test('the advertised addresses fit a record', () => {
  expect(select(BRIDGES.map(at))).toHaveLength(MAX_ADVERTISED_ADDRESSES)
  expect(MAX_ADVERTISED_ADDRESSES).toBe(recordLimits.addrs)
})

test('bridges displace neither the external nor the local address of a relayed actor', () => {
  const selected = select([SOCKET, at('127.0.0.1'), ...[...BRIDGES, '192.0.2.1'].map((ip) => via('A', ip))])
  expect([selected[0], ...selected.slice(-2)]).toEqual([via('A', '192.0.2.1'), at('127.0.0.1'), SOCKET])
})

test('many IPv4 addresses displace no other kind of route', () => {
  const others = [at('2001:db8::1'), `${at('192.0.2.1')}/ws`, via('A', '192.0.2.8'), via('B', '192.0.2.9'), SOCKET]
  expect(select([...many((n) => at(`198.51.100.${n}`)), ...others]).slice(-5)).toEqual(others)
})

test('a short list is kept whole, with IPv4 before IPv6', () => {
  const ordered = ['192.0.2.1', '2001:db8::1', '172.18.0.1', '127.0.0.1', '::1'].map(at)
  expect(select(ordered.toReversed())).toEqual(ordered)
})

test('a machine is reached by IPv6 only if it has no external IPv4 address', () => {
  const inner = { '127.0.0.1': 'lo', '::1': 'lo', 'fe80::1': 'eth0', '169.254.0.7': 'eth0', '172.17.0.1': 'docker0' }
  const ips = (more: object): string[] => outwardIps(new Map(Object.entries({ ...inner, ...more })))
  expect(ips({})).toEqual([])
  expect(ips({ '2001:db8::1': 'eth0' })).toEqual(['2001:db8::1'])
  expect(ips({ '2001:db8::1': 'eth0', '192.0.2.1': 'eth0' })).toEqual(['192.0.2.1'])
})
