import { InvalidArgument } from '../../node/errors/errors.ts'
import { MAX_NAME_BYTES } from '../../node/input/actor-name.ts'
import * as v from '../../node/input/shapes.ts'

/** A key whose grants a tree honours, and the root name that they may be limited to. */
export interface Authority {
  readonly key: string
  readonly name: string
}

/** A revoked grant. `expires` is the grant's own expiry, in epoch milliseconds. */
export type RevokedGrant = readonly [id: string, why: string, expires: number]

/** Whom an actor answers. A placed actor has its owner's policy as well as its hosting root's. */
export interface GrantPolicy {
  /** Empty in an open tree. */
  readonly authorities: readonly Authority[]
  readonly revoked: readonly RevokedGrant[]
}

/** What an actor inherits from its parent. */
export interface GrantState extends GrantPolicy {
  /** The tree's grants, each passed on to the tree's signing key. */
  readonly held: readonly Uint8Array[]
  /**
   * Whether the root requires grants. A hosting root with open grants relays anybody's calls, so its actors cannot
   * trust it.
   */
  readonly trustsRoot: boolean
}

export interface GrantSettings {
  /** A root's option. */
  readonly grants?: 'open' | 'required' | undefined
  /** What a child has inherited. */
  readonly grantState?: GrantState | undefined
}

export const NO_GRANTS: GrantState = { authorities: [], revoked: [], held: [], trustsRoot: false }

/** Adds an owner's policy to a hosting root's. The hosting root's own grants stay with it. */
export function hostedState(host: GrantState | undefined, owner: GrantPolicy | undefined): GrantState | undefined {
  const policies = [host ?? NO_GRANTS, owner ?? NO_GRANTS]
  const authorities = policies.flatMap((policy) => policy.authorities)
  if (authorities.length === 0) return undefined
  return {
    authorities,
    revoked: policies.flatMap(({ revoked }) => revoked),
    held: [],
    trustsRoot: host?.trustsRoot === true,
  }
}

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
