// Chooses what a rollback returns to. It is pure.
import { type DeploymentRecord, type Release, releasesOf } from '../records/deployment.ts'
import { type Deployment, isSameRelease, latestOf, statusOn } from '../status/merged-deployment.ts'
import { isFor } from '../policy/next-step.ts'
import { includesHost } from '../policy/placement.ts'
import { type HostRef, isBad, isGood, type Plan } from '../policy/plan.ts'

export interface Rollback {
  /** Whether the latest change was a rollback, which this one only completes. */
  readonly isRepeated: boolean
  readonly target: Release
  /** The release that it takes the hosts off. */
  readonly undone: Release | undefined
}

/** The rollback of some hosts to the last good release before their latest. Undefined if there is none. */
export function rollbackOf({ records, plan }: Deployment, hosts: readonly HostRef[]): Rollback | undefined {
  const statuses = records.filter(({ host }) => includesHost(hosts, host)).map(({ status }) => status)
  const latest = latestOf(statuses.map(({ current }) => current))
  if (latest === undefined) return undefined
  const rollout = latest.rollout
  if (rollout.origin !== undefined && (rollout.isProven === true || !isBad(rollout)))
    return { isRepeated: true, target: latest, undone: undefined }
  const earlier = statuses
    .filter(({ current }) => isSameRelease(current, latest))
    .flatMap(({ previous }) => previous ?? [])
  const good = earlier.filter((release) => isGoodRelease(plan, release))
  // With --keep, all hosts share one release. One that was tried on a few of them is a poor choice for that.
  const shared = good.filter(({ id }) =>
    plan.rollouts.some(({ release, only }) => release === id && only === undefined),
  )
  const target = latestOf(plan.rule?.keep === undefined ? good : shared) ?? latestOf(good) ?? latestOf(earlier)
  return target && { isRepeated: false, target, undone: latest }
}

/** A host's copy of the target. Undefined if it lacks one. @param serial that of the rollback */
export function targetOn(record: DeploymentRecord | undefined, target: Release, serial: number): Release | undefined {
  const same = releasesOf(record).find((one) => isSameRelease(one, target))
  return same && { ...same, id: target.id, serial, origin: originOf(target) }
}

/** A host's newest release from before the target. It keeps its serial, so its host is behind. */
export function earlierOn(record: DeploymentRecord | undefined, { target, undone }: Rollback): Release | undefined {
  const kept = releasesOf(record).filter((one) => !isSameRelease(one, undone) && !isBad(one.rollout))
  // A release from after the target was undone by this rollback or an earlier one, unless a rollback chose it.
  const older = kept.find((one) => one.origin !== undefined || one.serial < originOf(target))
  return older && { ...older, origin: originOf(older) }
}

/** The hosts that the target was never meant for, and that have an earlier release of their own to return to. */
export function hostsApart(deployment: Deployment, rollback: Rollback): HostRef[] {
  const { plan, up } = deployment
  if (plan.rule?.keep !== undefined) return []
  const rollouts = plan.rollouts.filter(({ release }) => release === rollback.target.id)
  const others = up.filter((host) => !rollouts.some((rollout) => isFor(rollout, host)))
  return others.filter((host) => earlierOn(statusOn(deployment, host), rollback) !== undefined)
}

export function isGoodRelease({ rollouts }: Plan, { id }: Release): boolean {
  return rollouts.some((rollout) => rollout.release === id && isGood(rollout))
}

/** The serial of the deploy that a release came from. */
export function originOf({ origin, serial }: Pick<Release, 'origin' | 'serial'>): number {
  return origin ?? serial
}
