// Lists the releases of a deployment. It is pure.
import { type Release, releasesOf } from '../records/deployment.ts'
import type { Deployment } from './merged-deployment.ts'
import { distinctHosts } from '../policy/placement.ts'
import { type HostRef, keptRollouts, type Rollout } from '../policy/plan.ts'
import { type RolloutSummary, summarize } from './rollout-status.ts'

/** A deploy or rollback, as `greenroom releases --json` prints it. */
export interface ReleaseRow extends RolloutSummary {
  readonly name: string
  /** The hosts that run it now. */
  readonly hosts: readonly HostRef[]
  /** Whether a host that has answered keeps it, so that a rollback can return to it. */
  readonly kept: boolean
  /** The names of its variables. Null unless it is kept. */
  readonly variables: readonly string[] | null
}

/** The rollouts of the releases that hosts keep or should keep, the newest first. */
export function releaseRows({ name, plan: { rollouts }, records }: Deployment): ReleaseRow[] {
  const kept = new Map(records.flatMap(({ status }) => releasesOf(status)).map((release) => [release.id, release]))
  const listed = new Set([...kept.keys(), ...keptRollouts(rollouts).map(({ release }) => release)])
  const running = Map.groupBy(records, ({ status }) => status.current && rolloutOf(status.current, rollouts))
  return rollouts
    .filter(({ release }) => listed.has(release))
    .map((rollout) => {
      const release = kept.get(rollout.release)
      const hosts = distinctHosts((running.get(rollout) ?? []).map(({ host }) => host))
      const variables = release === undefined ? null : (release.settings?.variables?.names ?? [])
      return { name, ...summarize(rollout), hosts, kept: release !== undefined, variables }
    })
}

/** A host that lacked the release of a rollback has that rollout, but runs an earlier release. */
function rolloutOf(current: Release, rollouts: readonly Rollout[]): Rollout | undefined {
  const own = rollouts.filter(({ release }) => release === current.id)
  return own.find(({ id }) => id === current.rollout.id) ?? own[0]
}
