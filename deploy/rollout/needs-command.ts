// Decides whether a rollout runs the release command. It is pure.
import { type Ordered, type Release, releasesOf, runsAlike } from '../records/deployment.ts'
import { type Deployment, statusOn } from '../status/merged-deployment.ts'
import type { HostRef } from '../policy/plan.ts'
import type { RolloutEvent } from './events.ts'
import { originOf } from './rollback.ts'

interface Change {
  readonly deployment: Deployment
  readonly placement: { readonly targets: readonly HostRef[] }
  /** Set in a rollback. */
  readonly target?: Ordered
}

/** Whether this host must run the command, unless an earlier one of the rollout has. */
export function needsCommand(change: Change, host: HostRef, release: Ordered): boolean {
  if (release.start?.release === undefined || whySkipped(change, release) !== undefined) return false
  // A host starts nothing for the release that it runs already.
  return !isSame(statusOn(change.deployment, host)?.current, release)
}

/** What to tell a user who may expect a command that no host will run. */
export function skippedCommandEvent(change: Change, release: Ordered): RolloutEvent | undefined {
  if (release.start?.release !== undefined) {
    const why = whySkipped(change, release)
    const cure = `'greenroom exec ${change.deployment.name}' can run it`
    return why === undefined
      ? undefined
      : { type: 'note', text: `the release command is skipped, because ${why}: ${cure}` }
  }
  const undone = change.target === undefined ? undoneWithCommand(change.deployment) : undefined
  if (undone === undefined) return undefined
  const why = `that flag was undone with release ${originOf(undone)}`
  return {
    type: 'warning',
    text: `no release command runs, because ${why}: if this code needs it, give --release-command again`,
  }
}

/** That a release has had its command before is no reason: its migration may have been undone since. */
function whySkipped({ deployment, placement, target }: Change, release: Ordered): string | undefined {
  if (target !== undefined) return 'this is a rollback'
  const replaced = placement.targets.flatMap((host) => statusOn(deployment, host)?.current ?? [])
  const isRunning = deployment.records.some(({ status }) => isSame(status.current, release))
  return isRunning && replaced.every((one) => isSame(one, release)) ? 'this release runs already' : undefined
}

/** A rollback also returns to the earlier flags, which the next deploy inherits. */
function undoneWithCommand({ latest, records }: Deployment): Release | undefined {
  if (latest === undefined || latest.start?.release !== undefined) return undefined
  const kept = records.flatMap(({ status }) => releasesOf(status))
  return kept.find((one) => one.start?.release !== undefined && originOf(one) > originOf(latest))
}

function isSame(current: Release | undefined, release: Ordered): boolean {
  return current !== undefined && (current.id === release.id || runsAlike(current, release))
}
