// The policy by which a host keeps a deployment. It is pure: it reads no clock, and asks no peer.
import { type DeploymentRecord, type Release, releasesOf } from '../records/deployment.ts'
import { REPLACE_AFTER_MS } from '../waits.ts'
import {
  assignmentOf,
  compareHosts,
  countOf,
  holdersOf,
  type Host,
  includesHost,
  isEligible,
  selects,
} from './placement.ts'
import { isBad, isGood, keptRollouts, newestFirst, type Plan, type Rollout, spreads, type Stamped } from './plan.ts'
import { hasNews } from './variable-stamps.ts'

/** All that a host knows. */
export interface Situation {
  readonly self: Host
  /** The hosts that it sees, with itself. */
  readonly up: readonly Host[]
  readonly record: DeploymentRecord
}

export type Step =
  /** Runs a rollout's release, once the step has been due for `afterMs`. */
  | {
      readonly type: 'run'
      readonly reason: 'behind' | 'revert' | 'keep'
      readonly rollout: Rollout
      readonly afterMs: number
    }
  /** Adds a rollout that has the release of `rollout`, with the variables that are newer in `other`. */
  | { readonly type: 'merge'; readonly rollout: Rollout; readonly other: Rollout }
  /** Lists itself among the hosts of `--keep`. */
  | { readonly type: 'join' }
  | { readonly type: 'stop'; readonly reason: 'undeployed' | 'revert' }
  /** Stops as surplus, once that many of the holders are seen to serve. */
  | {
      readonly type: 'retire'
      readonly holders: readonly Host[]
      readonly needed: number
      readonly meanwhile: Step | undefined
    }
  /** Drops the releases that it keeps. */
  | { readonly type: 'forget' }

/** What a host should do next. Undefined if it is where it should be. */
export function nextStep(situation: Situation): Step | undefined {
  const step = releaseStep(situation)
  const isRunning = situation.record.current !== undefined && situation.record.current.rollout.outcome !== 'on trial'
  // A host that knows a newer value never starts a release with the older one. A revert does not wait for a transfer.
  const mayMerge = step === undefined ? isRunning : step.type === 'run' && step.reason !== 'revert'
  return (mayMerge ? mergeStep(situation) : undefined) ?? step
}

function releaseStep(situation: Situation): Step | undefined {
  const { self, up, record } = situation
  const running = record.current?.rollout
  if (running !== undefined && wasUndeployed(situation, running)) return { type: 'stop', reason: 'undeployed' }
  // The command decides, until the trial has a verdict.
  if (running?.outcome === 'on trial') return undefined

  const holders = holdersOf(record.plan, up)
  if (includesHost(holders, self)) return updateStep(situation)
  const vacancies = isEligible(record.plan, self) ? countOf(record.plan.rule!.keep!) - holders.length : 0
  return vacancies > 0 ? fillStep(situation, holders, vacancies) : leaveStep(situation, holders)
}

/** The releases that a host should copy from its peers: for rollbacks, and to replace a host that takes its own with it. */
export function missingReleases(situation: Situation): Rollout[] {
  const { self, up, record } = situation
  if (!isEligible(record.plan, self) && !includesHost(holdersOf(record.plan, up), self)) return []
  return rolloutsToKeep(record, self).filter((rollout) => spreads(rollout) && !has(record, rollout))
}

/** The rollouts whose releases a host keeps, if it has them. */
export function rolloutsToKeep(record: DeploymentRecord, self: Host): Rollout[] {
  return keptRollouts(record.plan.rollouts.filter((rollout) => isFor(rollout, self) || has(record, rollout)))
}

/** Whether an undeploy came after a rollout. */
export function wasUndeployed(situation: Situation, rollout: Rollout): boolean {
  const undeploys = [situation.record.plan.undeployed, removalOf(situation)]
  return undeploys.some(
    (undeploy) => undeploy !== undefined && undeploy.stamp >= rollout.stamp && !isUntriedAfter(rollout, undeploy),
  )
}

/** The stamp of an untried rollout may be a mere serial. It still follows a change if its serial and its time both say so. */
function isUntriedAfter({ outcome, serial, at }: Rollout, change: Stamped): boolean {
  return outcome === 'untried' && serial > change.serial && at > change.stamp
}

