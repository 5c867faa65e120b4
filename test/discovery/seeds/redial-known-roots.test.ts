import { expect, onTestFinished, test, vi } from 'vitest'
import type { PeerHint } from '../../../discovery/core/state/input.ts'
import { profiles } from '../../../discovery/records/profile.ts'
import { QUICK_REDIALS, redialKnownRoots } from '../../../discovery/seeds/redial-known-roots.ts'
import type { Discovery } from '../../../discovery/shell/discovery.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'

expectNothingLeft()

const at = (peerId: string, n: number): PeerHint => ({ peerId, addrs: [`/ip4/192.0.2.${n}/tcp/1`] })

/** Nothing is really dialled. The member `successor` answers at every address. */
function follow(remembered: PeerHint[], present: PeerHint[], seeds: string[] = []) {
  const hinted: PeerHint[] = []
  const registry = { roots: () => present, get: (id: string) => present.find(({ peerId }) => peerId === id) }
  const listeners = new Set<(event: unknown) => void>()
  const emit = (event: unknown) => listeners.forEach((listener) => listener(event))
  const dial = vi.fn<Discovery['dial']>(async () => {})
  const discovery = {
    onEvent: (listener: (event: unknown) => void) => {
      listeners.add(listener)
      return () => listeners.delete(listener)
    },
    hint: (peers: PeerHint[]) => hinted.push(...peers),
    dial,
    state: { profile: profiles.lan, registry, remembered, dials: new Set(seeds), banned: new Set() },
  }
  const network = { dialAddress: async () => 'successor', routes: { recent: new Set(['relay']) } }
  const stop = redialKnownRoots({ network, discovery } as never)
  return { hinted, dial, emit, lose: (record: PeerHint) => emit({ type: 'down', record }), [Symbol.dispose]: stop }
}

test('the member at the address of an absent root becomes a seed, unless it is listed or a seed was dialled', async () => {
  using redials = follow([], [at('listed', 1)], ['seed'])
  for (const root of [at('old', 1), at('seed', 2), at('absent', 3)]) redials.emit({ type: 'replaced', ...root })
  await eventually('there is a seed', () => redials.hinted.length > 0)
  expect(redials.hinted).toEqual([{ ...at('successor', 3), eager: true }])
})

test('a root whose end has left this one alone is dialled each second, for a while or until it is back', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const root = { peerId: 'old', addrs: ['/ip4/192.0.2.1/tcp/1'] }
  const present: PeerHint[] = []
  using redials = follow([], present)
  redials.lose(root)
  vi.advanceTimersByTime(60_000)
  expect(redials.dial).toHaveBeenCalledTimes(QUICK_REDIALS)
  redials.lose(root)
  vi.advanceTimersByTime(2_000)
  present.push({ ...root, peerId: 'new' })
  vi.advanceTimersByTime(10_000)
  expect(redials.dial).toHaveBeenCalledTimes(QUICK_REDIALS + 2)
})

test('a lost relay is dialled each second although other roots are listed, or go after it', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const listed = [at('neighbour', 1)]
  using redials = follow(listed, listed)
  redials.lose(at('relay', 2))
  redials.lose(at('behind', 3))
  vi.advanceTimersByTime(3_000)
  expect(redials.dial.mock.calls.map(([peerId]) => peerId)).toEqual(['relay', 'relay', 'relay'])
})
