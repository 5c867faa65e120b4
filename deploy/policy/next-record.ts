// What each event makes of a host's record. It is pure.
import { GreenroomError } from '../../node/errors/errors.ts'
import {
  type Release,
  releasesOf,
  runsAlike,
  type SentRelease,
  type StoredRecord,
  type Variables,
} from '../records/deployment.ts'
import { newerVariables, rolloutsToKeep } from './next-step.ts'
import type { Host } from './placement.ts'
import {
  assignmentsOf,
  isBad,
  isGood,
  mergePlans,
  mergeRollouts,
  newestFirst,
  type Plan,
  type Rollout,
} from './plan.ts'

/** The record after it has learnt of a plan. */
export function withPlan(record: StoredRecord, plan: Plan, self: Host): StoredRecord {
  // The release has its own copy of the verdict, because the plan forgets old rollouts.
  const current = record.current && withVerdict(record.current, plan)
  return tidy({ ...record, current, plan: mergePlans(record.plan, plan) }, self)
}

/** The record after a release has taken over. Its plan must know the release's rollout. */
export function withCurrent(before: StoredRecord, sent: SentRelease, self: Host): StoredRecord {
  const current = withVerdict(sent.release, before.plan)
  const serial = Math.max(before.serial, current.rollout.serial)
  return tidy({ ...withVariables(before, sent), serial, current, others: releasesOf(before) }, self)
}

/** The record after a release has come from a peer. */
export function withCopy(before: StoredRecord, sent: SentRelease, self: Host): StoredRecord {
  return tidy({ ...withVariables(before, sent), others: [...releasesOf(before), sent.release] }, self)
}

/** The record of a host that no longer runs the deployment. */
export function withoutCurrent(before: StoredRecord, self: Host): StoredRecord {
  return tidy({ ...before, current: undefined, others: releasesOf(before) }, self)
}

/** The record after a deploy has begun. */
export function withAttempt(before: StoredRecord, { serial, settings = {} }: Release): StoredRecord {
  const { releaseCommand, persist, discard } = settings
  if ((releaseCommand ?? persist ?? discard) === undefined) return before
  return { ...before, attempt: { serial, releaseCommand, persist, discard } }
}

export function withoutReleases({ name, serial, hosts, plan }: StoredRecord): StoredRecord {
  return { name, serial, hosts, plan }
}

/** A kept release, as a rollout's command would have ordered it. Undefined if the host lacks it. */
export function releaseFor(record: StoredRecord, rollout: Rollout): SentRelease | undefined {
  const kept = keptRelease(record, rollout.release)
  const { serial, origin, by, at } = rollout
  return kept && { ...kept, release: { ...kept.release, rollout, serial, origin, by, at } }
}

export function keptRelease(record: StoredRecord | undefined, id: string): SentRelease | undefined {
  const release = releasesOf(record).find((one) => one.id === id)
  return release && { release, variables: variablesIn(record, release.settings?.variables?.id) }
}

/**
 * @param id undefined for a release without variables
 * @param offered counts only if the record lacks that id, because the right `deploy` alone must not change a value
 * @throws GreenroomError `DEPLOY_CONFLICT` if they are gone
 */
export function variablesIn(record: StoredRecord | undefined, id: string | undefined, offered?: Variables): Variables {
  if (id === undefined) return []
  const found = record?.secrets?.find((one) => one.id === id)?.variables ?? offered
  if (found !== undefined) return found
  throw new GreenroomError('DEPLOY_CONFLICT', 'another command has replaced the variables meanwhile: try again')
}

/** A script, or a variable such as `NODE_OPTIONS`, runs any code without an upload. A rollback brings neither. */
export function bringsCode(before: StoredRecord | undefined, release: Release): boolean {
  if (release.start === undefined && release.settings?.variables === undefined) return false
  return !releasesOf(before).some((recorded) => runsAlike(recorded, release))
}

function withVerdict(release: Release, { rollouts }: Plan): Release {
  const known = rollouts.find(({ id }) => id === release.rollout.id)
  return known === undefined ? release : { ...release, rollout: mergeRollouts(release.rollout, known) }
}

function withVariables(record: StoredRecord, { release, variables }: SentRelease): StoredRecord {
  const id = release.settings?.variables?.id
  const { secrets = [] } = record
  if (id === undefined || secrets.some((one) => one.id === id)) return record
  return { ...record, secrets: [...secrets, { id, variables }] }
}

/** Drops the releases and variables that are no longer kept, and derives `hosts` and `previous`. */
function tidy(record: StoredRecord, self: Host): StoredRecord {
  const { name, serial, plan, current, attempt } = record
  const byId = new Map(releasesOf(record).map((release) => [release.id, release]))
  const previous = current && previousOf(current, plan, byId)
  const others = [...new Set(rolloutsToKeep(record, self).map(({ release }) => release))]
    .filter((id) => id !== current?.id && id !== previous?.id)
    .flatMap((id) => byId.get(id) ?? [])
  const used = new Set([current, previous, ...others].map((release) => release?.settings?.variables?.id))
  const secrets = record.secrets?.filter(({ id }) => used.has(id))
  const hosts = assignmentsOf(plan)
    .filter(({ isRemoved }) => !isRemoved)
    .map((host) => ({ name: host.name, id: host.id }))
  return { name, serial, hosts, current, previous, others, attempt, secrets, plan }
}

function isMergedInto(running: Rollout, rollout: Rollout, plan: Plan): boolean {
  return rollout.version === running.version && newerVariables(plan, rollout).length > 0
}

/** The last good release before the current one. A rollback leaves none, so that no repetition can undo it. */
function previousOf(current: Release, plan: Plan, byId: ReadonlyMap<string, Release>): Release | undefined {
  const running = current.rollout
  if (current.origin !== undefined && !isBad(running)) return undefined
  const earlier = plan.rollouts.filter((rollout) => newestFirst(running, rollout) < 0)
  // One with outdated variables was replaced by a merge, which has the same code.
  const good = earlier.filter((rollout) => isGood(rollout) && !isMergedInto(running, rollout, plan))
  return [...good, ...earlier]
    .flatMap(({ release }) => byId.get(release) ?? [])
    .find((release) => release.id !== current.id && !runsAlike(release, current))
}
