// The caller of random trees of runs. The seed fixes the plans, not the scheduling.
import assert from 'node:assert/strict'
import { sleep, type Workflow } from '../../../index.ts'
import { type Rng, seeded, wholeBetween } from '../../simulator/rng.ts'
import { eventually } from '../../support/eventually.ts'
import { type Plan, tally } from './fixtures/tree.ts'
import type { Answer, History, Root } from './tree-laws.ts'
import { randomPlan } from './tree-plans.ts'

/** The timeout of a wait that may include a takeover. */
export const PATIENCE_MS = 60_000

/** Keeps some trees open until it is told to stop, and signals those that wait. Run it as an actor. */
export class Trees {
  readonly #tree: Workflow<[string, Plan], unknown[]>
  readonly #random: Rng
  readonly #stepMs: number
  /** Whether the replicas are of this build. */
  readonly #roots: Root[] = []
  readonly #answers: Promise<Answer>[] = []
  #grown = 0
  #isStopping = false
  #ended = 0

  constructor(tree: Workflow<[string, Plan], unknown[]>, seed: number, stepMs: number) {
    this.#tree = tree
    this.#random = seeded(seed)
    this.#stepMs = stepMs
  }

  /** Resolves when it was stopped, and all its random trees have ended. */
  async run(atOnce: number): Promise<void> {
    let isOver = false
    const growing = Promise.all(Array.from({ length: atOnce }, () => this.#grow())).finally(() => {
      isOver = true
    })
    await Promise.all([growing, this.#signal(() => isOver)])
  }

  stop(): void {
    this.#isStopping = true
  }

  async untilEnded(count: number): Promise<void> {
    const goal = this.#ended + count
    await eventually(`${count} more trees have ended`, () => this.#ended >= goal, PATIENCE_MS)
  }

  /** Starts a tree with a given plan, and returns its key. It has a tenant of its own, so it delays no other. */
  async plant(plan: Plan): Promise<string> {
    const key = `planted ${this.#roots.length}`
    await this.#start({ key, tenant: key, plan, hasRace: false })
    void this.#ask(key)
    return key
  }

  /** Waits for the end of a tree, even if `result()` and `watch()` fail. */
  async follow(key: string): Promise<void> {
    const { watch } = await this.#ask(key)
    if (watch.status === 'rejected') await persistently(() => Array.fromAsync(this.#tree.get(key).watch()))
  }

  /** What the caller and the store know, after all trees have ended. */
  async history(): Promise<Omit<History, 'events'>> {
    assert.ok(this.#roots.some(({ hasRace }) => !hasRace))
    return {
      roots: this.#roots,
      answers: await Promise.all(this.#answers),
      runs: new Map(await Array.fromAsync(this.#tree.list(), ({ key, state }) => [key, state] as const)),
      tallies: new Map(await Array.fromAsync(tally.list(), ({ key, state }) => [key, state.count] as const)),
    }
  }

  async #grow(): Promise<void> {
    const random = this.#random
    while (!this.#isStopping) {
      const hasRace = random() < 0.5
      const cancelAfterMs = hasRace && random() < 0.6 ? wholeBetween(random, 0, 10 * this.#stepMs) : undefined
      const key = `${this.#grown++}`
      const plan = randomPlan(random, 2, hasRace, this.#stepMs)
      await this.#start({ key, tenant: `tenant ${Number(key) % 2}`, plan, hasRace })
      if (cancelAfterMs !== undefined) {
        await sleep(cancelAfterMs)
        await persistently(() => this.#tree.get(key).cancel())
      }
      await this.follow(key)
      this.#ended++
    }
  }

  async #start(root: Root): Promise<void> {
    this.#roots.push(root)
    await persistently(() => this.#tree.get(root.key).start(root.tenant, root.plan))
  }

  /** Calls `result()` and `watch()` once, and records how they end. They must outlast every fault by themselves. */
  async #ask(key: string): Promise<Answer> {
    const run = this.#tree.get(key)
    const lastState = Array.fromAsync(run.watch()).then((states) => states.at(-1))
    const answer = Promise.allSettled([run.result(), lastState]).then(([result, watch]) => ({ key, result, watch }))
    this.#answers.push(answer)
    return await answer
  }

  async #signal(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      const waiting = await persistently(() => Array.fromAsync(this.#tree.list({ where: { status: 'waiting' } })))
      const forSignal = waiting.filter(({ state }) => state.waitingFor?.type === 'signal')
      await Promise.all(forSignal.map(({ key }) => persistently(() => this.#tree.get(key).signal('go', 'go'))))
      await sleep(this.#stepMs)
    }
  }
}

/** A call may time out during a fault. */
export async function persistently<T>(call: () => Promise<T>): Promise<T> {
  const [value] = await eventually('a call succeeds', async () => [await call()] as const, 120_000)
  return value
}
