import { describe, expect, test } from 'vitest'
import type { Effect } from '../../../../discovery/core/state/effect.ts'
import type { DialOutcome } from '../../../../discovery/core/state/input.ts'
import { coreLimits } from '../../../../discovery/core/registry/limits.ts'
import { MAX_REDIAL_MULTIPLIER } from '../../../../discovery/core/swim/lost-roots.ts'
import { profiles } from '../../../../discovery/records/profile.ts'
import {
  CoreHarness,
  dialled,
  endFact,
  events,
  published,
  record,
  recordFact,
  sent,
} from '../../support/core-harness.ts'

const { dialBackoff, dialFallback, dialTimeout, grace, lostRetry } = profiles.loopback

function root(limits = {}): CoreHarness {
  const core = new CoreHarness(record('m'), limits)
  core.start()
  return core
}

/** Answers every dial of a peer in the same way until time is up; how often it was dialled. */
function answer(core: CoreHarness, peerId: string, outcome: DialOutcome, ms: number): number {
  let dials = 0
  for (const until = core.now + ms; core.now < until;) {
    if (core.state.dials.get(peerId)?.isRunning === true) {
      dials++
      core.give({ type: 'dialled', peerId, outcome })
    }
    core.pass(1)
  }
  return dials
}

describe('roots', () => {
  test('one with only a loopback address is not taken for dead by a host that has never reached it', () => {
    const core = root()
    core.meet('a')
    core.learn([recordFact('z', { addrs: ['/ip4/127.0.0.1/tcp/4001'] })])
    expect(answer(core, 'z', 'refused', grace)).toBeGreaterThan(0)
    expect(core.state.registry.get('z')).toBeDefined()
  })

  test('the lower peer id dials at once, the higher one only when that did not happen', () => {
    const core = root()
    expect(dialled(core.learn([recordFact('z')]))).toEqual(['z'])
    expect(dialled(core.learn([recordFact('a')]))).toEqual([])
    expect(dialled(core.pass(dialFallback))).toEqual(['a'])
  })

  test('whoever has connected is not dialled', () => {
    const core = root()
    core.learn([recordFact('a')])
    core.give({ type: 'connected', peerId: 'a' })
    expect(dialled(core.pass(10 * dialFallback))).toEqual([])
  })

  test('an eager hint is dialled at once whatever the peer id', () => {
    expect(dialled(root().give({ type: 'peers', peers: [{ peerId: 'a', addrs: ['/x'], eager: true }] }))).toEqual(['a'])
  })

  test(`at most ${coreLimits.dials} are dialled at a time`, () => {
    const core = root()
    const peers = Array.from({ length: 9 }, (_, index) => recordFact(`z${index}`))
    expect(dialled(core.learn(peers))).toHaveLength(coreLimits.dials)
    expect(dialled(core.give({ type: 'dialled', peerId: 'z0', outcome: 'failed' }))).toHaveLength(1)
  })

  test('a dial is neither repeated nor failed before its result, which a starved shell reports late', () => {
    const core = root()
    expect(dialled(core.learn([recordFact('z')]))).toEqual(['z'])
    expect(dialled(core.pass(20 * dialTimeout))).toEqual([])
    expect(core.state.liveness.suspicions.size).toBe(0)
    core.give({ type: 'dialled', peerId: 'z', outcome: 'refused' })
    expect(core.state.dials.get('z')).toMatchObject({ refusals: 1, failures: 0 })
  })

  test('failed dials back off with jitter, and are no verdict while others reach the root', () => {
    const core = root()
    core.meet('helper')
    core.learn([recordFact('z')])
    let asked = 0
    const dials: number[] = []
    for (const until = core.now + 30_000; core.now < until;) {
      const dial = core.state.dials.get('z')?.isRunning === true
      if (dial) dials.push(core.now)
      const effects = dial ? core.give({ type: 'dialled', peerId: 'z', outcome: 'failed' }) : core.pass(1)
      for (const { to, message } of sent(effects, 'probeRequest')) {
        asked++
        core.hear(to, { type: 'ack', seq: message.seq, digest: core.state.registry.digest })
      }
    }
    const { min, max } = dialBackoff
    const pauses = dials.slice(1).map((at, i) => (at - dials[i]!) / Math.min(max, min * 2 ** i))
    expect(pauses.length).toBeGreaterThan(Math.log2(max / min))
    // of all who dial the same root no two keep the same pace
    expect(new Set(pauses.map((share) => share.toFixed(2))).size).toBeGreaterThan(pauses.length / 2)
    expect(Math.min(...pauses)).toBeGreaterThanOrEqual(0.5)
    expect(Math.max(...pauses)).toBeLessThan(1.01)
    expect(asked).toBeGreaterThan(10)
    expect(core.state.registry.get('z')).toBeDefined()
  })

  test('a dial that connects but yields no stream is retried with backoff', () => {
    const core = root()
    core.learn([recordFact('z')])
    const dials = answer(core, 'z', 'reached', 30_000)
    expect(dials).toBeGreaterThan(1)
    expect(dials).toBeLessThan(15)
  })
})

