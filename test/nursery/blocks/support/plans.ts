// Draws the plan of a seed. Every plan ends by itself, if nurseries close what is left in them.
import { pick, type Rng, seeded, wholeBetween } from '../../../simulator/rng.ts'
import { MAX_HOPS } from '../fixtures/peers.ts'
import { ACTORS, MAX_IDS, type NurseryStep, type Plan } from '../fixtures/plan.ts'
import type { ContextStep, RemoteStep, Step, Steps, StreamStep, Work } from '../fixtures/plan.ts'

/** No tree begins after this many ids. An actor logs only 100 lost errors in 10 s, and a plan must stay below that. */
const IDS = 350
const TREE_DEPTH = 3
/** A time limit that a short block keeps, and a wait that outlasts it. */
const LONG_LIMIT_MS = 400
const OUTLASTING_MS = 500
/** Outlasts the default `graceMs`. */
const VERY_SLOW_MS = 1_200

interface Room {
  /** How many more blocks may nest. */
  readonly depth: number
  /** How many calls lead here. */
  readonly hops: number
  /** Whether a nursery will close a stream or a context that is left here. */
  readonly mayLeave: boolean
}

export function randomPlan(seed: number): Plan {
  return new Planner(seeded(seed)).plan()
}

class Planner {
  readonly #random: Rng
  #ids = 0

  constructor(random: Rng) {
    this.#random = random
  }

