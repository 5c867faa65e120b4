import { createHmac, timingSafeEqual } from 'node:crypto'
import { GreenroomError } from '../../node/errors/errors.ts'
import type { Identity } from '../../node/network/security/identity.ts'
import { deriveFrom } from '../../node/network/security/mesh-secrets.ts'
import * as v from '../../node/input/shapes.ts'
import { secretIdOf } from '../records/secret-proof.ts'
import { type Envelope, openSigned, peerIdShape, signFields } from '../records/signing.ts'

/** The most recently seen members that may fetch the new secret after a rotation. @limit Internal */
export const MAX_ROSTER = 4_096
/** Maximum size of an encoded rotation. @limit Protocol */
const MAX_ROTATION_BYTES = 512 * 1024
/** Default `overlapMs`. @limit Option */
export const OVERLAP_MS = 60_000
/** Range of `overlapMs`. @limit Option, with MAX_OVERLAP_MS */
export const MIN_OVERLAP_MS = 1_000
export const MAX_OVERLAP_MS = 3_600_000
/** Earlier secrets that a rotation names as its predecessors. @limit Internal */
export const MAX_ANCESTORS = 4
/** Milliseconds by which a rotation may be dated ahead of our clock: more than any wrong time zone. */
const MAX_SKEW_MS = 48 * 3_600_000
const SECRET_BYTES = 32
const MAC_BYTES = 32

/** A change of the secret of a mesh. */
export interface Rotation {
  /** How often the secret has changed. */
  readonly epoch: number
  /** Milliseconds since the epoch, by the author's clock. */
  readonly at: number
  readonly overlapMs: number
  readonly by: { readonly id: string; readonly name: string }
  readonly secret: Uint8Array
  /** Ids of the previous secrets, newest first. */
  readonly ancestors: readonly string[]
  /** Peer ids of the roots that may receive the new secret. */
  readonly roster: readonly string[]
}

/** A rotation with its signed bytes. It contains the secret, so only authorised peers may receive it. */
export interface SignedRotation {
  readonly rotation: Rotation
  readonly bytes: Uint8Array
  /** Ed25519, of `rotation.by.id`. */
  readonly signature: Uint8Array
  /** HMAC-SHA256 that proves that the author knew the previous secret. */
  readonly mac: Uint8Array
}

/** A rotation is refused because of its date. Unlike other bad rotations, the user can put this right. */
export class FutureRotation extends GreenroomError {
  constructor(aheadMs: number) {
    super(
      'BAD_ROTATION',
      `a change of the mesh secret is dated ${Math.round(aheadMs / 3_600_000)} hours ahead of this machine, which will lose access to the mesh without it: correct the clocks of this machine and of the one that made the change`,
    )
  }
}

const ROTATION: Envelope<Rotation> = {
  domain: 'greenroom/rotation',
  layout: 1,
  maxBytes: MAX_ROTATION_BYTES,
  fields: v.map(
    v.exactTuple({
      epoch: v.integer(1),
      at: v.count,
      overlapMs: v.integer(0, MAX_OVERLAP_MS),
      byId: peerIdShape,
      byName: v.text(0, 256),
      secret: v.copiedBytes(SECRET_BYTES),
      ancestors: v.list(v.text(1, 32), MAX_ANCESTORS, 1),
      roster: v.list(v.text(1, 128), MAX_ROSTER),
    }),
    ({ byId, byName, ...rotation }) => ({ ...rotation, by: { id: byId, name: byName } }),
  ),
  fail: (why) => new GreenroomError('BAD_ROTATION', `invalid secret rotation: ${why}`),
}

/** @param parent the previous secret */
export function signRotation(
  rotation: Rotation,
  mesh: string,
  parent: Uint8Array,
  { privateKey }: Identity,
): SignedRotation {
  const { epoch, at, overlapMs, by, secret, ancestors, roster } = rotation
  const fields = [epoch, at, overlapMs, by.id, by.name, secret, [...ancestors], [...roster]]
  const signed = signFields(ROTATION, fields, mesh, privateKey)
  return { rotation, ...signed, mac: macOf(parent, signed.bytes) }
}

/** Decodes and verifies a rotation. @throws GreenroomError `BAD_ROTATION` */
export function openRotation(
  bytes: Uint8Array,
  signature: Uint8Array,
  mac: Uint8Array,
  mesh: string,
  now: number,
): SignedRotation {
  if (mac.byteLength !== MAC_BYTES) throw ROTATION.fail('its size is wrong')
  const rotation = openSigned(ROTATION, { bytes, signature }, mesh)
  if (rotation.at > now + MAX_SKEW_MS) throw new FutureRotation(rotation.at - now)
  return { rotation, bytes, signature, mac }
}

/** Whether a rotation directly replaces this secret, and its author knew the secret. */
export function replaces({ rotation, bytes, mac }: SignedRotation, parent: Uint8Array): boolean {
  return rotation.ancestors[0] === secretIdOf(parent) && timingSafeEqual(macOf(parent, bytes), mac)
}

/** A total order. Positive when the first rotation supersedes the second. */
export function compareRotations(a: Pick<Rotation, 'epoch' | 'at' | 'by'>, b: typeof a): number {
  return a.epoch - b.epoch || a.at - b.at || (a.by.id < b.by.id ? -1 : Number(a.by.id > b.by.id))
}

function macOf(parent: Uint8Array, bytes: Uint8Array): Uint8Array {
  const key = deriveFrom(parent, 'greenroom/rotations/1')
  return new Uint8Array(createHmac('sha256', key).update(bytes).digest())
}
