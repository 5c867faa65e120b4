import * as v from '../../node/input/shapes.ts'
import { isProfileName, type ProfileName } from '../records/profile.ts'

export const rendezvousLimits = {
  /** Maximum bytes in one root's file; larger ones are removed unread. */
  entryBytes: 16 * 1024,
  addrs: 16,
  addrBytes: 512,
  nameBytes: 256,
  /** Bytes of a kept identity key. */
  keyBytes: 1024,
  /** Maximum files read in one scan. */
  entries: 1024,
} as const

/** The settings that a resident root offers to the other programs on its machine. */
export interface ResidentRootOffer {
  readonly profile: ProfileName
  /** The address, with peer id, of the relay to listen at. Missing if other machines cannot reach the resident root. */
  readonly relay?: string | undefined
}

/** A root's name and addresses. */
export interface Announcement {
  readonly peerId: string
  /** Multiaddrs, best first; at most 16. */
  readonly addrs: readonly string[]
  readonly name: string
  readonly hostPeer?: ResidentRootOffer | undefined
}

/** A running root of this mesh on this machine. */
export interface Entry extends Announcement {
  readonly pid: number
  /** The process's start time in the system's format, to detect pid reuse; null if unavailable. */
  readonly startedAt: string | null
}

const address = v.utf8(1, rendezvousLimits.addrBytes)
const relayText = /^\/.+\/tcp\/\d+(\/.+)?\/p2p\/[A-Za-z0-9]+$/
const offer = v.object({
  profile: v.matching('a profile', isProfileName),
  relay: v.optional(
    v.pipe(
      address,
      v.check((relay) => relayText.test(relay)),
    ),
  ),
})
const entryShape = v.object({
  peerId: v.pattern('a peer id', /^[A-Za-z0-9]{1,128}$/),
  pid: v.integer(1),
  startedAt: v.nullable(v.utf8(1, 64)),
  addrs: v.list(address, rendezvousLimits.addrs),
  name: v.utf8(1, rendezvousLimits.nameBytes),
  hostPeer: v.lenient(offer),
})

/** Parses an entry file. Returns undefined if it is invalid or for another peer id. */
export function readEntry(text: string, peerId: string): Entry | undefined {
  const entry = v.tryReadJson(entryShape, text)
  return entry?.peerId === peerId ? entry : undefined
}