describe('a closed connection', () => {
  test('is verified by a redial, and is no verdict by itself', () => {
    const core = root()
    core.meet('z')
    expect(dialled(core.give({ type: 'disconnected', peerId: 'z' }))).toEqual(['z'])
    core.give({ type: 'connected', peerId: 'z' })
    core.pass(10_000)
    expect(core.state.registry.get('z')).toBeDefined()
  })

  test(`is a death when ${coreLimits.refusals} redials are refused within the grace`, () => {
    const core = root()
    core.meet('a')
    core.meet('z')
    core.learn([recordFact('z.child', { parent: 'z' })])
    core.give({ type: 'disconnected', peerId: 'z' })
    expect(answer(core, 'z', 'refused', grace)).toBe(coreLimits.refusals)
    expect(core.state.registry.get('z')).toBeUndefined()
    expect(core.state.registry.get('z.child')).toBeUndefined()
    expect(published(core.pass(100))).toContainEqual(endFact('z', { by: 'm' }))
  })

  test('is a death also when the search for relays outlasts the dials, and no helper is asked meanwhile', () => {
    const core = root()
    core.meet('a')
    core.meet('z')
    core.give({ type: 'disconnected', peerId: 'z' })
    for (let refusals = 0; refusals < coreLimits.refusals; refusals++) {
      const waiting = core.pass(dialTimeout)
      expect(dialled(core.give({ type: 'dialled', peerId: 'z', outcome: 'undecided' }))).toEqual(['z'])
      expect(sent([...waiting, ...core.pass(dialTimeout)], 'probeRequest')).toEqual([])
      expect(core.state.registry.get('z')).toBeDefined()
      core.give({ type: 'dialled', peerId: 'z', outcome: 'refused' })
    }
    expect(core.state.registry.get('z')).toBeUndefined()
  })

  test('is checked at once by two watchers in a large mesh, and by all neighbours if no verdict comes', () => {
    const names = Array.from({ length: 30 }, (_, index) => `p${index}`)
    const waits = names.flatMap((self) => {
      // The oldest roots are the electors.
      const core = new CoreHarness(record(self, { inc: 2 }))
      core.start()
      for (const name of ['e0', 'e1', 'e2', 'e3', 'e4']) core.meet(name)
      for (const name of [...names, 'z']) if (name !== self) core.meet(name, { inc: 2 })
      core.give({ type: 'disconnected', peerId: 'z' })
      const dial = core.state.dials.get('z')
      return dial === undefined ? [] : [dial.nextAt - core.now]
    })
    expect(waits.length).toBeGreaterThan(4)
    expect(waits.filter((ms) => ms < dialFallback).length).toBeLessThanOrEqual(2)
    expect(Math.min(...waits)).toBeLessThan(grace)
    expect(Math.max(...waits)).toBeLessThan(4 * dialFallback)
  })

  test('is checked later by the other neighbours once an answer has been slow, unless a call has failed', () => {
    const waitOf = (after: (core: CoreHarness, peerId: string) => Effect[]): number => {
      const core = new CoreHarness(record('m', { inc: 2 }))
      core.start()
      for (const name of ['e0', 'e1', 'e2', 'e3', 'e4']) core.meet(name)
      for (let index = 0; index < 30; index++) core.meet(`p${index}`, { inc: 2 })
      const { rings } = core.state.liveness
      const roots = () => core.state.registry.roots()
      const peerId = [...rings.neighbours(roots)].find((id) => id.startsWith('p') && rings.ringOf(id, roots) === 4)!
      let effects = [...core.give({ type: 'disconnected', peerId }), ...after(core, peerId)]
      while (!dialled(effects).includes(peerId)) effects = core.pass(10)
      return core.now / dialFallback
    }
    const answerSlowly = (core: CoreHarness): Effect[] => {
      core.state.liveness.overload.delayedAt = core.now
      return []
    }
    expect(waitOf(() => [])).toBeLessThan(4.1)
    expect(waitOf(answerSlowly)).toBeGreaterThan(12)
    expect(waitOf(answerSlowly)).toBeLessThan(16.1)
    expect(waitOf((core, peerId) => [...answerSlowly(core), ...core.give({ type: 'lookupFailed', peerId })])).toBe(0)
  })

  test.each([false, true])('between electors is checked at once in a large mesh (under load: %s)', (isSlow) => {
    const core = new CoreHarness(record('e0'))
    core.start()
    if (isSlow) core.state.liveness.overload.delayedAt = core.now
    const fellows = ['e1', 'e2', 'e3', 'e4']
    for (const name of fellows) core.meet(name)
    for (let index = 0; index < 30; index++) core.meet(`p${index}`, { inc: 2 })
    expect(dialled(fellows.flatMap((peerId) => core.give({ type: 'disconnected', peerId })))).toEqual(fellows)
  })

  test('to a root that others declared dead is verified even by non-neighbours', () => {
    const core = root()
    const names = Array.from({ length: 40 }, (_, index) => `z${index}`)
    for (const name of names) core.meet(name)
    const neighbours = new Set(core.state.liveness.rings.neighbours(() => core.state.registry.roots()))
    const [far = '', other = ''] = names.filter((name) => !neighbours.has(name)).toReversed()
    core.learn([endFact(far, { by: 'z0' })], 'z0', 'stream')
    expect(dialled(core.give({ type: 'disconnected', peerId: other }))).toEqual([])
    expect(dialled(core.give({ type: 'disconnected', peerId: far }))).toEqual([far])
    answer(core, far, 'refused', grace)
    expect(core.state.registry.get(far)).toBeUndefined()
  })

  test('is no death if a new incarnation appears before the last refusal', () => {
    const core = root()
    const names = Array.from({ length: 40 }, (_, index) => `z${index}`)
    for (const name of names) core.meet(name)
    const neighbours = new Set(core.state.liveness.rings.neighbours(() => core.state.registry.roots()))
    const far = names.find((name) => !neighbours.has(name))!
    core.learn([endFact(far, { by: 'z0' })], 'z0', 'stream')
    core.give({ type: 'disconnected', peerId: far })
    for (let refusal = 1; refusal < coreLimits.refusals; refusal++) {
      core.give({ type: 'dialled', peerId: far, outcome: 'refused' })
      core.pass(grace / coreLimits.refusals + 1)
    }
    core.learn([endFact(far), recordFact(far, { inc: 2, addrs: [`/sim/${far}/2`] })])
    core.give({ type: 'dialled', peerId: far, outcome: 'refused' })
    core.pass(grace)
    expect(core.state.registry.get(far)?.inc).toBe(2)
  })

  test('one refusal among other outcomes is not enough', () => {
    const core = root()
    core.meet('z')
    core.give({ type: 'disconnected', peerId: 'z' })
    core.give({ type: 'dialled', peerId: 'z', outcome: 'refused' })
    core.pass(grace)
    core.give({ type: 'dialled', peerId: 'z', outcome: 'failed' })
    core.pass(grace)
    core.give({ type: 'dialled', peerId: 'z', outcome: 'refused' })
    expect(core.state.registry.get('z')).toBeDefined()
  })

  test('refusals of the address of an earlier life do not count against the new one', () => {
    const core = root()
    core.meet('z')
    core.give({ type: 'disconnected', peerId: 'z' })
    core.give({ type: 'dialled', peerId: 'z', outcome: 'refused' })
    core.pass(grace / 3 + 1)
    core.learn([recordFact('z', { inc: 2, addrs: ['/sim/z/2'] })])
    const again = core.give({ type: 'dialled', peerId: 'z', outcome: 'refused' })
    expect(again).toMatchObject([{ type: 'dial', addrs: ['/sim/z/2'] }])
    expect(core.state.dials.get('z')?.refusals).toBe(0)
  })

  test('to a child is not verified, because its exit is reported', () => {
    const core = root()
    core.meet('child', { parent: 'm' })
    expect(dialled(core.give({ type: 'disconnected', peerId: 'child' }))).toEqual([])
  })
})

