import { networkInterfaces } from 'node:os'
import { expect, test } from 'vitest'
import { joinMesh } from '../../../index.ts'
import { readAddresses } from '../../../node/network/read-addresses.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

test.each([
  [':4001', 'dial', '/ip4/127.0.0.1/tcp/4001'],
  ['localhost:0', 'listen', '/ip4/127.0.0.1/tcp/0'],
  [' "[::1]:4001"\r', 'dial', '/ip6/::1/tcp/4001'],
  ['tcp://greenroom:4001/p2p/id', 'announce', '/dns/greenroom/tcp/4001/p2p/id'],
  ['/ip6/::1/tcp/1 ', 'dial', '/ip6/::1/tcp/1'],
] as const)('%j to %s is %s', (text, use, multiaddr) => {
  expect(readAddresses(text, 'it', use)).toEqual([multiaddr])
})

const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ family }) => family === 'IPv6'))

test.runIf(hasIpv6).each([
  [[':4001'], ['/ip4/0.0.0.0/tcp/4001', '/ip6/::/tcp/4001']],
  [['ws://:4002'], ['/ip4/0.0.0.0/tcp/4002/ws', '/ip6/::/tcp/4002/ws']],
  [
    [':4001', '[::]:4001'],
    ['/ip4/0.0.0.0/tcp/4001', '/ip6/::/tcp/4001'],
  ],
  [
    ['[::1]:4001', ':4001'],
    ['/ip6/::1/tcp/4001', '/ip4/0.0.0.0/tcp/4001'],
  ],
  [
    [':4001', '[::1]:4002'],
    ['/ip4/0.0.0.0/tcp/4001', '/ip6/::/tcp/4001', '/ip6/::1/tcp/4002'],
  ],
])('on a system with IPv6, %j listens on %j', (listen, multiaddrs) => {
  expect(readAddresses(listen, 'listen', 'listen')).toEqual(multiaddrs)
})

test('an elector whose name only looks like one of the quorum is told how they differ', async () => {
  await expect(joinMesh({ mesh: 'studio', name: 'a\u0308', arbiter: { quorum: ['\u00E4'] } })).rejects.toThrow(
    "'a\\u0308' and '\\u00e4' differ only in Unicode normalisation",
  )
})
