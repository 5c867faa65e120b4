import { AsyncResource } from 'node:async_hooks'
import { areaLog } from '../../node/actor/log.ts'
import { Condition } from '../../node/async/condition.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError } from '../../node/errors/errors.ts'
import type { PreloadLink } from '../process/preload-link.ts'
import type { ReleaseContext } from '../process/release-context.ts'
import { HEALTH_CONFIRM_MS, HEALTH_INTERVAL_MS, scaled, UNHEALTHY_AFTER_MS, unscaled } from '../waits.ts'
import { checkHealth, type FailedCheck } from './check-health.ts'
import { type Decision, decideRestart, type Evidence, type Symptom } from './decide-restart.ts'
import { type OtherHost, otherHosts } from './other-hosts.ts'

const HELD_BACK: Partial<Record<Decision, string>> = {
  hold: '; its restart is held back, because no other instance is known to be healthy',
  'back off': '; its restart is held back, because it has been unhealthy since its last start',
}

/** What a monitor needs of its instance. */
interface Monitored {
  readonly index: number
  isPaused(): boolean
  hasHealthySibling(): boolean
  onUnhealthy(problem: string): void
  restart(failure: FailedCheck): void
}

/** A run of failed checks. */
interface Streak {
  readonly since: number
  symptom?: Symptom
  /** The latest failure, once the instance counts as unhealthy. */
  why?: string
  decision?: Decision
  othersHealthySince?: number | undefined
}

/** Checks the processes of one instance while they serve, and asks for a restart if that may help. */
export class HealthMonitor {
  readonly #context: ReleaseContext
  readonly #instance: Monitored
  readonly #changed = new Condition()
  #watching: AbortController | undefined
  /** Set between two checks. */
  #next: { readonly timer: NodeJS.Timeout; readonly check: () => void } | undefined
  #streak: Streak | undefined
  #unhealthyStarts = 0
  /** When the latest check that passed began. */
  #passedAt = -Infinity

  constructor(context: ReleaseContext, instance: Monitored) {
    this.#context = context
    this.#instance = instance
  }

  /** Why the instance is unhealthy, if it is. */
  get problem(): string | undefined {
    const { why, decision = 'observe' } = this.#streak ?? {}
    return why === undefined ? undefined : why + (HELD_BACK[decision] ?? '')
  }

  /** Begins to check a process. @param unhealthy the reason, if it serves without having passed a check */
  watch(link: PreloadLink, unhealthy: string | undefined): void {
    this.#watching = new AbortController()
    this.#streak = undefined
    link.onDrain = () => this.stop()
    this.#schedule(link, this.#watching.signal)
    this.#unhealthyStarts = unhealthy === undefined ? 0 : this.#unhealthyStarts + 1
    if (unhealthy === undefined) return
    this.#streak = { since: performance.now(), decision: 'back off' }
    this.#markUnhealthy(this.#streak, unhealthy)
  }

  stop(): void {
    this.#watching?.abort()
    clearTimeout(this.#next?.timer)
    this.#next = undefined
    this.#changed.notify()
  }

  /** Resolves when the process has passed a new check, has been reported as unhealthy, or has stopped. */
  async confirm(): Promise<void> {
    const signal = this.#watching?.signal
    if (signal === undefined || signal.aborted) return
    // The first report may have come before anybody listened.
    if (this.problem !== undefined) return this.#instance.onUnhealthy(this.#describe(this.problem))
    const calledAt = performance.now()
    const isKnown = (): boolean => this.#passedAt >= calledAt || this.problem !== undefined || signal.aborted
    this.#next?.check()
    const confirmMs = scaled(HEALTH_CONFIRM_MS)
    await waitAtMost(confirmMs, this.#changed.until(isKnown))
    if (!isKnown()) this.#instance.onUnhealthy(this.#describe(`it has passed no check in ${confirmMs} ms`))
  }

  #schedule(link: PreloadLink, signal: AbortSignal): void {
    // A check must outlast the call that asks for it.
    const check = AsyncResource.bind((): void => {
      clearTimeout(timer)
      this.#next = undefined
      void this.#checkAndSchedule(link, signal)
    })
    const timer = setTimeout(check, scaled(HEALTH_INTERVAL_MS)).unref()
    this.#next = { timer, check }
  }

  async #checkAndSchedule(link: PreloadLink, signal: AbortSignal): Promise<void> {
    try {
      await this.#check(link, signal)
    } catch (error) {
      // A stop ends the check with an error.
      if (signal.aborted) return
      areaLog('deploy').warn(`the health of ${this.#context.name} could not be judged: ${describeError(error)}`)
    }
    if (!signal.aborted) this.#schedule(link, signal)
  }