  plan(): Plan {
    const killAfterMs = this.#chance(0.5) ? wholeBetween(this.#random, 0, OUTLASTING_MS) : undefined
    const trees: NurseryStep[] = []
    while (this.#ids < IDS) trees.push(this.#nursery({ depth: TREE_DEPTH, hops: 0, mayLeave: true }))
    return { trees, killAfterMs }
  }

  #steps(room: Room, most = 2): Steps {
    return Array.from({ length: wholeBetween(this.#random, 1, most) }, () => this.#step(room))
  }

  #step(room: Room): Step {
    // The steps that are being drawn need some ids too.
    if (room.depth < 0 || room.hops === MAX_HOPS || this.#ids > MAX_IDS - 100) return this.#localStep()
    if (room.depth === 0 || this.#chance(0.35)) return this.#chance(0.85) ? this.#remote(room) : this.#localStep()
    return this.#block({ ...room, depth: room.depth - 1 })
  }

  #localStep(): Step {
    return this.#chance(0.2) ? this.#throw() : { kind: this.#oneOf('sleep', 'sleep', 'stall'), ms: this.#shortMs() }
  }

  #block(room: Room): Step {
    // In a called function, forgotten code may outlast every nursery.
    const forked = { ...room, mayLeave: room.hops === 0 }
    return this.#oneOf<() => Step>(
      () => this.#nursery(room),
      () => this.#nursery(room),
      () => ({ kind: 'catch', body: this.#steps(room) }),
      () => ({ kind: 'forget', body: this.#steps(forked) }),
      () => ({ kind: this.#oneOf('all', 'any', 'race'), branches: [this.#steps(forked), this.#steps(forked, 1)] }),
      () => ({ kind: this.#oneOf('shield', 'cancelScope'), ms: this.#shortMs(), body: this.#steps(room) }),
      () => this.#limit(this.#oneOf(this.#shortMs(), this.#shortMs(), LONG_LIMIT_MS), this.#steps(room)),
      () => this.#limit(LONG_LIMIT_MS, [this.#outlasting(forked)]),
    )()
  }

  #limit(ms: number, body: Steps): Step {
    return { kind: this.#oneOf('failAfter', 'moveOnAfter'), id: this.#id(), ms, body }
  }

  /** Forgotten work that is in flight at a long limit's deadline, or begins after it. */
  #outlasting(room: Room): Step {
    const wait: Step = { kind: 'sleep', ms: OUTLASTING_MS }
    const remote = this.#remote(room)
    const slow = { ...remote, work: { ...remote.work, steps: [...remote.work.steps, wait] } }
    return { kind: 'forget', body: this.#chance(0.3) ? [wait, remote] : [slow] }
  }

  #nursery(outer: Room): NurseryStep {
    const room = { ...outer, mayLeave: true }
    return {
      kind: 'nursery',
      id: this.#id(),
      body: this.#steps(room, 3),
      tasks: Array.from({ length: this.#oneOf(0, 0, 1, 2) }, () => this.#steps(room, 1)),
      cancels: this.#chance(0.15),
      afterwards: outer.mayLeave ? this.#oneOf('dispose', 'leave', 'return') : 'dispose',
    }
  }

  #remote(room: Room): RemoteStep {
    const id = this.#id()
    const kind = this.#oneOf('call', 'call', 'stream', 'stream', 'context')
    const routed = room.hops === 0 ? (['service', 'pool'] as const) : (['service'] as const)
    const way = this.#oneOf<RemoteStep['way']>(...ACTORS, 'steady', ...(kind === 'context' ? [] : routed))
    // A pool's worker makes no calls.
    const far = { depth: room.depth - 1, hops: way === 'pool' ? MAX_HOPS : room.hops + 1, mayLeave: false }
    const common = { id, way, options: this.#options(way) }
    if (kind === 'call') return { ...common, kind, work: this.#work(far, false) }
    const body = this.#chance(0.6) ? this.#steps({ ...room, depth: room.depth - 2 }, 1) : []
    const use = kind === 'stream' ? this.#streamUse(room) : this.#contextUse(room)
    // An endless task would keep its place in the pool from the others.
    const isEndless = way !== 'pool' && !['drain', 'poll', 'result'].includes(use) && this.#chance(0.6)
    return { ...common, kind, use, body, work: this.#work(far, isEndless) } as RemoteStep
  }

  #streamUse({ mayLeave }: Room): StreamStep['use'] {
    if (mayLeave && this.#chance(0.45)) return this.#oneOf('peek', 'leave', 'return')
    return this.#oneOf('drain', 'poll', 'break', 'dispose')
  }

  #contextUse({ mayLeave }: Room): ContextStep['use'] {
    if (mayLeave && this.#chance(0.4)) return this.#oneOf('leave', 'return')
    return this.#oneOf('drain', 'result', 'dispose', 'run')
  }

  #options(way: RemoteStep['way']): RemoteStep['options'] {
    const timeout = this.#chance(0.15) ? { timeoutMs: this.#oneOf(this.#shortMs(), LONG_LIMIT_MS) } : {}
    // After its grace period a pool would kill the worker, which the witness cannot see.
    const grace = this.#chance(0.25) && way !== 'pool' ? { graceMs: this.#oneOf(0, 20, 5_000) } : {}
    return { ...timeout, ...grace }
  }

  #work(room: Room, isEndless: boolean): Work {
    const steps = this.#chance(0.5) ? this.#steps(room) : [this.#localStep()]
    const cleanUp: Step[] = []
    if (this.#chance(0.4)) cleanUp.push({ kind: 'stall', ms: this.#chance(0.05) ? VERY_SLOW_MS : this.#shortMs() })
    if (this.#chance(0.15)) cleanUp.push({ kind: 'shield', ms: this.#shortMs(), body: this.#steps(room, 1) })
    if (this.#chance(0.2)) cleanUp.push(this.#throw())
    return { steps, isEndless, cleanUp }
  }

  #throw(): Step {
    return { kind: 'throw', id: this.#id() }
  }

  #shortMs(): number {
    return this.#oneOf(1, 5, 20, 50, 120)
  }

  #id(): number {
    this.#ids += 1
    return this.#ids
  }

  #chance(probability: number): boolean {
    return this.#random() < probability
  }

  #oneOf<const T>(...choices: readonly T[]): T {
    return pick(this.#random, choices)!
  }
}
