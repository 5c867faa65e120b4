import { GreenroomError } from '../../node/errors/errors.ts'
import type { SentRelease, StoredRecord } from '../records/deployment.ts'
import { rolloutChange } from './changes.ts'
import { describeVerdict } from './describe-verdict.ts'
import { withCurrent, withPlan } from './next-record.ts'
import { wasUndeployed } from './next-step.ts'
import type { Host } from './placement.ts'
import { isBad, mergePlans, newestFirst, type Plan } from './plan.ts'

/**
 * The record after a command has deployed a release.
 *
 * @param change what else the command adds to the plan
 * @param closed the id of the rollout whose trial this host has confirmed, if any
 * @throws GreenroomError `DEPLOY_CONFLICT` if a later command came first, an earlier one is just passing its release, or
 * the trial has ended elsewhere
 */
export function acceptOrder(
  before: StoredRecord,
  sent: SentRelease,
  change: Plan,
  self: Host,
  closed?: string,
): StoredRecord {
  const rollout = sent.release.rollout
  requireNewerSerial(before, rollout.serial)
  const record = withPlan(before, mergePlans(change, rolloutChange(before.name, rollout)), self)
  const running = record.current?.rollout
  const isOvertaken = running !== undefined && newestFirst(running, rollout) < 0
  if (isOvertaken || wasUndeployed({ self, up: [self], record }, rollout)) throw conflict(before)
  // If the new release failed before that verdict came, the host could drop the only copy of the one that has passed.
  const awaitsVerdict = running?.outcome === 'on trial' && running.id === closed
  if (awaitsVerdict && rollout.origin === undefined)
    throw new GreenroomError('DEPLOY_CONFLICT', `another command is finishing a deploy of ${before.name}: try again`)
  const after = withCurrent(record, sent, self)
  if (isBad(after.current!.rollout))
    throw new GreenroomError('DEPLOY_CONFLICT', describeVerdict(after.current!.rollout))
  return after
}

/** @throws GreenroomError `DEPLOY_CONFLICT` */
export function requireNewerSerial(before: StoredRecord, serial: number): void {
  if (before.serial >= serial) throw conflict(before)
}

function conflict({ name }: StoredRecord): GreenroomError {
  return new GreenroomError('DEPLOY_CONFLICT', `another command has changed ${name} meanwhile: try again`)
}