/** The `undeploy --on` that has removed this host, if any. */
function removalOf({ self, up, record: { plan } }: Situation): Stamped | undefined {
  const assignment = assignmentOf(plan, self, up)
  // Under `--keep`, a new host may well take the name of one that was dropped.
  const isOwn = plan.rule?.keep === undefined || assignment?.id === self.id
  return assignment?.isRemoved === true && isOwn ? assignment : undefined
}

function mergeStep(situation: Situation): Step | undefined {
  const { record } = situation
  const rollout = newestSpreading(situation)
  const other = rollout && newerVariables(record.plan, rollout).find((one) => has(record, one))
  return other && { type: 'merge', rollout: rollout!, other }
}

/** The earlier rollouts with variables that a rollout's command did not see. */
export function newerVariables({ rollouts }: Plan, rollout: Rollout): Rollout[] {
  return rollouts.filter(
    (one) => newestFirst(rollout, one) < 0 && spreads(one) && hasNews(one.variableStamps, rollout.variableStamps),
  )
}

function updateStep(situation: Situation): Step | undefined {
  const { current } = situation.record
  if (mustRevert(current?.rollout)) {
    const rollout = lastGood(situation)
    return rollout && { type: 'run', reason: 'revert', rollout, afterMs: 0 }
  }
  const rollout = newestSpreading(situation)
  if (rollout === undefined || !isBehind(current, rollout)) return undefined
  return { type: 'run', reason: 'behind', rollout, afterMs: 0 }
}

function isBehind(current: Release | undefined, rollout: Rollout): boolean {
  if (current === undefined) return true
  // An untried rollback does not say which hosts it is for, so a running host stays as it is.
  if (rollout.outcome === 'untried' || isUntriedAfter(current.rollout, rollout)) return false
  // A host that lacked the release of a rollback was given an earlier one.
  if (current.rollout.id === rollout.id) return current.id !== rollout.release
  return newestFirst(rollout, current.rollout) < 0
}

/** A host joins only when it runs. So one that cannot, as for lack of a grant, only delays the next candidate. */
function fillStep(situation: Situation, holders: readonly Host[], vacancies: number): Step | undefined {
  const { self, up, record } = situation
  if (record.current !== undefined) return updateStep(situation) ?? { type: 'join' }
  const rollout = newestSpreading(situation)
  const candidates = up.filter((host) => isEligible(record.plan, host) && !includesHost(holders, host))
  const place = candidates.toSorted(compareHosts).findIndex(({ id }) => id === self.id)
  const afterMs = vacancies === Infinity ? 0 : REPLACE_AFTER_MS * (1 + Math.floor(place / vacancies))
  return rollout && { type: 'run', reason: 'keep', rollout, afterMs }
}

function leaveStep(situation: Situation, holders: readonly Host[]): Step | undefined {
  const { self, record } = situation
  const isStandby = isEligible(record.plan, self)
  // After a move to other hosts, this may be the only copy that a rollback can use.
  const hasGood =
    removalOf(situation) === undefined && record.plan.rollouts.some((one) => isGood(one) && has(record, one))
  if (record.current === undefined)
    return isStandby || hasGood || releasesOf(record).length === 0 ? undefined : { type: 'forget' }
  // Only an undeploy stops the last host that has a good release.
  if (mustRevert(record.current.rollout))
    return holders.length === 0 && hasGood ? updateStep(situation) : { type: 'stop', reason: 'revert' }
  if (holders.length === 0) return undefined
  if (!isStandby) return { type: 'retire', holders, needed: 1, meanwhile: undefined }
  return { type: 'retire', holders, needed: holders.length, meanwhile: updateStep(situation) }
}

export function mustRevert(running: Rollout | undefined): boolean {
  return running !== undefined && isBad(running) && running.reverts === true
}

/** The release that a host would take from its peers. */
export function newestSpreading({ self, record }: Situation): Rollout | undefined {
  return record.plan.rollouts.find((rollout) => spreads(rollout) && isFor(rollout, self))
}

/** A host may have run a release that never had a trial, or one whose `--on` it no longer matches. */
function lastGood({ self, record }: Situation): Rollout | undefined {
  const good = record.plan.rollouts.filter(isGood)
  const own = good.find((rollout) => (spreads(rollout) ? isFor(rollout, self) : has(record, rollout)))
  return own ?? good.find((rollout) => has(record, rollout))
}

export function isFor({ only }: Rollout, host: Host): boolean {
  return only === undefined || selects(only, host)
}

function has(record: DeploymentRecord, { release }: Rollout): boolean {
  return releasesOf(record).some(({ id }) => id === release)
}
