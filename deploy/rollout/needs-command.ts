// Decides whether a rollout runs the release command. It is pure.
import { type Ordered, type Release, runsAlike } from '../records/deployment.ts'
import { type Deployment, statusOn } from '../status/merged-deployment.ts'
import type { HostRef } from '../policy/plan.ts'
import type { RolloutEvent } from './events.ts'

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
  const why = release.start?.release === undefined ? undefined : whySkipped(change, release)
  if (why === undefined) return undefined
  const cure = `'greenroom exec ${change.deployment.name}' can run it`
  return { type: 'note', text: `the release command is skipped, because ${why}: ${cure}` }
}

/** That a release has had its command before is no reason: its migration may have been undone since. */
function whySkipped({ deployment, placement, target }: Change, release: Ordered): string | undefined {
  if (target !== undefined) return 'this is a rollback'
  const replaced = placement.targets.flatMap((host) => statusOn(deployment, host)?.current ?? [])
  const isRunning = deployment.records.some(({ status }) => isSame(status.current, release))
  return isRunning && replaced.every((one) => isSame(one, release)) ? 'this release runs already' : undefined
}

function isSame(current: Release | undefined, release: Ordered): boolean {
  return current !== undefined && (current.id === release.id || runsAlike(current, release))
}