describe('a root that was declared dead', () => {
  test('is dialled now and then, so that healed parts of a mesh find each other', () => {
    const core = root()
    core.learn([recordFact('z')])
    core.learn([endFact('z')])
    expect(dialled(core.pass(2 * lostRetry))).toContain('z')
  })

  test('is forgotten when nobody listens there, and when it said goodbye', () => {
    const core = root()
    core.learn([recordFact('z'), recordFact('y')])
    core.learn([endFact('z'), endFact('y', { state: 'left' })])
    expect([...core.state.lost.keys()]).toEqual(['z'])
    for (let round = 0; round < coreLimits.refusals; round++)
      core.give({ type: 'dialled', peerId: 'z', outcome: 'refused' })
    expect(core.state.lost.size).toBe(0)
  })

  test('is dialled less often in a larger mesh, and few at a time', () => {
    const dialsIn = (others: number): number => {
      const core = root()
      for (let index = 0; index < others; index++) core.learn([recordFact(`k${index}`)])
      const lost = Array.from({ length: 20 }, (_, index) => `z${index}`)
      for (const peerId of lost) core.learn([recordFact(peerId), endFact(peerId)])
      // before it gives all of them up, since it hears nobody
      const effects = core.pass(3 * lostRetry)
      expect(dialled(core.pass(0)).length).toBeLessThanOrEqual(coreLimits.lostDials)
      return dialled(effects).filter((peerId) => lost.includes(peerId)).length
    }
    expect(dialsIn(3)).toBeGreaterThan(2 * coreLimits.lostDials)
    expect(dialsIn(160)).toBeLessThanOrEqual(coreLimits.lostDials)
  })

  test.each([
    [1, 4],
    [8, 4],
    [40, 20],
    [100, 32],
  ])('as one of %i, makes about %i roots of 41 dial in each interval', (lost, dialers) => {
    const core = root()
    for (let index = 0; index < 40; index++) core.meet(`k${index}`)
    for (let index = 0; index < lost; index++) core.learn([recordFact(`z${index}`), endFact(`z${index}`)])
    const intervals = 80
    const dials = dialled(core.pass(intervals * lostRetry)).filter((peerId) => peerId.startsWith('z'))
    const rounds = dials.length / Math.min(lost, coreLimits.lostDials)
    expect((40 * rounds) / intervals / dialers).toBeCloseTo(1, 0.5)
  })

  test('is dialled soon by a root that has lost a large mesh', () => {
    const core = root()
    const all = Array.from({ length: 3_200 }, (_, index) => `z${index}`)
    core.learn(all.map((peerId) => recordFact(peerId)))
    core.learn([endFact('z0')])
    core.pass(10)
    core.learn(all.map((peerId) => endFact(peerId)))
    expect(dialled(core.pass(1.5 * lostRetry)).length).toBeGreaterThanOrEqual(
      MAX_REDIAL_MULTIPLIER * coreLimits.lostDials,
    )
  })

  test('is dialled in larger batches by a root that has lost most of its mesh, up to a limit', () => {
    const atOnce = (lost: number): number => {
      const core = root()
      for (let index = 0; index < lost; index++) core.learn([recordFact(`z${index}`), endFact(`z${index}`)])
      let most = 0
      for (const until = core.now + 4 * lostRetry; core.now < until;)
        most = Math.max(most, dialled(core.pass(10)).length)
      return most
    }
    expect(atOnce(8)).toBe(coreLimits.lostDials)
    expect(atOnce(40)).toBe(5 * coreLimits.lostDials)
    expect(atOnce(900)).toBe(MAX_REDIAL_MULTIPLIER * coreLimits.lostDials)
  })

  test('is dialled in a batch with roots lost at other times', () => {
    const core = root()
    const lost = Array.from({ length: 900 }, (_, index) => `z${index}`)
    for (const peerId of lost) core.learn([recordFact(peerId), endFact(peerId)])
    const places = dialled(core.pass(1.5 * lostRetry)).map((peerId) => lost.indexOf(peerId))
    expect(new Set(places).size).toBe(places.length)
    expect(Math.max(...places) - Math.min(...places)).toBeGreaterThan(lost.length / 2)
    const rows = places.filter((place) => places.includes(place + 1))
    expect(rows.length).toBeLessThan(places.length / 2)
  })

  test('is forgotten above the limit of lost roots', () => {
    const core = root({ lost: 1 })
    core.learn([recordFact('y'), recordFact('z')])
    core.learn([endFact('y'), endFact('z')])
    expect([...core.state.lost.keys()]).toEqual(['z'])
  })
})

