import { describe, expect, test } from 'vitest'
import type { Effect } from '../../../../discovery/core/state/effect.ts'
import type { Fact } from '../../../../discovery/core/registry/fact.ts'
import { profiles } from '../../../../discovery/records/profile.ts'
import { CoreHarness, dialled, record, recordFact, sent } from '../../support/core-harness.ts'

const { dialTimeout, probe, suspicion } = profiles.loopback

function rootAmong(others: number): CoreHarness {
  const core = new CoreHarness(record('me'))
  core.start()
  for (let index = 0; index < others; index++) core.meet(`p${index}`)
  return core
}

function suspect(peerId: string, by: string, rev = 0): Fact {
  return { kind: 'suspect', accusation: { peerId, inc: 1, rev, by, age: 0 } }
}

function refute(core: CoreHarness, peerIds: readonly string[]): void {
  for (const peerId of peerIds) {
    const { rev } = core.state.registry.get(peerId)!
    core.learn([suspect(peerId, 'p0', rev)])
    core.learn([recordFact(peerId, { rev: rev + 1 })])
  }
}

const targetsOf = ({ state }: CoreHarness): readonly string[] =>
  state.liveness.rings.successors(() => state.registry.roots())
const strangersOf = (core: CoreHarness): string[] =>
  [...core.state.links.keys()].filter((peerId) => peerId !== 'p0' && !targetsOf(core).includes(peerId))
const overload = (core: CoreHarness): void => refute(core, strangersOf(core).slice(0, 3))
const probesInSixRounds = (core: CoreHarness): number => sent(core.pass(6 * probe.interval), 'probe').length

/** Waits for the next probe of a target, and leaves it unanswered. */
function holdProbe(core: CoreHarness, target: string) {
  core.silent.add(target)
  let held
  while (held === undefined) held = sent(core.pass(1), 'probe').find(({ to }) => to === target)
  core.silent.clear()
  return held.message
}

function answerAfter(core: CoreHarness, target: string, ms: number): void {
  const { seq, digest } = holdProbe(core, target)
  core.pass(ms)
  core.hear(target, { type: 'ack', seq, digest })
}

/** Silences a target, whose other watchers confirm every suspicion at once, and waits for the verdict. */
function untilVerdict(core: CoreHarness, everySecond: () => void): { ms: number; effects: Effect[] } {
  const victim = targetsOf(core)[0]!
  const accusers = strangersOf(core).slice(-3)
  const effects: Effect[] = []
  core.silent.add(victim)
  let since: number | undefined
  for (let tick = 0; core.state.registry.get(victim) !== undefined && tick < 600; tick++) {
    if (tick % 10 === 0) everySecond()
    const passed = core.pass(100)
    effects.push(...passed)
    for (const { to, message } of sent(passed, 'probeRequest')) core.hear(to, { type: 'nack', seq: message.seq })
    if (since !== undefined || !core.state.liveness.suspicions.has(victim)) continue
    since = core.now
    core.learn(accusers.map((by) => suspect(victim, by)))
  }
  return { ms: core.now - since!, effects }
}

describe('a root probes each target', () => {
  function expectEachOnce(core: CoreHarness, rounds: number): void {
    const probed = sent(core.pass(rounds * probe.interval), 'probe').map(({ to }) => to)
    expect(probed.toSorted()).toEqual(targetsOf(core).toSorted())
  }

  test('in every round among 13 roots, and in every third among 14', () => {
    expectEachOnce(rootAmong(12), 1)
    expectEachOnce(rootAmong(13), 3)
  })

  test('in every round if it is the arbiter', () => {
    const core = rootAmong(30)
    const arbiter = targetsOf(core)[0]!
    core.hear(arbiter, { type: 'facts', facts: [], claim: { token: { term: 9, inc: 1, peerId: arbiter }, held: true } })
    expect(sent(core.pass(3 * probe.interval), 'probe').filter(({ to }) => to === arbiter)).toHaveLength(3)
  })

  test('in the next round when its digest differs, and in every third once it agrees', () => {
    const core = rootAmong(30)
    const target = targetsOf(core)[0]!
    const { seq, digest } = holdProbe(core, target)
    core.hear(target, { type: 'ack', seq, digest: { ...digest, count: digest.count + 1 } })
    expect(sent(core.pass(probe.interval), 'probe').map(({ to }) => to)).toContain(target)
    expectEachOnce(core, 3)
  })

  test.each<[string, (core: CoreHarness, target: string) => void]>([
    ['is suspected', (core, target) => core.learn([suspect(target, strangersOf(core)[0]!)])],
    ['has answered late', (core, target) => answerAfter(core, target, probe.timeout + 1)],
    [
      'answers only a helper',
      (core, target) => {
        const { seq, digest } = holdProbe(core, target)
        const [request] = sent(core.pass(probe.timeout + 1), 'probeRequest')
        core.hear(request!.to, { type: 'ack', seq, digest })
      },
    ],
  ])('in every round when one %s, and later in every third again', (_, disturb) => {
    const core = rootAmong(30)
    disturb(core, targetsOf(core)[0]!)
    expectEachOnce(core, 1)
    core.pass(2 * suspicion.max)
    expectEachOnce(core, 3)
  })
})

