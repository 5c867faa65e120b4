import { areaLog } from '../../node/actor/log.ts'
import { truncate } from '../../node/actor/safe-text.ts'
import { describeError } from '../../node/errors/errors.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import type { TrialCheck } from '../builtins.ts'
import type { Deployer } from '../runtime/deployer.ts'
import type { Activity, Change } from '../records/deployment.ts'
import { rolloutChange } from '../policy/changes.ts'
import { withPlan } from '../policy/next-record.ts'
import { MAX_FAULT_TEXT, type Rollout, type Verdict } from '../policy/plan.ts'
import type { RunningRelease } from '../runtime/running-release.ts'
import { scaled, TRIAL_LEASE_MS } from '../waits.ts'
import { ownHost } from './peers.ts'

interface Trial {
  readonly rollout: Rollout
  readonly hosts: Change['hosts']
  readonly running: RunningRelease
  /** Both are set once the order has ended. Until then, the command does not ask. */
  since?: number
  lease?: LoopTimer
  /** This host's own, before it is on the disk. */
  verdict?: Verdict
  /** Set once the host has confirmed the trial. */
  isClosed?: boolean
}

/** Watches the releases that are on trial on this host. A host can fail a trial, but only the command can pass it. */
export class Trials {
  readonly #deployer: Deployer
  /** By the deployment's name. */
  readonly #trials = new Map<string, Trial>()

  constructor(deployer: Deployer) {
    this.#deployer = deployer
    deployer.runtime.atEnd(() => {
      for (const { lease } of this.#trials.values()) lease?.stop()
    })
  }

  /** @param hasStarted whether the release has just started, so that a crash before this call counts too */
  begin({ name, hosts }: Change, running: RunningRelease, hasStarted: boolean): void {
    const rollout = this.#openRollout(name)
    if (rollout === undefined) return
    const trial = { rollout, hosts, running }
    this.#trials.set(name, trial)
    // A rollback in an outage is no worse than what it replaces.
    if (hasStarted && !running.context.mustStartHealthy && !running.hasHealthyInstance()) return
    running.onProblem = (why) => void this.#end(name, trial, 'failed', why)
    const { problem } = running.status()
    if (hasStarted && problem !== undefined) running.onProblem(problem)
  }

  /** Call it whenever the command shows that it lives. */
  renew(name: string): void {
    const trial = this.#trials.get(name)
    if (trial === undefined) return
    const leaseMs = scaled(TRIAL_LEASE_MS)
    const why = `its command was silent for ${leaseMs / 1_000} s`
    trial.since ??= performance.now()
    trial.lease?.stop()
    trial.lease = new LoopTimer(leaseMs, () => void this.#end(name, trial, 'interrupted', why)).unref()
  }

  /** Serves `checkTrial`. */
  async check(name: string, id: string, check: TrialCheck): Promise<Verdict> {
    const trial = this.#trials.get(name)
    if (trial?.rollout.id !== id) return this.#recordedVerdict(name, id)
    this.renew(name)
    if (check !== 'poll') await trial.running.confirmHealth()
    if (this.#trials.get(name) !== trial) return this.#recordedVerdict(name, id)
    // The command may now pass the release, so this host must no longer fail it.
    if (check === 'close') {
      trial.isClosed = true
      trial.running.onProblem = undefined
    }
    if (this.#deployer.isLeaving) return this.#verdict('interrupted', 'the host is stopping')
    return trial.verdict ?? { outcome: 'on trial' }
  }

  /** The id of the rollout that only waits for its command's verdict, if any. */
  closedRollout(name: string): string | undefined {
    const trial = this.#trials.get(name)
    return trial?.isClosed === true ? trial.rollout.id : undefined
  }

  /** Call it when a record has changed. It drops a trial that has a verdict, or whose release is gone. */
  review(name: string): void {
    const trial = this.#trials.get(name)
    if (trial === undefined || trial.rollout.id === this.#openRollout(name)?.id) return
    this.#trials.delete(name)
    trial.lease?.stop()
    trial.running.onProblem = undefined
    const isOpen = this.#listed(name, trial.rollout.id)?.outcome === 'on trial'
    if (isOpen) void this.#end(name, trial, 'interrupted', 'another command has replaced it')
  }

  /** Ends a trial that began before this root did. */
  async endUnwatched(name: string): Promise<void> {
    const rollout = this.#openRollout(name)
    if (rollout === undefined || this.#trials.has(name)) return
    await this.#record(name, { ...rollout, ...this.#verdict('interrupted', 'the host has restarted') })
  }

  activity(name: string): Activity | undefined {
    const trial = this.#trials.get(name)
    if (trial === undefined) return undefined
    const { rollout, hosts, since = performance.now() } = trial
    const trialMs = rollout.isProven === true ? 0 : (rollout.trialMs ?? 0)
    return { type: 'on trial', rollout, hosts, leftMs: Math.max(0, Math.round(since + trialMs - performance.now())) }
  }

  async #end(name: string, trial: Trial, outcome: 'failed' | 'interrupted', why: string): Promise<void> {
    trial.verdict ??= this.#verdict(outcome, why)
    try {
      await this.#record(name, { ...trial.rollout, ...trial.verdict })
    } catch (error) {
      areaLog('deploy').error(`the end of the trial of ${name} cannot be recorded: ${describeError(error)}`)
      // The end of the lease tries again.
      this.renew(name)
    }
  }

  async #record(name: string, rollout: Rollout): Promise<void> {
    const { records, runtime } = this.#deployer
    await records.update(name, (record) => withPlan(record, rolloutChange(name, rollout), ownHost(runtime)))
  }

  #recordedVerdict(name: string, id: string): Verdict {
    const { outcome = 'on trial', fault } = this.#listed(name, id) ?? {}
    return outcome === 'on trial'
      ? this.#verdict('interrupted', 'the host no longer runs that release')
      : { outcome, fault }
  }

  #verdict(outcome: Verdict['outcome'], why: string): Verdict {
    return { outcome, fault: { host: this.#deployer.runtime.self.name, why: truncate(why, MAX_FAULT_TEXT) } }
  }

  #listed(name: string, id: string): Rollout | undefined {
    return this.#deployer.records.get(name)?.plan.rollouts.find((rollout) => rollout.id === id)
  }

  #openRollout(name: string): Rollout | undefined {
    const rollout = this.#deployer.records.get(name)?.current?.rollout
    return rollout?.outcome === 'on trial' ? rollout : undefined
  }
}
