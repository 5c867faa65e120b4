import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import type { Identity } from '../../node/network/security/identity.ts'
import * as v from '../../node/input/shapes.ts'
import { type Envelope, openSigned, peerIdShape, signFields } from './signing.ts'

/** Bans in one mesh. Lifted bans are dropped to make room, the oldest first. @limit Membership */
export const MAX_BANS = 1_024
/** Characters per reason. @limit Option */
export const MAX_BAN_REASON = 256
/** An encoded ban. @limit Internal */
const MAX_BAN_BYTES = 2_048
const MAX_NAME_BYTES = 256

/** A ledger entry that bans or unbans a member. */
export interface Ban {
  /** Its peer id. */
  readonly peer: string
  /** Its name at the time; empty if unknown. */
  readonly name: string
  /** False when the ban was lifted. */
  readonly banned: boolean
  /** Sequence number per peer. The highest wins. */
  readonly serial: number
  /** Milliseconds since the epoch, by the issuer's clock. */
  readonly at: number
  /** The issuer. */
  readonly by: { readonly id: string; readonly name: string }
  readonly why: string
}

/** A ban with its signed bytes, which are relayed unchanged. */
export interface SignedBan {
  readonly ban: Ban
  readonly bytes: Uint8Array
  /** Ed25519, of `ban.by.id`. */
  readonly signature: Uint8Array
}

const BAN: Envelope<Ban> = {
  domain: 'greenroom/ban',
  layout: 1,
  maxBytes: MAX_BAN_BYTES,
  fields: v.map(
    v.exactTuple({
      peer: peerIdShape,
      name: v.utf8(0, MAX_NAME_BYTES),
      banned: v.boolean,
      serial: v.count,
      at: v.count,
      byId: peerIdShape,
      byName: v.utf8(0, MAX_NAME_BYTES),
      why: v.text(0, MAX_BAN_REASON),
    }),
    ({ byId, byName, ...ban }) => ({ ...ban, by: { id: byId, name: byName } }),
  ),
  fail: (why) => new GreenroomError('BAD_BAN', `invalid ban: ${why}`),
}

/** Signs a ban in the name of `ban.by.id`. @throws InvalidArgument when the reason is too long */
export function signBan(ban: Ban, mesh: string, { privateKey }: Identity): SignedBan {
  if (typeof ban.why !== 'string' || ban.why.length > MAX_BAN_REASON)
    throw new InvalidArgument(`a ban's reason must be a string of at most ${MAX_BAN_REASON} characters`)
  const { peer, name, banned, serial, at, by, why } = ban
  return { ban, ...signFields(BAN, [peer, name, banned, serial, at, by.id, by.name, why], mesh, privateKey) }
}

/** Decodes and verifies a ban. @throws GreenroomError `BAD_BAN` */
export function openBan(bytes: Uint8Array, signature: Uint8Array, mesh: string): SignedBan {
  return { ban: openSigned(BAN, { bytes, signature }, mesh), bytes, signature }
}

/** A total order. Positive when the first entry supersedes the second. */
export function compareBans({ ban: a }: SignedBan, { ban: b }: SignedBan): number {
  return a.serial - b.serial || Number(a.banned) - Number(b.banned) || a.at - b.at || compareTexts(a.by.id, b.by.id)
}

function compareTexts(a: string, b: string): number {
  return a < b ? -1 : Number(a > b)
}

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
