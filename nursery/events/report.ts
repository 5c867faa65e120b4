import { type ActorEventData, eventText } from '../../node/actor/actor-events.ts'
import { Ring } from '../../node/async/ring.ts'
import type { ActorRef, Cancelled } from '../../node/errors/errors.ts'
import { Fifo } from '../../node/async/fifo.ts'
import { isObject } from '../../node/errors/is-error.ts'
import type { Describable } from './actor-tree.ts'
import type { RestartRecord } from './restart-record.ts'
import type { StartMethod } from './start-method.ts'
import { truncate } from '../../node/actor/safe-text.ts'

/** Children in a nursery's report. Beyond that, those that ended first are dropped and counted. @limit Internal */
export const MAX_REPORTED_CHILDREN = 1_000
/** A report keeps this many of a child's latest shutdown steps, and as many restarts. @limit Internal */
export const MAX_REPORTED_STEPS = 32
/** Characters that a report keeps of each reason. @limit Internal */
export const MAX_REPORTED_TEXT = 1_000

/** The latest reports that `nurseryReports` keeps for one error. @limit Internal */
export const MAX_REPORTS_OF_ERROR = 64

/** A step of the shutdown escalation. */
export type StepName = 'cancel' | 'SIGTERM' | 'SIGKILL'

/** One step in stopping a child, such as a signal. */
export interface ShutdownStep {
  readonly step: StepName
  /** Milliseconds since the epoch. */
  readonly at: number
  /** The reason for this step. */
  readonly why: string
}

/** The history and outcome of one child of a nursery. */
export interface ChildReport {
  readonly name: string
  readonly kind: 'actor' | 'one-shot' | 'task'
  /** Peer id of the latest incarnation. Empty for a task, and before the actor is ready. */
  readonly id: string
  readonly pid: number | undefined
  /** The hosting root of an actor started with `on`. */
  readonly hostingRoot?: ActorRef | undefined
  /** Missing for tasks. */
  readonly startMethod: StartMethod | undefined
  /** Milliseconds since the epoch. */
  readonly startedAt: number
  readonly endedAt: number | undefined
  /**
   * The child's state, or how it ended.
   *
   * - `starting`: it is not ready yet.
   * - `running`: it has started.
   * - `restarting`: its supervisor is replacing it.
   * - `done`: it ended by itself without an error.
   * - `cancelled`: it ended on request.
   * - `failed`: it threw or died; see `error`.
   */
  readonly outcome: 'starting' | 'running' | 'restarting' | 'done' | 'cancelled' | 'failed'
  readonly error: string | undefined
  /** The latest 32 shutdown steps, across all incarnations. */
  readonly steps: readonly ShutdownStep[]
  /** Total number of restarts. */
  readonly restartCount: number
  /** The latest 32 restarts. */
  readonly restarts: readonly RestartRecord[]
}

/** The history of a nursery's children. Available while the nursery runs and after it has ended. */
export interface NurseryReport {
  /** Name of the actor that the nursery ran in. */
  readonly actor: string
  readonly startedAt: number
  readonly endedAt: number | undefined
  /** In start order. */
  readonly children: readonly ChildReport[]
  /** Number of children omitted because the report was full. */
  readonly forgotten: number
}

type Outcome = ChildReport['outcome']
type Emit = (fact: ActorEventData) => void

/** Records one child's history for the nursery's report, and emits its lifecycle events. */
export class ChildRecorder {
  readonly kind: ChildReport['kind']
  readonly name: string
  readonly #startedAt = Date.now()
  readonly #steps = new Ring<ShutdownStep>({ maxItems: MAX_REPORTED_STEPS })
  readonly #restarts = new Ring<RestartRecord>({ maxItems: MAX_REPORTED_STEPS })
  #restartCount = 0
  #id = ''
  #pid: number | undefined
  #hostingRoot: ActorRef | undefined
  #startMethod: StartMethod | undefined
  #process: Describable | undefined
  #endedAt: number | undefined
  #outcome: Outcome = 'starting'
  #error: string | undefined
  #asked: string | undefined
  readonly #emit: Emit
  readonly #onEnd: (() => void) | undefined

  constructor(kind: ChildReport['kind'], name: string, emit: Emit = () => {}, onEnd?: () => void) {
    this.#onEnd = onEnd
    this.kind = kind
    this.name = name
    this.#emit = emit
  }

  get #child(): ActorRef {
    return { name: this.name, id: this.#id }
  }

  get ended(): boolean {
    return this.#endedAt !== undefined
  }

  /** Milliseconds since 1970, or 0 if the child has not ended. */
  get endedAt(): number {
    return this.#endedAt ?? 0
  }

  /** The child's error, or who cancelled it and why. */
  get why(): string | undefined {
    return this.#error ?? (this.#outcome === 'cancelled' ? this.#asked : undefined)
  }

  /** Meaningful only before the child has ended. */
  get state(): 'starting' | 'running' | 'restarting' {
    return this.#outcome === 'starting' || this.#outcome === 'restarting' ? this.#outcome : 'running'
  }

  get restartCount(): number {
    return this.#restartCount
  }

  /** The process or thread that it runs in, unless it is a task or has ended. */
  get process(): Describable | undefined {
    return this.#process
  }

  spawned(carried: Describable): void {
    this.#pid = carried.pid
    this.#startMethod = carried.startMethod
    this.#process = carried
  }

