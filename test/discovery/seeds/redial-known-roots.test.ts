import { expect, onTestFinished, test, vi } from 'vitest'
import type { PeerHint } from '../../../discovery/core/state/input.ts'
import { profiles } from '../../../discovery/records/profile.ts'
import {
  MAX_REDIALS,
  QUICK_REDIALS,
  redialKnownRoots,
  type RedialOptions,
} from '../../../discovery/seeds/redial-known-roots.ts'
import type { Observation } from '../../../discovery/shell/discovery.ts'
import { startNetwork } from '../../../node/network/network.ts'
import { openIdentity } from '../../../node/network/security/identity.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'

expectNothingLeft()

const ROUND_MS = 20
const LOOPBACK = ['/ip4/127.0.0.1/tcp/0']

function follow(network: RedialOptions['network'], roots: PeerHint[], present: PeerHint[] = [], banned: string[] = []) {
  const hinted: PeerHint[] = []
  const reported: Observation[] = []
  const registry = { roots: () => present, get: (id: string) => present.find(({ peerId }) => peerId === id) }
  const listeners = new Set<(event: unknown) => void>()
  const lose = (record: PeerHint) => listeners.forEach((listener) => listener({ type: 'down', record }))
  const discovery = {
    onEvent: (listener: (event: unknown) => void) => {
      listeners.add(listener)
      return () => listeners.delete(listener)
    },
    hint: (peers: PeerHint[]) => hinted.push(...peers),
    report: (event: Observation) => reported.push(event),
    state: {
      profile: { ...profiles.lan, lostRetry: ROUND_MS },
      registry,
      liveness: { rings: { others: present.length } },
      banned: new Set(banned),
    },
  }
  const stop = redialKnownRoots({ network, discovery: discovery as never, book: { roots } })
  return { hinted, reported, lose, [Symbol.dispose]: stop }
}

async function networkWith(secretByte: number, listen = LOOPBACK, identity = openIdentity()) {
  const network = await startNetwork({ identity: await identity, secret: new Uint8Array(32).fill(secretByte), listen })
  return {
    network,
    root: { peerId: network.peerId, addrs: network.addresses() },
    [Symbol.asyncDispose]: () => network.stop(),
  }
}

test('a known root that refuses dials becomes a seed once it is back', async () => {
  await using here = await networkWith(1)
  const identity = openIdentity()
  const { network, root } = await networkWith(1, LOOPBACK, identity)
  await network.stop()
  const connect = vi.fn<typeof network.connect>((...to) => here.network.connect(...to))
  using redials = follow({ ...here.network, connect }, [root])
  await eventually('it has refused often', () => connect.mock.settledResults.length > 5)
  expect(redials.hinted).toEqual([])
  await using _ = await networkWith(1, [root.addrs[0]!.split('/p2p/')[0]!], identity)
  expect(await eventually('it is a seed', () => redials.hinted[0])).toMatchObject(root)
})

test('a known root with another secret is reported, so that the newest secret is fetched', async () => {
  await using here = await networkWith(1)
  await using there = await networkWith(2)
  using redials = follow(here.network, [there.root])
  expect(await eventually('it is reported', () => redials.reported[0])).toEqual({ type: 'strange', ...there.root })
  expect(redials.hinted).toEqual([])
})

test('redials take turns, are few unless the root is alone, are fewer in a large mesh, and skip roots that are present, banned or had no port', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const at = (peerId: string, n: number): PeerHint => ({ peerId, addrs: [`/ip4/192.0.2.${n}/tcp/1/p2p/${peerId}`] })
  const absent = Array.from({ length: 2 * MAX_REDIALS }, (_, n) => at(`absent${n}`, n))
  const portless = { peerId: 'portless', addrs: ['/ip4/127.0.0.1/tcp/40000', '/unix/x'] }
  const dialled = (rounds: number, book: PeerHint[], present: PeerHint[]): string[] => {
    const connect = vi.fn<RedialOptions['network']['connect']>(() => new Promise(() => {}))
    using _ = follow({ connect } as never, [at('banned', 99), portless, ...book], present, ['banned'])
    vi.advanceTimersByTime(rounds * ROUND_MS)
    return connect.mock.calls.map(([peerId]) => peerId)
  }
  const ids = absent.map(({ peerId }) => peerId)
  expect(dialled(2, absent, [])).toEqual(ids)
  expect(dialled(3, [at('live', 100), at('replaced', 100), ...absent], [at('live', 100)])).toEqual(ids.slice(0, 3))
  const many = Array.from({ length: 128 }, (_, n) => at(`live${n}`, 100 + n))
  // A quarter of the rounds, give or take seven standard deviations.
  expect(Math.abs(dialled(1_000, [many[0]!, ...absent], many).length - 250)).toBeLessThan(100)
  vi.useRealTimers()
})

test('a root whose end has left this one alone is dialled each second, for a while or until it is back', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const root = { peerId: 'old', addrs: ['/ip4/192.0.2.1/tcp/1'] }
  const present: PeerHint[] = []
  const connect = vi.fn<RedialOptions['network']['connect']>(() => new Promise(() => {}))
  using redials = follow({ connect, routes: { recent: new Set() } } as never, [], present)
  redials.lose(root)
  vi.advanceTimersByTime(60_000)
  expect(connect).toHaveBeenCalledTimes(QUICK_REDIALS)
  redials.lose(root)
  vi.advanceTimersByTime(2_000)
  present.push({ ...root, peerId: 'new' })
  vi.advanceTimersByTime(10_000)
  expect(connect).toHaveBeenCalledTimes(QUICK_REDIALS + 2)
})

test('a lost relay is dialled each second although other roots are listed, or go after it', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const at = (peerId: string, n: number): PeerHint => ({ peerId, addrs: [`/ip4/192.0.2.${n}/tcp/1`] })
  const listed = [at('neighbour', 1)]
  const connect = vi.fn<RedialOptions['network']['connect']>(() => new Promise(() => {}))
  using redials = follow({ connect, routes: { recent: new Set(['relay']) } } as never, listed, listed)
  redials.lose(at('relay', 2))
  redials.lose(at('behind', 3))
  vi.advanceTimersByTime(3_000)
  expect(connect.mock.calls.map(([peerId]) => peerId)).toEqual(['relay', 'relay', 'relay'])
})
