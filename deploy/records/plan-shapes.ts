// Checks plans that come from a file or a peer.
import { CONDITION_FIELDS } from '../../discovery/lookup/conditions.ts'
import * as shape from '../../node/input/shapes.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { versionShape } from '../../features/code/shipped-shapes.ts'
import { type Keep, MAX_DEPLOYMENT_HOSTS, MAX_FAULT_TEXT, MAX_ROLLOUTS, OUTCOMES } from '../policy/plan.ts'

const word = shape.text(1, 512)
const host = { name: word, id: word }
const stamped = { stamp: shape.count, serial: shape.count }
const condition = shape.map(
  shape.exactTuple({ field: shape.oneOf(...CONDITION_FIELDS), value: word }),
  ({ field, value }) => [field, value] as const,
)
const stateVersion = shape.map(
  shape.exactTuple({ kind: word, version: shape.count }),
  ({ kind, version }) => [kind, version] as const,
)

const variableStamp = shape.map(
  shape.exactTuple({ name: word, stamp: shape.count }),
  ({ name, stamp }) => [name, stamp] as const,
)

export const HOSTS = shape.list(shape.object(host), MAX_DEPLOYMENT_HOSTS)
const selector = shape.object({ hosts: HOSTS, where: shape.list(condition, 1_024) })
const count = shape.matching<Keep['count']>(
  "a count or 'all'",
  (value) => value === 'all' || shape.fits(shape.integer(1), value),
)

export const VERDICT = shape.object({
  outcome: shape.oneOf(...OUTCOMES),
  fault: shape.optional(shape.object({ host: shape.optional(word), why: shape.text(0, 2 * MAX_FAULT_TEXT) })),
})

export const ROLLOUT = shape.object({
  ...stamped,
  ...VERDICT.fields,
  id: shape.text(1, 1_024),
  release: word,
  version: versionShape,
  by: shape.text(0, 512),
  at: shape.count,
  only: shape.optional(selector),
  origin: shape.optional(shape.count),
  isProven: shape.optional(shape.boolean),
  trialMs: shape.optional(shape.integer(0, MAX_TIMEOUT_MS)),
  reverts: shape.optional(shape.boolean),
  stateVersions: shape.optional(shape.list(stateVersion, 1_024)),
  variableStamps: shape.optional(shape.object({ all: shape.count, names: shape.list(variableStamp, 65_536) })),
})

const assignment = shape.object({ ...host, ...stamped, rank: shape.count, isRemoved: shape.boolean })
const assignments = shape.list(assignment, MAX_DEPLOYMENT_HOSTS)

/** All but the name. */
export const PLAN_FIELDS = {
  undeployed: shape.optional(shape.object(stamped)),
  rule: shape.optional(shape.object({ ...stamped, keep: shape.optional(shape.object({ count, on: selector })) })),
  hosts: assignments,
  joined: shape.optional(assignments),
  rollouts: shape.list(ROLLOUT, MAX_ROLLOUTS),
}
