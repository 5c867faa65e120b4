// Whether a restart can cure an unhealthy instance. It cannot if the cause is outside, such as a database that is down.
import { backoffMs } from '../../node/async/backoff.ts'
import {
  HEALTH_BACKOFF_MAX_MS,
  HEALTH_BACKOFF_MS,
  HEALTH_CANARY_MS,
  HEALTH_PATIENCE_MS,
  HEALTH_RECOVERY_MS,
} from '../waits.ts'

/** `status`: it answers, but not with 2xx. `silent`: it does not answer. `blocked`: nor does its event loop run. */
export type Symptom = 'status' | 'silent' | 'blocked'

/** What is known about an unhealthy instance. */
export interface Evidence {
  readonly symptom: Symptom
  /** How long its process has failed every check. */
  readonly failingMs: number
  /** Its starts since it last passed a check. */
  readonly unhealthyStarts: number
  /** How long another instance has been healthy meanwhile. Undefined if none is. */
  readonly othersHealthyMs: number | undefined
  /** Its place among the deployment's instances on all hosts. */
  readonly rank: 'only' | 'first' | 'later'
}

/** `observe`: it is too early to say. `hold`: the cause seems to be outside. `back off`: a restart has not helped. */
export type Decision = 'restart' | 'observe' | 'hold' | 'back off'

export function decideRestart(evidence: Evidence): Decision {
  const { symptom, failingMs, unhealthyStarts, othersHealthyMs } = evidence
  const waitMs = unhealthyStarts === 0 ? 0 : backoffMs(unhealthyStarts - 1, HEALTH_BACKOFF_MS, HEALTH_BACKOFF_MAX_MS)
  if (failingMs < waitMs) return 'back off'
  if (symptom === 'blocked') return 'restart'
  if (othersHealthyMs === undefined) return decideWhenAllFail(evidence)
  return failingMs >= HEALTH_PATIENCE_MS && othersHealthyMs >= HEALTH_RECOVERY_MS ? 'restart' : 'observe'
}

/** A deadlock looks like a database that hangs. One restart tells them apart, and if it helps, the others follow. */
function decideWhenAllFail({ symptom, failingMs, unhealthyStarts, rank }: Evidence): Decision {
  if (symptom === 'status' || unhealthyStarts > 0 || rank === 'later') return 'hold'
  if (rank === 'only') return failingMs >= HEALTH_PATIENCE_MS ? 'restart' : 'observe'
  return failingMs >= HEALTH_CANARY_MS ? 'restart' : 'hold'
}
