import { expect, test } from 'vitest'
import type { Effect } from '../../../discovery/core/state/effect.ts'
import type { Message } from '../../../discovery/core/state/messages.ts'
import { initialState } from '../../../discovery/core/swim/pull.ts'
import { profiles } from '../../../discovery/records/profile.ts'
import { CoreHarness, endFact, known, record, recordFact } from '../support/core-harness.ts'

const { batch } = profiles.loopback
/** Milliseconds that a message takes. */
const DISTANCE = 5

interface Letter {
  readonly to: string
  readonly from: string
  readonly message: Message
}

/** A parent, and children that it has answered beforehand, who talk to nobody else. */
class Family {
  readonly parent = new CoreHarness(record('m'))
  readonly children = new Map<string, CoreHarness>()
  #post: Letter[] = []

  constructor() {
    this.parent.start()
  }

  /** Starts children with what the parent knew some time ago. */
  start(names: readonly string[], answer = initialState(this.parent.state, this.parent.now)): void {
    for (const name of names) {
      const child = new CoreHarness(record(name, { parent: 'm' }))
      child.now = this.parent.now
      this.children.set(name, child)
      this.#send(name, child.give({ type: 'start', own: known(name, { parent: 'm' }), answer }))
      this.#send(name, child.give({ type: 'connected', peerId: 'm' }))
    }
    this.#deliver()
    for (const name of names) this.#send('m', this.parent.give({ type: 'connected', peerId: name }))
  }

  /** Milliseconds until something holds, two seconds at most. */
  timeUntil(holds: () => boolean): number {
    let waited = 0
    for (; waited < 2_000 && !holds(); waited += DISTANCE) {
      this.#send('m', this.parent.pass(DISTANCE))
      for (const [name, child] of this.children) this.#send(name, child.pass(DISTANCE))
      this.#deliver()
    }
    return waited
  }

  #send(from: string, effects: readonly Effect[]): void {
    for (const effect of effects)
      if (effect.type === 'send') this.#post.push({ to: effect.to, from, message: effect.message })
  }

  /** All that were sent before; replies to them wait. */
  #deliver(): void {
    const letters = this.#post
    this.#post = []
    for (const { to, from, message } of letters) {
      const core = to === 'm' ? this.parent : this.children.get(to)
      if (core !== undefined) this.#send(to, core.hear(from, message))
    }
  }
}

const names = Array.from({ length: 12 }, (_, index) => `c${index}`)

test('children with an initial state soon learn of later changes, however many start at once', () => {
  const family = new Family()
  family.parent.learn([recordFact('gone')])
  const answer = initialState(family.parent.state, family.parent.now)
  family.parent.learn([endFact('gone'), recordFact('new')])
  family.parent.pass(1_000)
  family.start(names, answer)
  const isUpToDate = ({ state: { registry } }: CoreHarness): boolean =>
    registry.get('new') !== undefined && registry.get('gone') === undefined
  expect([...family.children.values()].some(isUpToDate)).toBe(false)
  expect(family.timeUntil(() => [...family.children.values()].every(isUpToDate))).toBeLessThan(3 * batch)
})

test('children that start at once know each other soon', () => {
  const family = new Family()
  family.start(names)
  const knowsAll = ({ state }: CoreHarness): boolean => names.every((name) => state.registry.get(name) !== undefined)
  expect(family.timeUntil(() => [...family.children.values()].every(knowsAll))).toBeLessThan(3 * batch)
})
