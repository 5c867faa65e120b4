// Completes the records and orders of older releases. Above all, release 0.3.0 has no plans.
import { type Change, type DeploymentRecord, readyReleasesOf, type Release, releasesOf } from '../records/deployment.ts'
import { assignChange, undeployChange } from './changes.ts'
import { findHost } from './placement.ts'
import { changesOf, emptyPlan, mergePlans, nextStamp, type Plan, type Rollout, spreads } from './plan.ts'

/** Gives a record a plan, and its releases their rollouts. @param known what other hosts or a command know */
export function upgradeRecord<T extends DeploymentRecord>(record: T, known: Plan): T & { readonly plan: Plan } {
  const { name, serial, hosts } = record
  if (record.current === undefined) return { ...record, plan: emptyPlan(name) }
  const [current, previous] = readyReleasesOf(record).map((release) => {
    const rollout = known.rollouts.find((one) => one.release === release.id && one.serial === release.serial)
    return { ...release, rollout: rollout ?? untried(release, stampOf(release.serial, known)) }
  })
  const rollouts = [current, previous].flatMap((release) => release?.rollout ?? [])
  const assigned = assignChange(name, { serial, stamp: stampOf(serial, known) }, hosts)
  return { ...record, current, previous, plan: mergePlans(assigned, { ...emptyPlan(name), rollouts }) }
}

/** Completes a release from the command of 0.3.0, which drops the fields that it does not know. */
export function upgradeRelease(release: Release, serial: number, before: DeploymentRecord): Release {
  const { trialMs, reverts } = before.current?.rollout ?? {}
  const hasPassed = before.plan?.rollouts.some((one) => one.release === release.id && spreads(one))
  const isProven = release.origin !== undefined && hasPassed
  const rollout = { ...untried({ ...release, serial }, nextStamp(before.plan, release.at)), trialMs, reverts, isProven }
  if (release.settings !== undefined) return { ...release, rollout }
  if (release.origin === undefined)
    return { ...release, root: before.current?.root, settings: before.current?.settings, rollout }
  const candidates = readyReleasesOf(before).filter(({ version }) => version === release.version)
  const same = releasesOf(before).find(({ id, version }) => id === release.id && version === release.version)
  return { ...(same ?? candidates.at(-1)), ...release, rollout }
}

/** Completes a rollback by the command of 0.4.0, which drops the later fields of a release's start and settings. */
export function withRecordedSettings(release: Release, before: DeploymentRecord): Release {
  const same = releasesOf(before).find(({ id, version }) => id === release.id && version === release.version)
  return release.origin === undefined || same === undefined
    ? release
    : { ...release, start: same.start, settings: same.settings }
}

/** What an undeploy by that command adds to the plan. It lists the hosts that remain. */
export function upgradeUndeploy({ name, serial, hosts }: Change, before: DeploymentRecord, now: number): Plan {
  const removed = before.hosts.filter((host) => findHost(hosts, host) === undefined)
  return undeployChange(name, { serial, stamp: nextStamp(before.plan, now) }, hosts.length === 0 ? 'all' : removed)
}

function untried({ id, serial, origin, version, by, at }: Release, stamp: number): Rollout {
  return { id: `${id}/${serial}`, stamp, serial, release: id, version, by, at, origin, outcome: 'untried' }
}

/** Places a serial right after the known changes with a lower one. */
function stampOf(serial: number, known: Plan): number {
  const earlier = changesOf(known).filter((change) => change.serial < serial)
  return Math.max(serial, ...earlier.map((change) => change.stamp + serial - change.serial))
}
