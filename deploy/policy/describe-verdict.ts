import { shortVersion } from '../../features/code/format/manifest.ts'
import type { Rollout } from './plan.ts'

/** Says why a rollout has not passed. It may have several lines. */
export function describeVerdict({ version, outcome, fault }: Rollout): string {
  const subject = `version ${shortVersion(version)}`
  const what = outcome === 'failed' ? `${subject} failed its trial` : `the rollout of ${subject} was interrupted`
  const where = fault?.host === undefined ? '' : ` on ${fault.host}`
  return fault === undefined ? what : `${what}${where}: ${fault.why}`
}
