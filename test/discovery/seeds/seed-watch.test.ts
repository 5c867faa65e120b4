import { expect, test } from 'vitest'
import { createCore } from '../../../discovery/core/state/state.ts'
import { readJoinSeeds } from '../../../discovery/seeds/join-addresses.ts'
import { MAX_PLACE_ADDRESSES, SeedWatch } from '../../../discovery/seeds/seed-watch.ts'
import { profiles } from '../../../discovery/records/profile.ts'
import { MAX_JOIN_PLACES } from '../../../discovery/seeds/join-addresses.ts'

/** What a watch asks for and finds when those who are somewhere have these peer ids. */
async function look(
  there: ReadonlyMap<string, string>,
  addresses: string[],
): Promise<{ hinted: string[]; asked: string[] }> {
  const hinted: string[] = []
  const asked: string[] = []
  const watch = new SeedWatch({
    network: {
      peerId: 'self',
      dialAddress: async (address) => {
        asked.push(address)
        const peer = there.get(address)
        if (peer === undefined) throw new Error('nobody is there')
        return await Promise.resolve(peer)
      },
    },
    discovery: {
      state: createCore({ profile: profiles.loopback }),
      hint: (peers) => hinted.push(...peers.map(({ peerId }) => peerId)),
    },
    seeds: ['/dns4/mesh.internal/tcp/4001'],
    resolve: async () => await Promise.resolve(addresses.map((address) => ({ address, family: 4 }))),
  })
  await watch.first
  watch.close()
  return { hinted: hinted.sort(), asked }
}

test('each address of a DNS name may be a separate root, and the root skips itself', async () => {
  const there = new Map([
    ['/ip4/10.0.0.1/tcp/4001', 'one'],
    ['/ip4/10.0.0.2/tcp/4001', 'two'],
    ['/ip4/10.0.0.3/tcp/4001', 'self'],
  ])
  const { hinted } = await look(there, ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4'])
  expect(hinted).toEqual(['one', 'two'])
})

test('at most MAX_PLACE_ADDRESSES addresses of a name are dialled', async () => {
  const addresses = Array.from({ length: MAX_PLACE_ADDRESSES + 9 }, (_, i) => `10.0.0.${i}`)
  expect((await look(new Map(), addresses)).asked).toHaveLength(MAX_PLACE_ADDRESSES)
})

test('seeds without a peer id are kept apart, and limited to MAX_JOIN_PLACES', () => {
  const peer = '12D3KooWFW5kYHMgiVPGPunibZzPjDKGkHpc2fJZeLKnEcycKerb'
  const place = '/dns4/mesh.internal/tcp/4001'
  const { hints, places } = readJoinSeeds([place, `/ip4/192.0.2.1/tcp/1/p2p/${peer}`])
  expect([places, hints.map(({ peerId }) => peerId)]).toEqual([[place], [peer]])
  expect(() => readJoinSeeds(Array.from({ length: MAX_JOIN_PLACES + 1 }, () => place))).toThrow('at most 16')
  expect(() => readJoinSeeds(['nowhere'])).toThrow("'nowhere'")
})
