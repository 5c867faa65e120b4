import { expect, test } from 'vitest'
import type { Effect } from '../../../../discovery/core/state/effect.ts'
import type { Input } from '../../../../discovery/core/state/input.ts'
import { profiles } from '../../../../discovery/records/profile.ts'
import { CoreHarness, known, record } from '../../support/core-harness.ts'

const { joinWait } = profiles.loopback

/** Cores whose messages arrive at once and in order. */
class Roots {
  readonly #cores = new Map<string, CoreHarness>()

  /** @param searches how many searches for seeds it waits for; a root without any joins at once */
  start(name: string, searches: number, inc = 2): CoreHarness {
    const core = new CoreHarness(record(name, { inc }))
    this.#cores.set(name, core)
    this.give(name, { type: 'start', own: known(name, { inc }), expectPeers: searches > 0, searches })
    this.give(name, { type: 'peers', peers: [] })
    return core
  }

  give(name: string, input: Input): void {
    this.#deliver([[name, this.#cores.get(name)!.give(input)]])
  }

  link(a: string, b: string): void {
    const connect = (own: string, peerId: string): [string, Effect[]] => [
      own,
      this.#cores.get(own)!.give({ type: 'connected', peerId }),
    ]
    this.#deliver([connect(a, b), connect(b, a)])
  }

  endSearch(...names: readonly string[]): void {
    for (const name of names) this.give(name, { type: 'searched' })
  }

  pass(ms: number): void {
    for (let passed = 0; passed < ms; passed += 50)
      for (const [name, core] of this.#cores) this.#deliver([[name, core.pass(50)]])
  }

  joined(): string[] {
    return [...this.#cores].flatMap(([name, { state }]) => (state.joined ? [name] : []))
  }

  arbiters(): (string | undefined)[] {
    return [...new Set(this.#cores.values().map(({ state }) => state.arbiter?.peerId))]
  }

  #deliver(queue: [from: string, effects: Effect[]][]): void {
    for (const [from, effects] of queue)
      for (const effect of effects)
        if (effect.type === 'send')
          queue.push([effect.to, this.#cores.get(effect.to)?.hear(from, effect.message) ?? []])
  }
}

test('a root elects nobody while it searches, and starts at once when its seeds have refused', () => {
  const roots = new Roots()
  const { state } = roots.start('a', 2)
  roots.endSearch('a')
  expect([state.joined, state.arbiter]).toEqual([false, null])
  roots.endSearch('a')
  expect([state.joined, state.arbiter?.peerId, state.claims.mayHaveRival]).toEqual([true, 'a', false])
})

test('a root whose search stays silent starts after joinWait, and waits before it grants claims', () => {
  const roots = new Roots()
  const { state } = roots.start('a', 1)
  roots.pass(joinWait - 50)
  expect(state.joined).toBe(false)
  roots.pass(50)
  expect([state.joined, state.claims.mayHaveRival]).toEqual([true, true])
})

test('a seed that has answered the handshake gets longer than a silent one', () => {
  const roots = new Roots()
  const { state } = roots.start('a', 1)
  roots.give('a', { type: 'peers', peers: [{ peerId: 'slow', addrs: ['/sim/slow'], eager: true }] })
  roots.give('a', { type: 'answered', peerId: 'slow' })
  roots.pass(3 * joinWait)
  expect(state.joined).toBe(false)
  roots.pass(joinWait)
  expect(state.joined).toBe(true)
})

test('three roots that start together join as soon as all their searches have ended, and elect one arbiter', () => {
  const roots = new Roots()
  for (const name of ['a', 'b', 'c']) roots.start(name, 1)
  for (const [one, other] of ['ab', 'bc', 'ac']) roots.link(one!, other!)
  roots.endSearch('a', 'b')
  expect(roots.joined()).toEqual([])
  roots.endSearch('c')
  expect(roots.joined()).toEqual(['a', 'b', 'c'])
  roots.pass(joinWait)
  expect(roots.arbiters()).toEqual(['a'])
})

test('a chain of joiners waits for the one whose seed leads to the mesh, and follows its arbiter', () => {
  const roots = new Roots()
  roots.start('mesh', 0, 1)
  const cores = ['a', 'b', 'c'].map((name) => roots.start(name, 1))
  roots.link('a', 'b')
  roots.link('b', 'c')
  roots.endSearch('b', 'c')
  roots.pass(joinWait / 2)
  expect(roots.joined()).toEqual(['mesh'])
  roots.link('a', 'mesh')
  expect(roots.joined()).toEqual(['mesh', 'a', 'b', 'c'])
  expect(cores.map(({ state }) => state.registry.hasRoot('mesh'))).toEqual([true, true, true])
  expect(roots.arbiters()).toEqual(['mesh'])
})

test('joiners that share a silent seed start together after joinWait', () => {
  const roots = new Roots()
  const cores = ['a', 'b'].map((name) => roots.start(name, 1))
  roots.link('a', 'b')
  roots.pass(joinWait)
  expect(roots.joined()).toEqual(['a', 'b'])
  expect(cores.map(({ state }) => state.claims.mayHaveRival)).toEqual([true, true])
})
