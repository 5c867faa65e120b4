// A host without processes. All its decisions are the product's; only their timing is made up here.
import type { SentRelease, StoredRecord } from '../../../deploy/records/deployment.ts'
import type { HostDeployments } from '../../../deploy/status/merged-deployment.ts'
import { joinChange, rolloutChange } from '../../../deploy/policy/changes.ts'
import {
  keptRelease,
  releaseFor,
  withCopy,
  withCurrent,
  withoutCurrent,
  withoutReleases,
  withPlan,
} from '../../../deploy/policy/next-record.ts'
import { withMergedVariables } from '../../../deploy/policy/merge-variables.ts'
import { missingReleases, nextStep, type Situation, type Step } from '../../../deploy/policy/next-step.ts'
import type { Host } from '../../../deploy/policy/placement.ts'
import { changesOf, emptyPlan, type Plan, type Verdict } from '../../../deploy/policy/plan.ts'

export class SimulatedHost {
  readonly self: Host
  record: StoredRecord = { name: 'shop', serial: 0, hosts: [], plan: emptyPlan('shop') }
  isUp = true
  /** Hosts see those on their side of a partition. */
  side = 0
  /** The rollout whose trial it has confirmed. */
  closed: string | undefined
  /** A release that it is starting by itself. News may come meanwhile. */
  starting: SentRelease | undefined

  constructor(self: Host) {
    this.self = self
  }

  get answer(): HostDeployments {
    const { record } = this
    const serial = Math.max(record.serial, ...changesOf(record.plan).map((change) => change.serial))
    const state = record.current === undefined ? 'undeployed' : 'running'
    return {
      host: this.self,
      deployments: [{ ...record, serial, state, restarts: 0 }],
    }
  }

  learn(plan: Plan): void {
    this.record = withPlan(this.record, plan, this.self)
  }

  /** Returns whether a trial was open. */
  endTrial(outcome: Verdict['outcome']): boolean {
    const rollout = this.record.current?.rollout
    if (rollout?.outcome !== 'on trial' || (outcome === 'failed' && this.closed === rollout.id)) return false
    this.learn(rolloutChange('shop', { ...rollout, outcome }))
    return true
  }

  finishStart(): void {
    if (this.starting !== undefined) this.record = withCurrent(this.record, this.starting, this.self)
    this.starting = undefined
  }

  /** Takes one step without its delay, which is the worst case. Returns it, unless it was impossible. */
  step(peers: readonly SimulatedHost[]): Step | undefined {
    this.finishStart()
    const step = nextStep(this.#situation(peers))
    return step !== undefined && this.#take(step, peers) ? step : undefined
  }

  copyReleases(peers: readonly SimulatedHost[]): void {
    for (const { release } of missingReleases(this.#situation(peers))) this.fetch(release, peers)
  }

  fetch(id: string, peers: readonly SimulatedHost[]): void {
    const sent = peers.map(({ record }) => keptRelease(record, id)).find(Boolean)
    if (sent !== undefined && keptRelease(this.record, id) === undefined)
      this.record = withCopy(this.record, sent, this.self)
  }

  #situation(peers: readonly SimulatedHost[]): Situation {
    return { self: this.self, up: peers.map(({ self }) => self), record: this.record }
  }

  #take(step: Step, peers: readonly SimulatedHost[]): boolean {
    if (step.type === 'run') {
      this.fetch(step.rollout.release, peers)
      this.starting = releaseFor(this.record, step.rollout)
      return this.starting !== undefined
    }
    if (step.type === 'merge') {
      this.fetch(step.rollout.release, peers)
      if (keptRelease(this.record, step.rollout.release) === undefined) return false
      this.record = withMergedVariables(this.record, step.rollout, step.other, this.self)
      return true
    }
    if (step.type === 'retire') {
      const serving = peers.filter(({ self, record }) => step.holders.includes(self) && record.current !== undefined)
      if (serving.length < step.needed) return step.meanwhile !== undefined && this.#take(step.meanwhile, peers)
    }
    if (step.type === 'join') this.learn(joinChange(this.record.plan, this.self))
    else if (step.type === 'forget') this.record = withoutReleases(this.record)
    else this.#stop()
    return true
  }

  /** Stops the release and ends its trial, as `Trials.review` does in a real host. */
  #stop(): void {
    this.endTrial('interrupted')
    this.record = withoutCurrent(this.record, this.self)
  }
}
