// Random trees of runs, and the laws that hold for them under any faults. The seed fixes the plans, not the scheduling.
import assert from 'node:assert/strict'
import { type RunState, sleep, type Workflow } from '../../../index.ts'
import { type Rng, seeded, wholeBetween } from '../../simulator/rng.ts'
import { eventually } from '../../support/eventually.ts'
import { AT_ONCE, type Operation, type Plan, type StepEvent } from './fixtures/tree.ts'

/** From `suspect` until `trusted`, a replica may be dead or frozen. Its steps can then act after their blocks have ended. */
export type TreeEvent = StepEvent | { readonly type: 'suspect' | 'trusted'; readonly replica: string }

interface Root {
  readonly key: string
  readonly plan: Plan
  /** Whether its result depends on timing. */
  readonly hasRace: boolean
  readonly cancelAfterMs: number | undefined
}

const FAILED = Symbol('failed')

function randomPlan(random: Rng, depth: number, mayRace: boolean, stepMs: number): Plan {
  return Array.from({ length: wholeBetween(random, 1, 3) }, (): Operation => {
    const choice = random()
    if (choice < 0.15) return { type: 'sleep', ms: wholeBetween(random, 0, 2 * stepMs) }
    if (choice < 0.25) return { type: 'receive' }
    if (choice < 0.65 || depth === 0) {
      const fails = random() < 0.08 ? 'always' : random() < 0.2 ? 'at first' : 'never'
      return { type: 'step', ms: wholeBetween(random, 0, stepMs), fails }
    }
    const races = [{}, { first: true }, { timeoutMs: wholeBetween(random, 1, 10 * stepMs) }]
    return {
      type: 'nursery',
      children: Array.from({ length: wholeBetween(random, 1, 3) }, () =>
        randomPlan(random, depth - 1, mayRace, stepMs),
      ),
      options: { ...(random() < 0.3 && { atOnce: 1 }), ...(mayRace && races[wholeBetween(random, 0, 2)]) },
      catches: random() < 0.5,
    }
  })
}

/** What a plan without races returns. */
function resultOf(plan: Plan): unknown[] | typeof FAILED {
  const results = plan.map((operation, place) => {
    if (operation.type === 'sleep') return 'slept'
    if (operation.type === 'receive') return 'go'
    if (operation.type === 'step') return operation.fails === 'always' ? FAILED : place
    const children = operation.children.map(resultOf)
    if (children.includes(FAILED)) return operation.catches ? 'caught' : FAILED
    return Object.fromEntries(children.entries())
  })
  return results.includes(FAILED) ? FAILED : results
}

/** Keeps some trees open until it is told to stop, and signals those that wait. Run it as an actor. */
export class Trees {
  readonly #tree: Workflow<[string, Plan], unknown[]>
  readonly #random: Rng
  readonly #stepMs: number
  readonly #roots: Root[] = []
  #isStopping = false
  #ended = 0

  constructor(tree: Workflow<[string, Plan], unknown[]>, seed: number, stepMs: number) {
    this.#tree = tree
    this.#random = seeded(seed)
    this.#stepMs = stepMs
  }

  async untilEnded(count: number, ms: number): Promise<void> {
    const goal = this.#ended + count
    await eventually(`${count} more trees have ended`, () => this.#ended >= goal, ms)
  }

  stop(): void {
    this.#isStopping = true
  }

  /** Resolves when it was stopped, and all its trees have ended. */
  async run(atOnce: number): Promise<void> {
    let isOver = false
    const growing = Promise.all(Array.from({ length: atOnce }, () => this.#grow())).finally(() => {
      isOver = true
    })
    await Promise.all([growing, this.#signal(() => isOver)])
  }

  async expectLaws(events: readonly TreeEvent[]): Promise<void> {
    const runs = new Map((await Array.fromAsync(this.#tree.list())).map(({ key, state }) => [key, state]))
    const open = [...runs].filter(([, { endedAt }]) => endedAt === undefined)
    const results = this.#roots.filter(({ hasRace }) => !hasRace)
    const outcomeOf = ({ status, result }: RunState) => (status === 'failed' ? FAILED : result)
    const unbroken = { open: [], repeated: [], outlived: [], overLimit: [], notCleanedUp: [] }
    assert.deepEqual({ open, ...breachesOf(events, runs) }, unbroken)
    assert.deepEqual(
      results.map(({ key }) => [key, outcomeOf(runs.get(key)!)]),
      results.map(({ key, plan }) => [key, resultOf(plan)]),
    )
    assert.ok(results.length > 0)
  }

  async #grow(): Promise<void> {
    const random = this.#random
    while (!this.#isStopping) {
      const hasRace = random() < 0.5
      const cancelAfterMs = hasRace && random() < 0.6 ? wholeBetween(random, 0, 10 * this.#stepMs) : undefined
      const root = {
        key: `${this.#roots.length}`,
        plan: randomPlan(random, 2, hasRace, this.#stepMs),
        hasRace,
        cancelAfterMs,
      }
      this.#roots.push(root)
      const run = this.#tree.get(root.key)
      await persistently(() => run.start(`tenant ${Number(root.key) % 2}`, root.plan))
      if (cancelAfterMs !== undefined) await sleep(cancelAfterMs).then(() => persistently(() => run.cancel()))
      await persistently(() => Array.fromAsync(run.watch()))
      this.#ended++
    }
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
async function persistently<T>(call: () => Promise<T>): Promise<T> {
  const [value] = await eventually('a call succeeds', async () => [await call()] as const, 120_000)
  return value
}

function breachesOf(events: readonly TreeEvent[], runs: ReadonlyMap<string, RunState>) {
  const breaches = { repeated: [] as object[], outlived: [] as object[], overLimit: [] as object[] }
  const suspects = new Set<string>()
  const latest = new Map<string, number>()
  const cleaned = new Set<string>()
  let running: StepEvent[] = []
  for (const event of events) {
    if (event.type === 'suspect') suspects.add(event.replica)
    if (event.type === 'trusted') suspects.delete(event.replica)
    running = running.filter(({ replica }) => !suspects.has(replica))
    if (!('key' in event)) continue
    const { type, replica, key, tenant, place, isCleanUp } = event
    if (type === 'end' && isCleanUp) cleaned.add(key)
    if (suspects.has(replica)) continue
    // An ancestor cleans up only after its nurseries have ended.
    if (ancestorsOf(key).some((ancestor) => latest.get(ancestor) === Infinity)) breaches.outlived.push(event)
    if (type === 'end') running = running.filter((one) => one.key !== key || one.replica !== replica)
    if (type === 'end') continue
    const position = isCleanUp ? Infinity : place
    if (position < (latest.get(key) ?? -1)) breaches.repeated.push(event)
    latest.set(key, position)
    running.push(event)
    if (running.filter((one) => one.tenant === tenant).length > AT_ONCE) breaches.overLimit.push(running)
  }
  for (const [key, { endedAt }] of runs)
    if (ancestorsOf(key).some((ancestor) => runs.get(ancestor)!.endedAt! < endedAt!)) breaches.outlived.push({ key })
  return { ...breaches, notCleanedUp: [...latest.keys()].filter((key) => !cleaned.has(key)) }
}

function ancestorsOf(key: string): string[] {
  return Array.from(key.matchAll(/\/tree::/g), ({ index }) => key.slice(0, index))
}
