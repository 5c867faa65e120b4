import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { createCore } from '../../../discovery/core/state/state.ts'
import { readJoinSeeds } from '../../../discovery/seeds/join-addresses.ts'
import { MAX_PLACE_ADDRESSES } from '../../../discovery/seeds/resolve-seed.ts'
import { eventually } from '../../support/eventually.ts'
import { SeedWatch } from '../../../discovery/seeds/seed-watch.ts'
import { profiles } from '../../../discovery/records/profile.ts'
import { MAX_JOIN_PLACES } from '../../../discovery/seeds/join-addresses.ts'

const failure = (code: string): Error => Object.assign(new Error(code), { code })

/**
 * What a watch has dialled and found when its search ends, or after its first round.
 *
 * @param answer the peer id at an IP address, or the error of its dial; undefined for silence
 */
async function look(ips: readonly string[] | Error, answer: (ip: string) => string | Error | undefined) {
  const seen = { hinted: [] as string[], asked: [] as string[], isOver: false }
  const watch = new SeedWatch({
    network: {
      peerId: 'self',
      dialAddress: async (address) => {
        seen.asked.push(address)
        const peer = answer(address.split('/')[2]!)
        if (peer instanceof Error) throw peer
        return peer ?? (await new Promise<never>(() => {}))
      },
    },
    discovery: {
      state: createCore({ profile: profiles.loopback }),
      hint: (peers) => seen.hinted.push(...peers.map(({ peerId }) => peerId)),
      now: () => 0,
      feed: () => {
        seen.isOver = true
      },
    },
    seed: '/dns4/mesh.internal/tcp/4001',
    resolve: async () =>
      await (ips instanceof Error
        ? Promise.reject(ips)
        : Promise.resolve(ips.map((address) => ({ address, family: 4 })))),
  })
  onTestFinished(() => watch.close())
  await nextTurn()
  return seen
}

test('each address of a DNS name may be a separate root, and the root skips itself', async () => {
  const there: Record<string, string> = { '192.0.2.1': 'one', '192.0.2.2': 'two', '192.0.2.3': 'self' }
  const seen = await look([...Object.keys(there), '192.0.2.4'], (ip) => there[ip] ?? failure('ECONNREFUSED'))
  expect(seen).toMatchObject({ hinted: ['one', 'two'], isOver: true })
})

test('at most MAX_PLACE_ADDRESSES addresses of a name are dialled', async () => {
  const ips = Array.from({ length: MAX_PLACE_ADDRESSES + 9 }, (_, i) => `192.0.2.${i}`)
  expect((await look(ips, () => failure('ECONNREFUSED'))).asked).toHaveLength(MAX_PLACE_ADDRESSES)
})

test('silent addresses do not hold up one that answers, and keep the search open', async () => {
  const ips = Array.from({ length: 9 }, (_, i) => `192.0.2.${i}`)
  const seen = await look(ips, (ip) => (ip === ips.at(-1) ? 'last' : undefined))
  await eventually('the last address is dialled', () => seen.hinted.includes('last'))
  expect(seen.isOver).toBe(false)
})

test('a load balancer that leads back to this root is dialled again', async () => {
  const answers = [new Error('Can not dial self'), new Error('Can not dial self'), 'other']
  expect(await look(['192.0.2.1'], () => answers.shift())).toMatchObject({ hinted: ['other'], isOver: true })
})

test.each([
  ['ENOTFOUND', true],
  ['EAI_AGAIN', false],
])('whether a name that fails with %s ends the search is %s', async (code, isOver) => {
  expect((await look(failure(code), () => undefined)).isOver).toBe(isOver)
})

test('seeds without a peer id are kept apart, and limited to MAX_JOIN_PLACES', () => {
  const peer = '12D3KooWFW5kYHMgiVPGPunibZzPjDKGkHpc2fJZeLKnEcycKerb'
  const place = '/dns4/mesh.internal/tcp/4001'
  const { hints, places } = readJoinSeeds([place, `/ip4/192.0.2.1/tcp/1/p2p/${peer}`])
  expect([places, hints.map(({ peerId }) => peerId)]).toEqual([[place], [peer]])
  expect(() =>
    readJoinSeeds(Array.from({ length: MAX_JOIN_PLACES + 1 }, (_, i) => place.replace('mesh', `mesh${i}`))),
  ).toThrow('at most 16')
  expect(() => readJoinSeeds(['nowhere'])).toThrow("'nowhere'")
})