describe('the roots of the address book', () => {
  const at = (peerId: string, n: number) => ({ peerId, addrs: [`/ip4/192.0.2.${n}/tcp/1/p2p/${peerId}`] })
  const absent = Array.from({ length: 2 * coreLimits.rememberedDials }, (_, n) => at(`absent${n}`, n))
  const ids = absent.map(({ peerId }) => peerId)

  /** The dials of each of the next rounds. */
  function rounds(core: CoreHarness, count: number): string[][] {
    const nextRound = () => dialled(core.pass(core.state.lostAt - core.now))
    return Array.from({ length: count }, nextRound)
  }

  test('are dialled in turn and in batches by a root that sees none of them, unless they are banned or had no port', () => {
    const core = root()
    const portless = { peerId: 'portless', addrs: ['/ip4/127.0.0.1/tcp/40000', '/unix/x'] }
    core.give({ type: 'banned', peerIds: ['banned'] })
    core.give({ type: 'remembered', roots: [at('banned', 99), portless, ...absent] })
    expect(rounds(core, 2).flat()).toEqual(ids)
  })

  test('are dialled one at a time by any other root, unless their address is taken', () => {
    const core = root()
    core.meet('live', { addrs: at('live', 100).addrs })
    core.give({ type: 'remembered', roots: [at('live', 100), at('replaced', 100), ...absent] })
    expect(rounds(core, 3)).toEqual(ids.slice(0, 3).map((peerId) => [peerId]))
  })

  test('are dialled once in a round, also if they were declared dead, and also when that is forgotten', () => {
    const core = root()
    core.give({ type: 'remembered', roots: [at('z', 1)] })
    core.learn([recordFact('z', { addrs: at('z', 1).addrs }), endFact('z')])
    expect(rounds(core, 2)).toEqual([['z'], ['z']])
    for (let refusal = 0; refusal < coreLimits.refusals; refusal++)
      core.give({ type: 'dialled', peerId: 'z', outcome: 'refused' })
    core.state.refusing.clear()
    expect(rounds(core, 2)).toEqual([['z'], ['z']])
  })
})

