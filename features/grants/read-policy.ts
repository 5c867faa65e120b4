import { InvalidArgument } from '../../node/errors/errors.ts'
import { MAX_NAME_BYTES } from '../../node/input/actor-name.ts'
import * as v from '../../node/input/shapes.ts'
import type { GrantPolicy } from './grant-state.ts'

const text = v.text(0, MAX_NAME_BYTES)
const revocation = v.exactTuple({ id: text, why: text, expires: v.integer() })
const revoked = v.list(v.map(revocation, ({ id, why, expires }) => [id, why, expires] as const))
const policy = v.object({ authorities: v.list(v.object({ key: text, name: text }), 256), revoked })

/** Validates the policy in a spawn order. @throws InvalidArgument */
export function readPolicy(given: unknown): GrantPolicy {
  return v.read(policy, given, (why) => new InvalidArgument(`the grant policy is malformed: ${why}`))
}

/** @throws InvalidArgument */
export function readRevoked(given: unknown): GrantPolicy['revoked'] {
  return v.read(revoked, given, (why) => new InvalidArgument(`the list of revoked grants is malformed: ${why}`))
}
