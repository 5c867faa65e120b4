// The floor: the oldest release that may share a mesh with this build. No other code asks how old a peer is.
import { GreenroomError } from '../errors/errors.ts'

const OLDEST_RELEASE = '0.8.0'

/** The number in this build's records. Raise it when a peer must be able to tell that the wire has changed. */
export const PROTOCOL = 1

/** What to do about a member that was shut out, which keeps running. */
export const STOP_OLD_MEMBER =
  'Stop it until then: it can hold up elections, and break the limits of queues in its store'

/** Whether a version of greenroom, as in its `package.json`, is older than {@link OLDEST_RELEASE}. */
export function isBelowFloor(version: string): boolean {
  return version.localeCompare(OLDEST_RELEASE, 'en', { numeric: true }) < 0
}

/**
 * The error for a peer or a program below the floor. Its code is `RELEASE_TOO_OLD`.
 *
 * @param who names the peer or the program
 * @param version its version, if that is known
 */
export function releaseTooOld(who: string, version?: string): GreenroomError {
  const has = version === undefined ? `a greenroom before ${OLDEST_RELEASE}` : `greenroom ${version}`
  const message = `${who} has ${has}, which this release cannot work with: upgrade it to ${OLDEST_RELEASE} or later`
  return new GreenroomError('RELEASE_TOO_OLD', message)
}