describe('seeds', () => {
  const seed = (peerId: string) => ({ peerId, addrs: [`/x/${peerId}`], eager: true })

  test('one that refuses is given up at once, one that fails after some tries', () => {
    const core = root()
    core.give({ type: 'peers', peers: [seed('a'), seed('b')] })
    const refused = core.give({ type: 'dialled', peerId: 'a', outcome: 'refused' })
    expect(events(refused)).toEqual([{ type: 'seedLost', peerId: 'a', outcome: 'refused' }])
    expect(answer(core, 'b', 'failed', 60_000)).toBe(coreLimits.seedTries)
    expect(core.state.dials.size).toBe(0)
  })

  test('one that failed, perhaps for being cut off, is dialled now and then; one that refused is not', () => {
    const core = root()
    core.give({ type: 'peers', peers: [seed('a'), seed('b')] })
    core.give({ type: 'dialled', peerId: 'a', outcome: 'refused' })
    answer(core, 'b', 'failed', 60_000)
    expect([...core.state.lost.keys()]).toEqual(['b'])
  })

  test('one that was reached and lost before it told its record is dialled again', () => {
    const core = root()
    core.give({ type: 'peers', peers: [seed('a')] })
    core.give({ type: 'connected', peerId: 'a' })
    expect(dialled(core.give({ type: 'disconnected', peerId: 'a' }))).toEqual(['a'])
  })

  test('when all refuse, a root does not wait for them', () => {
    const core = new CoreHarness(record('m'))
    core.start(true)
    core.give({ type: 'peers', peers: [seed('a')] })
    const effects = core.give({ type: 'dialled', peerId: 'a', outcome: 'refused' })
    expect(events(effects).map(({ type }) => type)).toEqual(['seedLost', 'joined', 'stands', 'arbiter'])
  })

  test('more of them than fit are ignored', () => {
    const core = root()
    core.give({ type: 'peers', peers: Array.from({ length: 1_000 }, (_, index) => seed(`s${index}`)) })
    expect(core.state.dials.size).toBe(coreLimits.seeds)
  })

  test(`of a root that joins, only ${coreLimits.joinLinks} are needed: the rest waits for its first sync`, () => {
    const core = new CoreHarness(record('m'))
    core.start(true)
    core.give({ type: 'peers', peers: Array.from({ length: 20 }, (_, index) => seed(`s${index}`)) })
    let dials = coreLimits.dials
    for (let index = 0; index < coreLimits.joinLinks; index++) {
      dials += dialled(core.give({ type: 'connected', peerId: `s${index}` })).length
      dials += dialled(core.give({ type: 'dialled', peerId: `s${index}`, outcome: 'reached' })).length
    }
    expect(dials).toBeLessThanOrEqual(coreLimits.dials + coreLimits.joinLinks)
    expect(dialled(core.pass(100))).toEqual([])
    expect(dialled(core.pass(60_000)).length).toBeGreaterThan(0)
  })

  test('in a large mesh, a new one is not dialled by every root at once', () => {
    const core = root()
    for (let index = 0; index < 100; index++) core.learn([recordFact(`k${index}`)])
    core.state.dials.clear()
    const appears = { type: 'peers', peers: [{ peerId: 'z', addrs: ['/x/z'] }] } as const
    expect(dialled(core.give(appears))).toEqual([])
    core.learn([recordFact('z', { addrs: ['/x/z'] })])
    expect(dialled(core.pass(10_000)).includes('z')).toBe(core.state.liveness.rings.neighbours(() => []).has('z'))
    const small = root()
    expect(dialled(small.give(appears))).toEqual(['z'])
  })

  test('one of a later incarnation is dialled when the former one is lost', () => {
    const core = root()
    core.meet('z')
    core.give({ type: 'disconnected', peerId: 'z' })
    core.give({ type: 'peers', peers: [{ peerId: 'z', addrs: ['/x/new'] }] })
    for (let refusal = 0; refusal < coreLimits.refusals; refusal++) {
      core.give({ type: 'dialled', peerId: 'z', outcome: 'refused' })
      core.pass(grace)
    }
    expect(core.state.registry.get('z')).toBeUndefined()
    expect(core.state.dials.get('z')?.addrs).toEqual(['/x/new'])
  })

  test('one that turns out to be a root of the mesh is a root like others', () => {
    const core = root()
    core.give({ type: 'peers', peers: [seed('z')] })
    core.learn([recordFact('z', { addrs: ['/x/z'] })])
    expect(core.state.dials.get('z')?.inc).toBe(1)
  })
})

