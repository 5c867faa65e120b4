import { describe, expect, test } from 'vitest'
import type { Effect } from '../../../../discovery/core/state/effect.ts'
import type { DialOutcome } from '../../../../discovery/core/state/input.ts'
import { coreLimits } from '../../../../discovery/core/registry/limits.ts'
import { profiles } from '../../../../discovery/records/profile.ts'
import {
  CoreHarness,
  dialled,
  endFact,
  known,
  olderRootFact,
  page,
  record,
  recordFact,
  sent,
} from '../../support/core-harness.ts'

/** Shows more than is left of the mesh here. */
const more = { count: 30, sums: [1, 2] } as const
const all = Array.from({ length: 20 }, (_, index) => `z${index}`)

/** A root that has lost most of its mesh, and what it does when somebody connects who shows more. */
function meets(peerId: string, lost = all): { core: CoreHarness; effects: Effect[] } {
  const core = new CoreHarness(record('me'))
  core.start()
  core.learn(all.map((root) => recordFact(root)))
  core.learn(lost.map((root) => endFact(root)))
  core.give({ type: 'connected', peerId })
  return { core, effects: core.hear(peerId, { type: 'sync', digest: more, claim: null }) }
}

function answer(core: CoreHarness, dials: readonly Effect[], outcome: DialOutcome): Effect[] {
  return dialled(dials).flatMap((peerId) => core.give({ type: 'dialled', peerId, outcome }))
}

describe('a root that has lost most of its mesh and meets a peer that knows more', () => {
  test('dials some lost roots before it syncs', () => {
    const { core, effects } = meets('z0')
    expect(dialled(effects)).toHaveLength(2 * coreLimits.lostDials)
    expect(sent(effects, 'buckets')).toEqual([])
    const sums = new Uint8Array(128).fill(7)
    const asked = core.hear('z0', { type: 'buckets', level: 4, position: 0, sums, digest: more, claim: null })
    expect(sent(asked, 'state').map(({ message }) => message)).toMatchObject([{ facts: [], until: 0 }])
  })

  test('retracts its verdicts when most of those answer, because it was the one cut off', () => {
    const { core, effects } = meets('z0')
    const after = answer(core, effects, 'reached')
    expect(sent(after, 'buckets').map(({ to }) => to)).toEqual(['z0'])
    core.hear(
      'z0',
      page(
        all.map((root) => recordFact(root)),
        more,
      ),
    )
    expect(core.state.registry.rootCount).toBe(1 + all.length)
  })

  test('keeps and sends its verdicts when they do not answer', () => {
    const { core, effects } = meets('z0')
    const after = answer(core, effects, 'failed')
    expect(sent(after, 'buckets').map(({ to }) => to)).toEqual(['z0'])
    const told = core.hear(
      'z0',
      page(
        all.map((root) => recordFact(root)),
        more,
      ),
    )
    expect(core.state.registry.rootCount).toBe(1)
    expect(
      sent(told, 'state')
        .flatMap(({ message }) => message.facts)
        .filter(({ kind }) => kind === 'end'),
    ).toHaveLength(all.length)
  })

  test.each([
    ['alone', []],
    ['beside another one', ['a']],
  ])('elects nobody by the rules of the last release until it knows: %s', (_, left) => {
    const core = new CoreHarness(record('me'))
    // bound for a lease by what an earlier process may have promised
    core.start(false, true)
    core.learn([...all, ...left].map((root) => olderRootFact(root)))
    core.learn(all.map((root) => endFact(root)))
    core.pass(profiles.loopback.lease - 100)
    core.give({ type: 'connected', peerId: 'z0' })
    const dials = core.hear('z0', { type: 'sync', digest: more, claim: null })
    core.pass(profiles.loopback.dialTimeout / 2)
    core.give({ type: 'connected', peerId: 'z1' })
    expect(core.state.election).toMatchObject({ leadership: undefined, candidacy: undefined })
    answer(core, dials, 'refused')
    const { election } = core.state
    const stands = (): boolean => election.leadership !== undefined || election.candidacy !== undefined
    for (let waited = 0; waited < profiles.loopback.lease && !stands(); waited += 10) core.pass(10)
    expect(stands()).toBe(true)
  })

  test('does not take a stream from before the loss as a sign of life', () => {
    const core = new CoreHarness(record('me'))
    core.start()
    const dead = all.slice(0, 6)
    for (const root of dead) core.silent.add(root)
    for (const root of ['b', ...dead]) core.meet(root)
    core.learn(dead.map((root) => endFact(root)))
    expect(dialled(core.hear('b', { type: 'sync', digest: more, claim: null }))).toEqual([])
    const again = core.hear('b', { type: 'sync', digest: more, claim: null })
    expect(sent(again, 'buckets').map(({ to }) => to)).toEqual(['b'])
    expect(core.state.counters.returns).toBe(0)
    for (const peerId of dead) core.give({ type: 'disconnected', peerId })
    expect(dead.some((root) => dialled(core.pass(3 * profiles.loopback.lostRetry)).includes(root))).toBe(true)
  })

  test('does not wait for those that it must not dial', () => {
    const core = new CoreHarness(record('me'))
    core.start()
    core.learn(all.map((root) => recordFact(root)))
    core.give({ type: 'banned', peerIds: all })
    core.give({ type: 'connected', peerId: 'a' })
    core.hear('a', { type: 'sync', digest: more, claim: null })
    const again = core.hear('a', { type: 'sync', digest: more, claim: null })
    expect(sent(again, 'buckets').map(({ to }) => to)).toEqual(['a'])
  })
})

