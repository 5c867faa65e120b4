// The requests to entities that one attempt of a step makes.
import { pause } from '../../../node/async/wait-at-most.ts'
import { describeError } from '../../../node/errors/errors.ts'
import { type CancelScope, currentScope, untilCancelled } from '../../../node/scopes/cancel-scope.ts'
import { startRealTimer } from '../../../node/scopes/clock.ts'
import { mayBeOutage, OUTAGE_PAUSE_MS } from '../../kind/outages.ts'
import type { CallingStep } from '../../kind/protocol.ts'
import type { Heartbeat } from '../../routing/heartbeat.ts'
import { StoreFailed } from '../../store/store.ts'
import { StepRecords } from '../../transaction/step-records.ts'
import type { StepRequests } from '../../transaction/invocation.ts'

type Step = readonly [workflow: string, key: string, runId: string, stepId: string]

export class StepCalls implements StepRequests {
  /** The names of the call records that the attempt may have stored. A record keeps a call's result for later attempts. */
  readonly records: string[] = []
  /** Set if the arguments of a call may hold the present value of `flow.now()`. */
  hasSentTime = false
  readonly #hasReadTime: (() => boolean) | undefined
  readonly #step: Step
  readonly #heartbeat: Heartbeat
  readonly #warn: (text: string) => void
  /** When the attempt began, by `performance.now()`. */
  readonly #since = performance.now()
  /** The number of calls, by function and path. */
  #counts: Map<string, number> | undefined
  /** Whether a request has waited for an outage, or has thrown because of one. */
  #outage: 'waited' | 'thrown' | undefined

  /** @param warn gets the rest of a sentence that begins with the step */
  constructor(step: Step, heartbeat: Heartbeat, warn: (text: string) => void, hasReadTime?: () => boolean) {
    this.#hasReadTime = hasReadTime
    this.#step = step
    this.#heartbeat = heartbeat
    this.#warn = warn
  }

  get run(): StepRequests['run'] {
    const [workflow, key] = this.#step
    return { workflow, key }
  }

  countCall(path: string, name: string, callId: string, hasPlace: boolean): CallingStep {
    this.hasSentTime ||= this.#hasReadTime?.() === true
    this.#counts ??= new Map()
    const count = hasPlace ? (this.#counts.get(`${name} ${path}`) ?? 0) + 1 : 0
    if (hasPlace) this.#counts.set(`${name} ${path}`, count)
    const step = [...this.#step, count] as const
    this.records.push(...new StepRecords(step, { path, name, callId }).names)
    return step
  }

  /** Makes a request, and repeats it through an outage of the store if `mayRepeat` is set. */
  async retryThroughOutage<T>(request: () => Promise<T>, mayRepeat: boolean): Promise<T> {
    const scope = currentScope()
    for (;;) {
      const since = performance.now()
      try {
        return await request()
      } catch (error) {
        if (!(await this.#isOutage(error, since, scope))) throw error
        this.#recordOutage(error, mayRepeat)
        if (!mayRepeat) throw error
      }
      await pause(OUTAGE_PAUSE_MS, { timer: startRealTimer, scopes: [scope] })
    }
  }

  /** Whether the attempt has failed because of an outage. If a request has thrown for that reason, any error of the step counts. */
  async isCausedByOutage(error: unknown): Promise<boolean> {
    if (this.#outage === 'thrown') return true
    return mayBeOutage(error) && (this.#outage === 'waited' || (await this.#heartbeat.hasFailedSince(this.#since)))
  }

  async #isOutage(error: unknown, since: number, scope: CancelScope): Promise<boolean> {
    if (error instanceof StoreFailed) return true
    return mayBeOutage(error) && (await untilCancelled(scope, this.#heartbeat.hasFailedSince(since)))
  }

  #recordOutage(error: unknown, isWaiting: boolean): void {
    if (isWaiting && this.#outage === undefined) this.#warn(`waits for the store: ${describeError(error)}`)
    if (this.#outage !== 'thrown') this.#outage = isWaiting ? 'waited' : 'thrown'
  }
}