describe('a child', () => {
  const child = () => {
    const core = new CoreHarness(record('c', { parent: 'm' }))
    core.start()
    return core
  }
  const hint = { type: 'peers', peers: [{ peerId: 'm', addrs: ['/x/m'] }] } as const

  test('dials its parent and nobody else', () => {
    const core = child()
    expect(dialled(core.give(hint))).toEqual(['m'])
    core.give({ type: 'connected', peerId: 'm' })
    expect(dialled(core.learn([recordFact('m'), recordFact('z'), recordFact('a')]))).toEqual([])
    expect(dialled(core.pass(60_000))).toEqual([])
  })

  test('dials its parent again when the connection closed, and never calls it dead', () => {
    const core = child()
    core.give(hint)
    core.give({ type: 'connected', peerId: 'm' })
    core.learn([recordFact('m')])
    expect(dialled(core.give({ type: 'disconnected', peerId: 'm' }))).toEqual(['m'])
    answer(core, 'm', 'refused', 5_000)
    expect(core.state.registry.get('m')).toBeDefined()
  })
})

test('whoever leaves dials nobody any more', () => {
  const core = root()
  core.meet('z')
  core.give({ type: 'leave', isUrgent: true })
  expect(dialled(core.give({ type: 'disconnected', peerId: 'z' }))).toEqual([])
  expect(dialled(core.pass(60_000))).toEqual([])
  expect(sent(core.pass(10_000), 'prevote')).toEqual([])
})

test('a link that is not wanted stays while its other end sends probes', () => {
  const core = root()
  const names = Array.from({ length: 40 }, (_, index) => `z${index}`)
  for (const name of names) core.meet(name, { inc: 0 })
  const neighbours = core.state.liveness.rings.neighbours(() => core.state.registry.roots())
  const [probing = '', quiet = ''] = names.filter((name) => !neighbours.has(name))
  for (let seq = 0; seq < 20; seq++) {
    core.hear(probing, { type: 'probe', seq, digest: core.state.registry.digest })
    core.pass(3 * profiles.loopback.probe.interval)
  }
  expect([probing, quiet].map((name) => core.state.links.has(name))).toEqual([true, false])
})
