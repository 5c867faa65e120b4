/** What a grant or a guest's invitation allows; plain data. */
export interface GrantInfo {
  /** Pass it to `revokeGrant`. */
  readonly id: string
  readonly kind: 'member' | 'guest'
  /** The holder's peer id. Undefined for an invitation that nobody has used. */
  readonly to: string | undefined
  /** The name of the root that honours it, or `*` for all on the issuer's machine. For a guest, its gateway. */
  readonly at: string
  /** The id of the machine that honours it. Undefined for a guest. */
  readonly issuer?: string
  readonly can: readonly string[]
  /** Milliseconds since the epoch. */
  readonly expires: number
  readonly revoked: boolean
}