test('a root that has lost only a minority syncs at once', () => {
  const { effects } = meets('z0', all.slice(0, 10))
  expect(sent(effects, 'buckets').map(({ to }) => to)).toEqual(['z0'])
})

describe('a tombstone of an unknown actor', () => {
  test('is not taken from a sync, so a newcomer to an isolated part has nothing to retract', () => {
    const core = new CoreHarness(record('me'))
    core.start()
    core.meet('a')
    core.hear('a', page([endFact('x')], more))
    core.hear('a', page([recordFact('x')], more))
    expect(core.state.registry.get('x')).toBeDefined()
  })

  test('is not sent to a peer that never knew the actor, which would drop it each time', () => {
    const core = new CoreHarness(record('me'))
    core.start()
    core.meet('a')
    const gone = all.map((child) => recordFact(child, { parent: 'me', root: 'me' }))
    core.learn(gone)
    core.learn(all.map((child) => endFact(child)))
    core.learn([recordFact('here')])
    core.hear('a', { type: 'sync', digest: more, claim: null })
    const told = sent(core.hear('a', page([], more)), 'state').flatMap(({ message }) => message.facts)
    expect(told.filter(({ kind }) => kind === 'end')).toEqual([])
    expect(told).toContainEqual(recordFact('here'))
  })
})

describe('a child', () => {
  test('whose parent comes late is there all the same, and refutes that it is dead', () => {
    const core = new CoreHarness(record('me', { parent: 'p', root: 'p' }))
    core.start()
    core.pass(profiles.loopback.hiddenTtl + 4 * profiles.loopback.sync)
    core.meet('p')
    expect(core.state.registry.get('me')).toBeDefined()
    core.learn([endFact('me')], 'p', 'stream')
    expect(core.state.own?.record.rev).toBe(1)
  })

  test('restores a root that its parent has restored', () => {
    const core = new CoreHarness(record('me', { parent: 'p' }))
    core.start()
    core.meet('p')
    core.learn([recordFact('x')], 'p', 'stream')
    core.learn([endFact('x')], 'p', 'stream')
    expect(core.state.registry.get('x')).toBeUndefined()
    core.hear('p', page([recordFact('x')], more))
    expect(core.state.registry.get('x')).toBeDefined()
  })

  test('cannot tell its parent that a root is dead', () => {
    const core = new CoreHarness(record('me'))
    core.start()
    core.meet('child', { parent: 'me' })
    core.learn([recordFact('x')])
    core.learn([endFact('x')], 'child', 'stream')
    expect(core.state.registry.stored('x')).toEqual(known('x'))
    core.learn([recordFact('grandchild', { parent: 'child', root: 'me' })], 'child', 'stream')
    core.learn([endFact('grandchild')], 'child', 'stream')
    expect(core.state.registry.get('grandchild')).toBeUndefined()
  })
})