  up(id = ''): void {
    this.#id = id
    this.#pid = this.#process?.pid
    this.#hostingRoot = this.#process?.host
    this.#outcome = 'running'
    if (this.kind === 'task') return
    this.#emit({
      type: 'spawned',
      child: this.#child,
      kind: this.kind,
      pid: this.#pid,
      startMethod: this.#startMethod,
      restarts: this.#restartCount,
    })
  }

  /** Who last cancelled the child, and why. */
  get cancelReason(): string | undefined {
    return this.#asked
  }

  /** Records a cancel that did not come from the child's nursery. */
  askedToEnd(why: string): void {
    this.#asked = truncate(why, MAX_REPORTED_TEXT)
  }

  step(step: StepName, why: string): void {
    this.#steps.push({ step, at: Date.now(), why: truncate(why, MAX_REPORTED_TEXT) })
    if (step === 'cancel') this.#asked = truncate(why, MAX_REPORTED_TEXT)
    else this.#emit({ type: 'forced', child: this.#child, signal: step, why: eventText(why) })
  }

  restart(why: string, delayMs: number): void {
    this.#restartCount += 1
    this.#outcome = 'restarting'
    this.#restarts.push({ at: Date.now(), why: truncate(why, MAX_REPORTED_TEXT), delayMs: Math.round(delayMs) })
    this.#asked = undefined
    this.#emit({ type: 'restarting', child: this.#child, why: eventText(why), delayMs: Math.round(delayMs) })
  }

  end(outcome: 'done' | 'cancelled' | 'failed', error?: string): void {
    if (this.#endedAt !== undefined) return
    this.#endedAt = Date.now()
    this.#process = undefined
    this.#outcome = outcome
    this.#error = error === undefined ? undefined : truncate(error, MAX_REPORTED_TEXT)
    this.#onEnd?.()
    // Tasks are too numerous to emit an event for each.
    if (this.kind === 'task' && outcome !== 'failed') return
    this.#emit({ type: 'ended', child: this.#child, kind: this.kind, outcome, why: this.why })
  }

  /** Ends a child whose stop was planned. */
  stopped(why: string): void {
    this.#asked ??= truncate(why, MAX_REPORTED_TEXT)
    this.end('cancelled')
  }

  read(): ChildReport {
    return {
      name: this.name,
      kind: this.kind,
      id: this.#id,
      pid: this.#pid,
      hostingRoot: this.#hostingRoot,
      startMethod: this.#startMethod,
      startedAt: this.#startedAt,
      endedAt: this.#endedAt,
      outcome: this.#outcome,
      error: this.#error,
      steps: this.#steps.toArray(),
      restartCount: this.#restartCount,
      restarts: this.#restarts.toArray(),
    }
  }
}

/** Records the history of one nursery's children. */
export class NurseryRecorder {
  readonly #actor: string
  readonly startedAt = Date.now()
  /** The name of the pool that it is a part of. */
  pool: string | undefined
  readonly #children = new Set<ChildRecorder>()
  /** Those of them that have ended, in that order. */
  readonly #ended = new Fifo<ChildRecorder>()
  readonly #emit: Emit
  #forgotten = 0
  #endedAt: number | undefined

  constructor(actor: string, emit: Emit = () => {}) {
    this.#actor = actor
    this.#emit = emit
  }

  open(kind: ChildReport['kind'], name: string): ChildRecorder {
    if (this.#children.size >= MAX_REPORTED_CHILDREN) {
      const oldest = this.#ended.shift()
      this.#forgotten += 1
      // The report is full of live children, so omit the new one.
      if (oldest === undefined) return new ChildRecorder(kind, name, this.#emit)
      this.#children.delete(oldest)
    }
    const child: ChildRecorder = new ChildRecorder(kind, name, this.#emit, () => this.#ended.push(child))
    this.#children.add(child)
    return child
  }

  /** Returns the live children, in start order. */
  alive(): ChildRecorder[] {
    return [...this.#children].filter(({ ended }) => !ended)
  }

  /** Returns the ended children still on record, latest first. */
  ended(most: number): ChildRecorder[] {
    const last = [...this.#children].filter(({ ended }) => ended).sort((a, b) => b.endedAt - a.endedAt)
    return last.slice(0, most)
  }

  close(): void {
    this.#endedAt ??= Date.now()
  }

  read(): NurseryReport {
    return {
      actor: this.#actor,
      startedAt: this.startedAt,
      endedAt: this.#endedAt,
      children: [...this.#children].map((child) => child.read()),
      forgotten: this.#forgotten,
    }
  }
}

const reports = new WeakMap<object, readonly NurseryReport[]>()

/** Attaches a nursery's report to the error that it throws. Does nothing for a thrown primitive. */
export function attachReport(error: unknown, report: NurseryReport): void {
  if (!isObject(error)) return
  reports.set(error, [...(reports.get(error) ?? []), report].slice(-MAX_REPORTS_OF_ERROR))
}

/**
 * Returns the reports of the nurseries in this process that threw `error`, innermost first. Each lists its children's
 * outcomes and shutdown steps. The list is empty for any other error and for a thrown primitive.
 *
 * @param error the value that `openNursery` threw
 * @example
 * ```ts
 * try {
 *   await openNursery(direct)
 * } catch (error) {
 *   for (const { children } of nurseryReports(error))
 *     for (const { name, outcome, steps } of children) console.error(name, outcome, steps)
 *   throw error
 * }
 * ```
 */
export function nurseryReports(error: unknown): readonly NurseryReport[] {
  return isObject(error) ? (reports.get(error) ?? []) : []
}

/** Formats a cancellation reason as one line. */
export function whyCancelled({ by, why }: Cancelled): string {
  return `${by}: ${why}`
}
