// Browsers run this file too.
import { GreenroomError } from '../../node/errors/errors.ts'
import { findInvitation, invitationLine } from '../../node/input/find-invitation.ts'
import { decode, encode } from '../codec/codec.ts'

/** A member's invitation has version 1. */
const VERSION = 2
export const GUEST_KEY_BYTES = 32

/** What a guest needs to reach a gateway. No part of it is derived from the mesh secret. */
export interface GuestInvitation {
  readonly mesh: string
  /** 32 hex digits. It names the invitation in lists and revocations, and is not secret. */
  readonly id: string
  /** Milliseconds since the epoch. The gateway goes by its own copy. */
  readonly expires: number
  /** Proves that the guest holds this invitation. */
  readonly token: Uint8Array
  /** Takes the place of the mesh secret in the handshake with the gateway. */
  readonly key: Uint8Array
  /** Multiaddrs that end in the gateway's peer id. */
  readonly addresses: readonly string[]
}

export function encodeGuestInvitation({ mesh, id, expires, token, key, addresses }: GuestInvitation): string {
  return invitationLine(encode([VERSION, mesh, id, expires, token, key, [...addresses]]))
}

/** Whether a text holds a whole invitation for a guest. */
export function isGuestInvitation(text: string): boolean {
  return fieldsOf(text)?.[0] === VERSION
}

/** @throws GreenroomError `BAD_INVITATION`, whose message never shows the text */
export function readGuestInvitation(text: string): GuestInvitation {
  const fields = fieldsOf(text)
  if (fields === undefined) throw bad('it is truncated or altered: copy the whole line')
  const [version, mesh, id, expires, token, key, addresses] = fields
  if (version !== VERSION) throw bad("it is not for a guest: make one with 'greenroom invite --can'")
  if (typeof mesh !== 'string' || !isGuestId(id) || typeof expires !== 'number') throw bad('its content is malformed')
  if (!isKey(token) || !isKey(key) || !isAddresses(addresses)) throw bad('its content is malformed')
  return { mesh, id, expires, token: new Uint8Array(token), key: new Uint8Array(key), addresses }
}

export function isGuestId(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{32}$/.test(value)
}

export function gatewayIdOf({ addresses }: Pick<GuestInvitation, 'addresses'>): string {
  return addresses[0]!.split('/').at(-1)!
}

function fieldsOf(text: string): readonly unknown[] | undefined {
  const body = findInvitation(text)
  try {
    const value = body && decode(body)
    return Array.isArray(value) ? value : undefined
  } catch {
    return undefined
  }
}

function isKey(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array && value.byteLength === GUEST_KEY_BYTES
}

function isAddresses(value: unknown): value is string[] {
  const isAddress = (address: unknown): boolean => typeof address === 'string' && /\/p2p\/\w+$/.test(address)
  return Array.isArray(value) && value.length > 0 && value.every(isAddress)
}

function bad(why: string): GreenroomError {
  return new GreenroomError('BAD_INVITATION', `invalid invitation: ${why}`)
}
