import type { ActorRef } from '../../node/errors/errors.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import type { GrantInfo } from '../grants/grant-info.ts'

/** Options that all grant functions take. */
export interface GrantMeshOptions {
  /** The name of the mesh. Default: the current actor's mesh, or `GREENROOM_MESH` outside an actor. */
  readonly mesh?: string
}

/** Options for `issueGrant`. */
export interface GrantOptions extends GrantMeshOptions {
  /**
   * The id of the machine, root or actor that holds it. A grant to a machine covers all its programs and commands, and
   * a grant to a root covers its tree.
   *
   * A grant to a root with `identity: 'kept'` survives its restarts, and the commands on that machine can use it too. A
   * grant to any other actor lasts until that actor ends.
   */
  readonly to: string
  /** Rights such as `'call shop#price'`, `'call shop#*'`, `'subscribe prices'` or `'see'`. */
  readonly can: string | readonly string[]
  /**
   * Its lifetime, up to ten years. Default 30 days. A grant that is passed on ends with its source at the latest.
   *
   * To renew a grant, issue another. Running calls carry on under the new one.
   */
  readonly expiresInMs?: Milliseconds
  /** The name of the root that honours it, or `'*'` for all on this machine. Default: the current root, or else `'*'`. */
  readonly at?: string
  /**
   * The id or text of a grant that is held here. The new grant passes on part of it. Default: none.
   *
   * Everyone who signed an earlier grant in that chain can revoke it.
   */
  readonly from?: string
}

/** The result of `issueGrant`. */
export interface IssuedGrant extends GrantInfo {
  /** One line for `acceptGrant`. It is no secret, because only its holder can use it. */
  readonly text: string
  /** Whether the holder was running and has received it. */
  readonly delivered: boolean
}

/** Options for `revokeGrant`. */
export interface RevokeOptions extends GrantMeshOptions {
  /** The reason, shown to the holder; at most 256 characters. Default: none. */
  readonly reason?: string
}

/** The result of `revokeGrant`. */
export interface RevokeResult {
  readonly revoked: readonly GrantInfo[]
  /** The roots that confirmed. If there are none, the revocation is only stored on this machine. */
  readonly confirmed: readonly ActorRef[]
  /**
   * The roots that refused, did not answer, or were declared dead in the last day and may only be cut off. If the mesh
   * cannot be reached, it lists all roots that are known here. These roots fetch a grant's revocation later. A gateway
   * does not fetch a guest's revocation, so revoke that guest again. A root known only by address has no `id`.
   */
  readonly unconfirmed: readonly ActorRef[]
}