  async #check(link: PreloadLink, signal: AbortSignal): Promise<void> {
    const beganAt = performance.now()
    const wasPaused = this.#instance.isPaused()
    if (this.#streak !== undefined) link.ping()
    const failure = await checkHealth(this.#context, link, signal)
    signal.throwIfAborted()
    if (failure === undefined) return this.#markHealthy(beganAt)
    if (wasPaused || this.#instance.isPaused()) return

    const isFirstFailure = this.#streak === undefined
    this.#streak ??= { since: beganAt }
    const streak = this.#streak
    // One late answer among errors is no hang.
    const symptom = streak.symptom === 'status' ? 'status' : failure.symptom
    streak.symptom = failure.symptom
    if (isFirstFailure || performance.now() - streak.since < scaled(UNHEALTHY_AFTER_MS)) return
    this.#markUnhealthy(streak, failure.why)
    streak.decision = decideRestart(await this.#gatherEvidence(streak, symptom))
    signal.throwIfAborted()
    if (streak.decision === 'restart') this.#instance.restart(failure)
  }

  #markHealthy(checkedAt: number): void {
    const { output } = this.#context
    if (this.problem !== undefined) output.write(1, [`instance ${this.#instance.index} is healthy again`])
    this.#streak = undefined
    this.#unhealthyStarts = 0
    this.#passedAt = checkedAt
    this.#changed.notify()
  }

  #markUnhealthy(streak: Streak, why: string): void {
    const wasUnhealthy = streak.why !== undefined
    streak.why = this.#context.filter(why)
    if (wasUnhealthy) return
    const problem = this.#describe(streak.why)
    this.#context.output.writeError(problem)
    this.#instance.onUnhealthy(problem)
    this.#changed.notify()
  }

  async #gatherEvidence(streak: Streak, symptom: Symptom): Promise<Evidence> {
    const failedAt = performance.now()
    const hasHealthySibling = this.#instance.hasHealthySibling()
    const hosts = hasHealthySibling || symptom === 'blocked' ? [] : await otherHosts(this.#context)
    if (hasHealthySibling || hosts.some(({ health }) => health === 'healthy')) streak.othersHealthySince ??= failedAt
    else streak.othersHealthySince = undefined
    return {
      symptom,
      failingMs: unscaled(failedAt - streak.since),
      unhealthyStarts: this.#unhealthyStarts,
      othersHealthyMs:
        streak.othersHealthySince === undefined ? undefined : unscaled(failedAt - streak.othersHealthySince),
      rank: this.#rank(hosts),
    }
  }

  #rank(hosts: readonly OtherHost[]): Evidence['rank'] {
    const { runtime, release } = this.#context
    if (hosts.length === 0 && (release.settings?.instances ?? 1) === 1) return 'only'
    const isLaterHost = hosts.some(({ id, health }) => health === 'failing' && id < runtime.self.id)
    return isLaterHost || this.#instance.index > 0 ? 'later' : 'first'
  }

  #describe(why: string): string {
    return `instance ${this.#instance.index} is unhealthy: ${why}`
  }
}
