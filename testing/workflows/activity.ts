// Tells whether a play only waits for time to pass. Node cannot say what a function awaits. So the scenario and each step
// count as working, unless they are in a wait that greenroom knows of: a `sleep`, a `result()`, a watch or a poll.
import type { EntityClient } from '../../durable/client/client.ts'
import { Invocation } from '../../durable/transaction/invocation.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { namedWaits } from '../../node/scopes/waits.ts'
import { isWaitingForIo } from '../fake-clock.ts'
import { runningActors } from '../test-actor.ts'
import { RealWork } from './real-work.ts'
import type { SeenRuns } from './seen-runs.ts'

/** A scenario that shows neither work nor a wait is taken to wait after this many real milliseconds. @limit Internal */
export const PATIENCE_MS = 1_000
/** Beside a known wait, a real timer of this length is taken for its timeout. */
const TIMEOUT_FROM_MS = 1_000
/** The scenario polls if it reads one key, or pauses, this often while nothing happens. */
const POLLING_READS = 3
const POLLING_PAUSES = 6

interface RunningStep {
  readonly path: string
  readonly id: string
}

export class Activity implements Disposable {
  readonly #runs: SeenRuns
  readonly #bodiesUntil: number
  readonly #steps = new Map<CancelScope, RunningStep>()
  /** The watches that wait for a further state. */
  readonly #watches = new Set<{ readonly scope: CancelScope }>()
  readonly #work = new RealWork(
    () => this.#isInScenario() || Invocation.current() !== undefined,
    () => this.#onPause(),
  )
  #scenario: CancelScope | undefined
  /** By kind and key. */
  readonly #reads = new Map<string, number>()
  #pauses = 0
  #changedAt = performance.now()

  /** @param bodiesMs how long from now a response's body counts as work. It may be endless, or wait for a reader. */
  constructor(runs: SeenRuns, bodiesMs: number) {
    this.#runs = runs
    this.#bodiesUntil = performance.now() + bodiesMs
  }

  /** Real milliseconds since a run has committed, or a step has begun or ended. */
  get stillMs(): number {
    return performance.now() - this.#changedAt
  }

  /** Follows the scenario's scope, and the reads and watches of its actor, whose client ends with the play. */
  follow(scenario: CancelScope, client: EntityClient): void {
    this.#scenario = scenario
    client.testHooks = {
      onRead: (kind, key) => this.#countRead(`${kind}/${key}`),
      wrapWatch: (states) => this.#followWatch(states),
    }
  }

  async runStep(step: RunningStep, body: () => unknown): Promise<unknown> {
    const scope = currentScope()
    this.#steps.set(scope, step)
    this.onChange()
    try {
      return await body()
    } finally {
      this.#steps.delete(scope)
      this.onChange()
    }
  }

  onChange(): void {
    this.#changedAt = performance.now()
    this.forgetPolls()
  }

  /** Gives a polling scenario the time to see a change. */
  forgetPolls(): void {
    this.#reads.clear()
    this.#pauses = 0
  }

  /** Names a step or a run that is working, if any. */
  findWorker(): string | undefined {
    const { latest, running } = this.#runs
    const waiting = this.#waiters()
    const inSteps = new Set<string>()
    for (const [scope, { path, id }] of this.#steps) {
      // The run has abandoned this step.
      if ((scope as Invocation).hasEnded) continue
      if (!waiting.has(scope)) return `the step ${id} of ${latest.get(path)!.name}`
      inSteps.add(path)
    }
    const [path] = running.difference(inSteps)
    return path === undefined ? undefined : `the code between the steps of ${latest.get(path)!.name}`
  }

  /**
   * Returns `waiting` if the scenario and all steps wait for the mesh, and `unsure` if the scenario may also be waiting
   * for something else.
   */
  judge(): 'working' | 'waiting' | 'unsure' {
    if (this.#work.hasIo || this.findWorker() !== undefined || isWaitingForIo()) return 'working'
    if (this.#work.hasOpenBody && performance.now() < this.#bodiesUntil) return 'working'
    if (this.#pauses >= POLLING_PAUSES || this.#reads.values().some((count) => count >= POLLING_READS)) return 'unsure'
    if (this.#waiters().has(undefined)) return this.#work.hasTimerUnder(TIMEOUT_FROM_MS) ? 'working' : 'waiting'
    return this.stillMs < PATIENCE_MS || this.#work.hasTimerUnder(Infinity) ? 'working' : 'unsure'
  }

  [Symbol.dispose](): void {
    this.#work[Symbol.dispose]()
  }

  /** The scopes of the steps that are in a known wait. `undefined` stands for the scenario. */
  #waiters(): Set<CancelScope | undefined> {
    const waits = [...runningActors].flatMap(({ scope }) => scope.run(namedWaits))
    const stepAround = (scope: CancelScope): CancelScope | undefined =>
      scope.lineage().find((outer) => this.#steps.has(outer))
    return new Set([...waits, ...this.#watches].map(({ scope }) => stepAround(scope)))
  }

  async *#followWatch<T>(states: AsyncIterable<T>): AsyncGenerator<T, void> {
    const watch = { scope: currentScope() }
    try {
      for await (const state of states) {
        this.#watches.delete(watch)
        yield state
        this.#watches.add(watch)
      }
    } finally {
      this.#watches.delete(watch)
    }
  }

  #countRead(path: string): void {
    this.#reads.set(path, (this.#reads.get(path) ?? 0) + 1)
  }

  #isInScenario(): boolean {
    return this.#scenario !== undefined && currentScope().lineage().includes(this.#scenario)
  }

  #onPause(): void {
    if (this.#isInScenario()) this.#pauses += 1
  }
}
