import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { decode, encode } from '../../rpc/codec/codec.ts'
import { isPeerId, isSignedBy, SIGNATURE_BYTES, signBytes } from './signing.ts'
import type { Identity } from '../../node/network/security/identity.ts'
import { isCount } from './untrusted-values.ts'

/** Per mesh. The oldest lifted ban is dropped first. @limit Membership */
export const MAX_BANS = 1_024
/** Characters per reason. @limit Membership */
export const MAX_BAN_REASON = 256
/** An encoded ban; the name in it. @limit Membership */
export const MAX_BAN_BYTES = 2_048
const MAX_NAME_BYTES = 256
const LAYOUT = 1
const DOMAIN = 'greenroom/ban'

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

/** Signs a ban in the name of `ban.by.id`. @throws InvalidArgument when the reason is too long */
export function signBan(ban: Ban, mesh: string, { privateKey }: Identity): SignedBan {
  if (typeof ban.why !== 'string' || ban.why.length > MAX_BAN_REASON)
    throw new InvalidArgument(`a ban's reason must be a string of at most ${MAX_BAN_REASON} characters`)
  const { peer, name, banned, serial, at, by, why } = ban
  const bytes = encode([DOMAIN, LAYOUT, mesh, peer, name, banned, serial, at, by.id, by.name, why]).slice()
  return { ban, bytes, signature: signBytes(bytes, privateKey) }
}

/** Decodes and verifies a ban. @throws GreenroomError `BAD_BAN` */
export function openBan(bytes: Uint8Array, signature: Uint8Array, mesh: string): SignedBan {
  if (bytes.byteLength > MAX_BAN_BYTES || signature.byteLength !== SIGNATURE_BYTES) throw bad('its size is wrong')
  const value = decode(bytes)
  if (!Array.isArray(value) || value.length !== 11) throw bad('its format is unknown')
  const [domain, layout, of, peer, name, banned, serial, at, id, byName, why] = value as unknown[]
  if (domain !== DOMAIN || layout !== LAYOUT || of !== mesh) throw bad('it is for another mesh or version')
  if (!isPeerId(peer) || !isPeerId(id) || !isName(name) || !isName(byName) || typeof banned !== 'boolean')
    throw bad('a field is malformed')
  if (!isCount(serial) || !isCount(at) || typeof why !== 'string' || why.length > MAX_BAN_REASON)
    throw bad('a field is malformed')
  if (!isSignedBy(id, bytes, signature)) throw bad(`it is not signed by ${id}`)
  return { ban: { peer, name, banned, serial, at, by: { id, name: byName }, why }, bytes, signature }
}

/** A total order. Positive when the first entry supersedes the second. */
export function compareBans({ ban: a }: SignedBan, { ban: b }: SignedBan): number {
  return a.serial - b.serial || Number(a.banned) - Number(b.banned) || a.at - b.at || compareTexts(a.by.id, b.by.id)
}

function compareTexts(a: string, b: string): number {
  return a < b ? -1 : Number(a > b)
}

function isName(value: unknown): value is string {
  return typeof value === 'string' && Buffer.byteLength(value) <= MAX_NAME_BYTES
}

function bad(why: string): GreenroomError {
  return new GreenroomError('BAD_BAN', `invalid ban: ${why}`)
}
