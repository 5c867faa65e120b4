// Which replicas run a release before 0.6.0. Such a replica refuses `entityQueue`, and answers `entityChanged` with nothing.
import type { Member } from '../../patterns/service/member.ts'

type Release = 'before 0.6.0' | 'since 0.6.0'

const releases = new WeakMap<Member, Release>()

export function recordRelease(replica: Member, release: Release): void {
  releases.set(replica, release)
}

export function isReleaseKnown(replica: Member): boolean {
  return releases.has(replica)
}

/** Whether an answer of the replica has shown a release before 0.6.0. */
export function isOldReplica(replica: Member): boolean {
  return releases.get(replica) === 'before 0.6.0'
}
