import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { GreenroomError } from '../../node/errors/errors.ts'
import {
  findInvitation,
  INVITATION_PREFIX,
  invitationLine,
  MAX_INVITATION_CHARACTERS,
} from '../../node/input/find-invitation.ts'
import { decode, encode } from '../../rpc/codec/codec.ts'
import { isMeshName } from './mesh-paths.ts'
import { deriveFrom } from '../../node/network/security/mesh-secrets.ts'
import * as v from '../../node/input/shapes.ts'

/** Addresses in an invitation. @limit Membership */
export const MAX_INVITATION_ADDRESSES = 16
/** Highest `expiresInMs`. @limit Option */
export const MAX_INVITATION_MS = 366 * 24 * 60 * 60 * 1_000
/** Highest `uses`. @limit Option */
export const MAX_INVITATION_USES = 10_000

const VERSION = 1
const KEY_BYTES = 32
const ID_BYTES = 16
const MAC_BYTES = 32

/** The part of an invitation that a joiner presents at the join endpoint. */
export interface InvitationToken {
  readonly mesh: string
  readonly id: string
  /** Milliseconds since the epoch, by the issuer's clock; undefined if it never expires. */
  readonly expires: number | undefined
  /** How many actors may use it; undefined for any number. */
  readonly uses: number | undefined
  /** Proves that a member made it. */
  readonly mac: Uint8Array
}

/** Everything that a new machine needs to join a mesh. */
export interface Invitation extends InvitationToken {
  /** The key for the join endpoint's handshake. */
  readonly doorKey: Uint8Array
  /** Multiaddrs, with peer ids, of the issuing machine's roots. */
  readonly addresses: readonly string[]
}

const tokenFields = {
  mesh: v.matching<string>('a mesh', (value) => typeof value === 'string' && isMeshName(value)),
  id: v.pattern('an id', /^[0-9a-f]{32}$/),
  expires: v.nullAsUndefined(v.integer(1)),
  uses: v.nullAsUndefined(v.integer(1, MAX_INVITATION_USES)),
  mac: v.copiedBytes(MAC_BYTES),
}
const tokenShape = v.tuple(tokenFields)
const invitationShape = v.tuple({
  ...tokenFields,
  doorKey: v.copiedBytes(KEY_BYTES),
  addresses: v.list(v.string, MAX_INVITATION_ADDRESSES, 1),
})

/** Derives the join endpoint's key, which does not reveal the secret (HKDF, RFC 5869). */
export function joinKeyOf(secret: Uint8Array): Uint8Array {
  return deriveFrom(secret, 'greenroom/door-key/1')
}

/** Makes a token that every member of the mesh recognises. */
export function newInvitationToken(
  secret: Uint8Array,
  mesh: string,
  { expires, uses }: { readonly expires?: number | undefined; readonly uses?: number | undefined },
): InvitationToken {
  const id = randomBytes(ID_BYTES).toString('hex')
  const unsigned = { mesh, id, expires, uses }
  return { ...unsigned, mac: macOf(secret, unsigned) }
}

/** Whether a member of the mesh with this secret made a token. */
export function isGenuine(secret: Uint8Array, token: InvitationToken): boolean {
  return timingSafeEqual(macOf(secret, token), token.mac)
}

/** Encodes an invitation as one line of text. */
export function encodeInvitation({ mesh, id, expires, uses, mac, doorKey, addresses }: Invitation): string {
  const body = encode([VERSION, mesh, id, expires ?? null, uses ?? null, mac, doorKey, [...addresses]])
  return invitationLine(body)
}

/**
 * Reads an invitation. Its secrets are never part of an error.
 *
 * @throws GreenroomError `BAD_INVITATION` when it was not copied whole, or is of a later version
 */
export function readInvitation(text: string): Invitation {
  if (!text.includes(INVITATION_PREFIX))
    throw bad(
      `it does not begin with '${INVITATION_PREFIX}': give the line that 'greenroom invite' prints on a host of the mesh`,
    )
  const body = findInvitation(text)
  if (body === undefined)
    throw bad(
      text.length > MAX_INVITATION_CHARACTERS
        ? `it has ${text.length} characters`
        : 'it is truncated or altered: copy the whole line',
    )
  const value = decode(body)
  const { version } = v.read(v.tuple({ version: v.unchecked() }), value, malformed)
  if (version !== VERSION) throw bad(`it has version ${String(version)}: this greenroom reads version ${VERSION}`)
  return v.read(invitationShape, (value as unknown[]).slice(1), malformed)
}

export function encodeInvitationToken({ mesh, id, expires, uses, mac }: InvitationToken): Uint8Array {
  return encode([mesh, id, expires ?? null, uses ?? null, mac])
}

/** @throws GreenroomError `BAD_INVITATION` when the value is not a valid token */
export function readInvitationToken(value: unknown): InvitationToken {
  return v.read(tokenShape, value, malformed)
}

function macOf(secret: Uint8Array, { mesh, id, expires, uses }: Omit<InvitationToken, 'mac'>): Uint8Array {
  const key = deriveFrom(secret, 'greenroom/invitations/1')
  const told = JSON.stringify([mesh, id, expires ?? null, uses ?? null])
  return new Uint8Array(createHmac('sha256', key).update(told).digest())
}

function malformed(): GreenroomError {
  return bad('its content is malformed')
}

function bad(why: string): GreenroomError {
  return new GreenroomError('BAD_INVITATION', `invalid invitation: ${why}`)
}