describe('a large mesh counts as overloaded', () => {
  test('when three roots refute, and probes at the usual rate again after they have stopped', () => {
    const core = rootAmong(30)
    const usual = probesInSixRounds(core)
    overload(core)
    expect(probesInSixRounds(core)).toBeLessThan(usual)
    core.pass(30_000)
    expect(probesInSixRounds(core)).toBe(usual)
  })

  test('when three targets answer late', () => {
    const core = rootAmong(30)
    const usual = probesInSixRounds(core)
    for (const peerId of targetsOf(core).slice(0, 3)) answerAfter(core, peerId, probe.timeout + 1)
    expect(probesInSixRounds(core)).toBeLessThan(usual)
  })

  test('not when two roots refute again and again, nor when three do so far apart', () => {
    const core = rootAmong(30)
    const usual = probesInSixRounds(core)
    const [first, second, third] = strangersOf(core)
    for (let round = 0; round < 8; round++) refute(core, [first!, second!])
    core.pass(suspicion.max + probe.interval)
    refute(core, [third!])
    expect(probesInSixRounds(core)).toBe(usual)
  })

  test('but a small one never does', () => {
    const core = rootAmong(17)
    const usual = probesInSixRounds(core)
    refute(core, strangersOf(core))
    expect(probesInSixRounds(core)).toBe(usual)
  })
})

test.each([
  [30, suspicion.max - 2_000, 2 * suspicion.max],
  [17, suspicion.min - 100, suspicion.min + 100],
])('among %i roots, one answer with a delay makes a verdict take %i to %i ms', (others, least, most) => {
  const core = rootAmong(others)
  answerAfter(core, targetsOf(core)[1]!, probe.timeout / 5)
  const { ms } = untilVerdict(core, () => {})
  expect(ms).toBeGreaterThanOrEqual(least)
  expect(ms).toBeLessThanOrEqual(most)
})

describe('in an overloaded mesh', () => {
  test('a suspect has twice the longest timeout, however many confirm it, and no helper is asked', () => {
    const calm = untilVerdict(rootAmong(30), () => {})
    expect(calm.ms).toBeLessThanOrEqual(suspicion.min + 100)
    expect(sent(calm.effects, 'probeRequest')).not.toEqual([])

    const core = rootAmong(30)
    const { ms, effects } = untilVerdict(core, () => overload(core))
    expect(ms).toBeGreaterThanOrEqual(2 * suspicion.max - 100)
    expect(ms).toBeLessThanOrEqual(2 * suspicion.max + 100)
    expect(sent(effects, 'probeRequest')).toEqual([])
  })

  test('a dial has more time, and a closed port is still a verdict at once', () => {
    const core = rootAmong(30)
    overload(core)
    const victim = targetsOf(core)[0]!
    const began = core.now
    const effects = core.give({ type: 'disconnected', peerId: victim })
    const dials: Effect[] = []
    while (core.state.registry.get(victim) !== undefined && core.now < began + probe.interval) {
      effects.push(...core.pass(10))
      dials.push(...effects.filter(({ type }) => type === 'dial'))
      if (dialled(effects.splice(0)).includes(victim))
        effects.push(...core.give({ type: 'dialled', peerId: victim, outcome: 'refused' }))
    }
    expect(core.state.registry.get(victim)).toBeUndefined()
    expect(dials[0]).toMatchObject({ peerId: victim, within: 4 * dialTimeout })
  })
})
