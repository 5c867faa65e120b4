/** What a grant or a guest's invitation allows; plain data. */
export interface GrantInfo {
  /** Pass it to `revoke`. */
  readonly id: string
  readonly kind: 'member' | 'guest'
  /** The holder's peer id. Undefined for an invitation that nobody has used. */
  readonly to: string | undefined
  /** The peer id of the root whose tree honours it, or of a guest's gateway. */
  readonly at: string
  readonly can: readonly string[]
  /** Milliseconds since the epoch. */
  readonly expires: number
  readonly revoked: boolean
}
