import type { Ban } from '../records/ban.ts'

/** A member that is kept out of the mesh. */
export interface BannedMember {
  readonly id: string
  /** As it was called when it was banned; empty when that was not known. */
  readonly name: string
  /** Milliseconds since 1970 by the clock of whoever banned it. */
  readonly at: number
  /** Who banned it. */
  readonly by: { readonly id: string; readonly name: string }
  readonly why: string
}

export function bannedMemberOf({ peer, name, at, by, why }: Ban): BannedMember {
  return { id: peer, name, at, by, why }
}
