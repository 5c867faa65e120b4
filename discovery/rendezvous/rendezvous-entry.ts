import { type ProfileName, profiles } from '../records/profile.ts'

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
export interface HostPeerOffer {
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
  readonly hostPeer?: HostPeerOffer
}

/** A running root of this mesh on this machine. */
export interface Entry extends Announcement {
  readonly pid: number
  /** The process's start time in the system's format, to detect pid reuse; null if unavailable. */
  readonly startedAt: string | null
}

const peerIdText = /^[A-Za-z0-9]{1,128}$/
const relayText = /^\/.+\/tcp\/\d+(\/.+)?\/p2p\/[A-Za-z0-9]+$/

/** Parses an entry file. Returns undefined if it is invalid or for another peer id. */
export function readEntry(text: string, peerId: string): Entry | undefined {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    return undefined
  }
  if (typeof value !== 'object' || value === null) return undefined
  const { pid, startedAt, addrs, name, hostPeer, ...rest } = value as { [Field in keyof Entry]?: unknown }
  const { nameBytes, addrBytes, addrs: most } = rendezvousLimits
  if (rest.peerId !== peerId || !peerIdText.test(peerId)) return undefined
  if (!Number.isSafeInteger(pid) || (pid as number) < 1) return undefined
  if (startedAt !== null && !isText(startedAt, 64)) return undefined
  if (!isText(name, nameBytes)) return undefined
  if (!Array.isArray(addrs) || addrs.length > most || !addrs.every((addr) => isText(addr, addrBytes))) return undefined
  return {
    peerId,
    pid: pid as number,
    startedAt,
    addrs: addrs as string[],
    name,
    ...(isOffer(hostPeer) && { hostPeer }),
  }
}

function isOffer(value: unknown): value is HostPeerOffer {
  const { profile, relay } = (value ?? {}) as { [Field in keyof HostPeerOffer]?: unknown }
  if (typeof profile !== 'string' || !Object.hasOwn(profiles, profile)) return false
  return relay === undefined || (isText(relay, rendezvousLimits.addrBytes) && relayText.test(relay))
}

function isText(value: unknown, most: number): value is string {
  return typeof value === 'string' && value.length > 0 && Buffer.byteLength(value) <= most
}
