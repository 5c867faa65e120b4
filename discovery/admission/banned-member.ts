import type { Ban } from '../records/ban.ts'

/** A member that is banned from the mesh. */
export interface BannedMember {
  readonly id: string
  /** Its name when it was banned; empty if unknown. */
  readonly name: string
  /** Milliseconds since the epoch, by the clock of `by`. */
  readonly at: number
  /** The root that banned it. */
  readonly by: { readonly id: string; readonly name: string }
  readonly why: string
}

export function bannedMemberOf({ peer, name, at, by, why }: Ban): BannedMember {
  return { id: peer, name, at, by, why }
}
