import { expect, test } from 'vitest'
import { Rings } from '../../../discovery/core/state/rings.ts'
import { chooseRelays, MAX_RELAYS_ASKED } from '../../../discovery/seeds/choose-relays.ts'

const PORT = ['/ip4/192.0.2.1/tcp/4001']

function root(peerId: string, more: object = {}) {
  return { peerId, inc: 1, status: 'up', addrs: ['/ip4/127.0.0.1/tcp/1'], ...more }
}

/** What `self` chooses for `target`. @param roundTrips of the roots that it is connected to, in milliseconds */
function choose(
  roots: object[],
  roundTrips: Record<string, number> = {},
  recent: string[] = [],
  width = 'any',
  askedInVain: string[] = [],
): string[] {
  const all = [root('self'), root('target'), ...roots]
  const state = {
    registry: { roots: () => all.values(), get: () => root('target', { addrs: PORT }) },
    liveness: { suspicions: new Map([['suspect', {}]]) },
  }
  const history = {
    carrierTo: (peer: string) =>
      peer in roundTrips ? { direction: 'outbound', muxer: { getRTT: () => roundTrips[peer] } } : undefined,
    relayTo: () => undefined,
    recent: new Set(recent),
    askedInVain: () => askedInVain,
  }
  const chosen = chooseRelays({
    discovery: { state, self: { id: 'self' } },
    history,
    target: 'target',
    width,
  } as never)
  return chosen.roots.map(({ peerId }) => peerId).filter((peerId) => peerId !== 'self')
}

test('prefers a resident root, then a root with a port, and of each kind the nearest', () => {
  const resident = { addrs: PORT, adverts: { relay: 'resident' } }
  const roots = [root('laptop'), root('service', { addrs: PORT }), root('far', resident), root('near', resident)]
  expect(choose(roots, { laptop: 1, service: 1, far: 90, near: 20 })).toEqual(['near', 'far', 'service', 'laptop'])
})

test('leaves out roots that are leaving or suspected, and those that it could not connect to', () => {
  const roots = [root('leaving', { addrs: PORT, status: 'leaving' }), root('suspect', { addrs: PORT }), root('laptop')]
  expect(choose(roots)).toEqual([])
})

test('spreads routes over equal relays', () => {
  const roots = [root('one', { addrs: PORT }), root('two', { addrs: PORT })]
  expect(new Set(Array.from({ length: 60 }, () => choose(roots, { one: 1, two: 2 })[0])).size).toBe(2)
})

test('asks few of 200 roots: one that has worked, the oldest, and a neighbour of the target', () => {
  const hosts = Array.from({ length: 200 }, (_, index) => root(`host-${index}`, { addrs: PORT, inc: 2 + index }))
  const all = [root('self'), root('target'), ...hosts]
  const rings = new Rings()
  for (const { peerId } of all) rings.add(peerId, 'target')
  const chosen = choose(hosts, {}, ['host-150'])
  expect(chosen).toHaveLength(MAX_RELAYS_ASKED)
  expect(chosen).toEqual(expect.arrayContaining(['host-150', 'host-0', 'host-1']))
  expect(chosen.some((peerId) => rings.neighbours(() => all as never).has(peerId))).toBe(true)
})

test('a repeated search asks other roots, and still those that every root chooses', () => {
  const hosts = Array.from({ length: 30 }, (_, index) => root(`host-${index}`, { addrs: PORT, inc: 2 + index }))
  for (let round = 0; round < 20; round++) {
    const first = choose(hosts)
    const second = choose(hosts, {}, [], 'any', first)
    expect(second).toEqual(expect.arrayContaining(['host-0', 'host-1']))
    // Two places are kept for the target's neighbours, of which there are few.
    expect(second.filter((peerId) => !first.includes(peerId)).length).toBeGreaterThanOrEqual(MAX_RELAYS_ASKED - 4)
  }
})

test('a narrow search asks connected roots and the oldest resident one, or only one that has worked', () => {
  const adverts = { relay: 'resident' }
  const hosts = Array.from({ length: 200 }, (_, index) => root(`host-${index}`, { addrs: PORT, inc: index, adverts }))
  const connected = { 'host-7': 1, 'host-8': 1 }
  expect(choose(hosts, connected, [], 'connected').toSorted()).toEqual(['host-0', 'host-7', 'host-8'])
  expect(choose(hosts, connected, ['host-8'], 'one')).toEqual(['host-8'])
})
