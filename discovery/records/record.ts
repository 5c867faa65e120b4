import type { Ed25519PrivateKey } from '@libp2p/interface'
import { decode, encode } from '../../rpc/codec/codec.ts'
import { MAX_HEAD_BYTES, writeArrayHead, writeText } from '../../rpc/codec/write-primitives.ts'
import { describeError, GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { MAX_GROUP_BYTES, MAX_GROUPS, MAX_TAG_BYTES, MAX_TAGS, MAX_VERSION_BYTES, type Metadata } from './metadata.ts'
import { isProfileName, type ProfileName } from './profile.ts'
import { PROOF_BYTES } from './secret-proof.ts'
import { show } from './untrusted-values.ts'
import { isSignedBy, publicKeyIn, SIGNATURE_BYTES, signBytes } from './signing.ts'

/** A `leaving` actor still answers calls, but look-ups skip it. `left` is final. */
export type ActorStatus = 'up' | 'leaving' | 'left'

/**
 * An actor's registry entry. It is signed with the key in `peerId`, so only that actor can change it.
 *
 * Its version is `(inc, rev, seq)`: `inc` is the incarnation, set at boot; `rev` increases to refute an accusation;
 * `seq` increases when the content changes. A child's `inc` is never below its parent's, so restarting a parent hides
 * its old children.
 */
export interface ActorRecord {
  readonly mesh: string
  readonly peerId: string
  readonly name: string
  /** Peer id of the actor that started this one; a root has none. */
  readonly parent?: string
  /** Peer id of the tree's root; a root names itself. */
  readonly root: string
  readonly inc: number
  readonly rev: number
  readonly seq: number
  /** Multiaddrs that the actor listens on, best first. */
  readonly addrs: readonly string[]
  readonly status: ActorStatus
  /** Names of the modules whose functions can be called. */
  readonly modules: readonly string[]
  readonly meta: Metadata
  /** Roots only: proof that it knows the newest mesh secret. See `proofOf`. */
  readonly proof?: Uint8Array
  /** Roots only: the profile of the tree. Releases up to 0.2.0 name none. */
  readonly profile?: ProfileName
}

/** A record's signed bytes, which are relayed unchanged. */
export interface SignedRecord {
  readonly bytes: Uint8Array
  /** Ed25519, 64 bytes. */
  readonly signature: Uint8Array
}

/** Bounds of a record; lengths are in UTF-8 bytes. */
export const recordLimits = {
  /** An actor's encoded record, and its parts. @limit Discovery */
  bytes: 8192,
  meshBytes: 64,
  nameBytes: 256,
  peerIdBytes: 128,
  addrs: 8,
  addrBytes: 512,
  modules: 64,
  moduleBytes: 256,
  metaEntries: 32,
} as const

/** A record that was refused, with the field and the reason; `code` is `BAD_RECORD`. */
export class BadRecord extends GreenroomError {
  constructor(message: string, options?: ErrorOptions) {
    super('BAD_RECORD', `bad actor record: ${message}`, options)
  }
}

// Domain separation: a record's signature is not valid for another kind of message or another layout.
const domain = 'greenroom/record'
const layout = 1

/** Whether an actor is the root of its tree. Only roots are probed and vote. */
export function isRoot(actor: { readonly peerId: string; readonly root: string }): boolean {
  return actor.root === actor.peerId
}

/**
 * Encodes and signs a record.
 *
 * @throws InvalidArgument when the key does not belong to `record.peerId`
 * @throws BadRecord when a field is outside of `recordLimits`
 * @example
 * ```ts
 * const signed = signRecord(record, identity.privateKey)
 * openRecord(signed, 'demo').name
 * ```
 */
export function signRecord(record: ActorRecord, privateKey: Ed25519PrivateKey): SignedRecord {
  const bytes = encodeRecord(record)
  if (!equalBytes(publicKeyIn(record.peerId), privateKey.publicKey.raw)) {
    throw new InvalidArgument(`the record of ${record.peerId} can only be signed with the key of that peer id`)
  }
  return { bytes, signature: signBytes(bytes, privateKey) }
}

/** The bytes of a record that are signed. @throws BadRecord when a field, or the whole, is outside of `recordLimits` */
function encodeRecord(record: ActorRecord): Uint8Array {
  checkRecord(record)
  const { mesh, peerId, name, parent, root, inc, rev, seq, addrs, status, modules } = record
  const { tags = [], groups = [], version } = record.meta
  const meta: [string, unknown][] = []
  if (groups.length > 0) meta.push(['groups', groups])
  if (tags.length > 0) meta.push(['tags', tags])
  if (version !== undefined) meta.push(['version', version])
  if (record.proof !== undefined) meta.push(['proof', Buffer.from(record.proof)])
  if (record.profile !== undefined) meta.push(['profile', record.profile])
  const fields = [domain, layout, mesh, peerId, name, parent ?? null, root, inc, rev, seq, addrs, status, modules, meta]
  const bytes = new Uint8Array(writeField(fields))
  checkSize(bytes)
  return bytes
}

/** A record is plain msgpack. `encode` would use an extension for a string with a byte order mark or a lone surrogate. */
function writeField(value: unknown): Uint8Array {
  if (typeof value === 'string') {
    const size = Buffer.byteLength(value)
    const bytes = Buffer.allocUnsafe(MAX_HEAD_BYTES + size)
    return bytes.subarray(0, writeText(bytes, 0, value, size))
  }
  if (!Array.isArray(value)) return encode(value)
  const head = Buffer.allocUnsafe(MAX_HEAD_BYTES)
  return Buffer.concat([head.subarray(0, writeArrayHead(head, 0, value.length)), ...value.map(writeField)])
}

/** Bytes reserved for a longer status and larger version numbers. */
const growth = 48

/** @throws BadRecord when a record would not fit into its bound at some later version */
export function checkRoom(record: ActorRecord): void {
  checkSize(encodeRecord(record), recordLimits.bytes - growth)
}

/**
 * Decodes a received record and verifies its signature, mesh and fields.
 *
 * @param known returns a peer's already verified record; identical bytes skip the signature check (about 0.1 ms)
 * @throws BadRecord with the field and the reason
 */
export function openRecord(
  signed: SignedRecord,
  mesh: string,
  known?: (peerId: string) => SignedRecord | undefined,
): ActorRecord {
  const { bytes, signature } = signed
  checkSize(bytes)
  const record = decodeRecord(bytes)
  if (record.mesh !== mesh) throw new BadRecord(`it is for mesh '${record.mesh}', this is mesh '${mesh}'`)
  const kept = known?.(record.peerId)
  if (kept !== undefined && equalBytes(kept.bytes, bytes) && equalBytes(kept.signature, signature)) return record
  if (signature.length !== SIGNATURE_BYTES) {
    throw new BadRecord(`the signature has ${signature.length} bytes instead of ${SIGNATURE_BYTES}`)
  }
  if (!isSignedBy(record.peerId, bytes, signature)) throw new BadRecord(`the signature is not by ${record.peerId}`)
  return record
}

function decodeRecord(bytes: Uint8Array): ActorRecord {
  let fields: unknown
  try {
    fields = decode(bytes)
  } catch (cause) {
    throw new BadRecord(`its bytes cannot be decoded (${describeError(cause).slice(0, 200)})`, { cause })
  }
  if (!Array.isArray(fields) || fields[0] !== domain) throw new BadRecord(`its bytes are not a '${domain}'`)
  if (fields[1] !== layout) throw new BadRecord(`its layout is ${show(fields[1])}, this version knows ${layout}`)
  if (fields.length !== 14) throw new BadRecord(`it has ${fields.length} fields instead of 14`)
  const [, , mesh, peerId, name, parent, root, inc, rev, seq, addrs, status, modules, meta] = fields as unknown[]
  const { proof, profile, ...said } = readMeta(meta)
  const record = { mesh, peerId, name, root, inc, rev, seq, addrs, status, modules, meta: said }
  const whole = {
    ...record,
    ...(parent === null ? {} : { parent }),
    ...(proof === undefined ? {} : { proof }),
    ...(profile === undefined ? {} : { profile }),
  }
  checkRecord(whole)
  return whole
}

/** Ignores entries from later versions. They are still relayed, as part of the signed bytes. */
function readMeta(entries: unknown): Metadata & Pick<ActorRecord, 'proof' | 'profile'> {
  if (!Array.isArray(entries)) throw new BadRecord('meta is not a list of entries')
  if (entries.length > recordLimits.metaEntries)
    throw new BadRecord(`meta has ${entries.length} entries, more than ${recordLimits.metaEntries}`)
  const meta: {
    tags?: readonly string[]
    groups?: readonly string[]
    version?: string
    proof?: Uint8Array
    profile?: ProfileName
  } = {}
  const seen = new Set<string>()
  for (const entry of entries as unknown[]) {
    if (!Array.isArray(entry) || entry.length !== 2 || typeof entry[0] !== 'string')
      throw new BadRecord('meta has an entry that is not a pair of a name and a value')
    const [key, value] = entry as [string, unknown]
    if (seen.has(key)) throw new BadRecord(`meta has ${show(key)} twice`)
    seen.add(key)
    // `checkRecord` validates these.
    if (key === 'tags' || key === 'groups') meta[key] = value as readonly string[]
    else if (key === 'version') meta.version = value as string
    else if (key === 'proof') meta.proof = value as Uint8Array
    else if (key === 'profile' && isProfileName(value)) meta.profile = value
  }
  return meta
}

type Unchecked = { readonly [Field in keyof ActorRecord]?: unknown }

function checkRecord(record: Unchecked): asserts record is ActorRecord {
  checkText('mesh', record.mesh, recordLimits.meshBytes)
  checkText('name', record.name, recordLimits.nameBytes)
  checkPeerId('peerId', record.peerId)
  checkPeerId('root', record.root)
  if (record.parent !== undefined) checkPeerId('parent', record.parent)
  if ((record.parent === undefined) !== (record.root === record.peerId)) {
    throw new BadRecord(
      'a root has no parent and names itself as root; every other actor has a parent and another root',
    )
  }
  if (record.parent === record.peerId) throw new BadRecord('parent is the actor itself')
  for (const field of ['inc', 'rev', 'seq'] as const) {
    const value = record[field]
    if (!Number.isSafeInteger(value) || (value as number) < 0) {
      throw new BadRecord(`${field} is ${show(value)}, not a non-negative integer`)
    }
  }
  if (record.status !== 'up' && record.status !== 'leaving' && record.status !== 'left') {
    throw new BadRecord(`status is ${show(record.status)}, not up, leaving or left`)
  }
  checkList('addrs', record.addrs, recordLimits.addrs, recordLimits.addrBytes)
  checkList('modules', record.modules, recordLimits.modules, recordLimits.moduleBytes)
  if (typeof record.meta !== 'object' || record.meta === null) throw new BadRecord('meta is not an object')
  const { tags, groups, version } = record.meta as { readonly [Field in keyof Metadata]: unknown }
  if (tags !== undefined) checkList('meta.tags', tags, MAX_TAGS, MAX_TAG_BYTES)
  if (groups !== undefined) checkList('meta.groups', groups, MAX_GROUPS, MAX_GROUP_BYTES)
  if (version !== undefined) checkText('meta.version', version, MAX_VERSION_BYTES)
  if (record.proof !== undefined && !(record.proof instanceof Uint8Array && record.proof.length === PROOF_BYTES))
    throw new BadRecord(`proof is ${show(record.proof)}, not ${PROOF_BYTES} bytes`)
}

function checkSize(bytes: Uint8Array, most: number = recordLimits.bytes): void {
  if (bytes.length > most) {
    throw new BadRecord(`it has ${bytes.length} bytes, more than ${most}: give it less metadata or fewer modules`)
  }
}

function checkText(field: string, value: unknown, most: number): asserts value is string {
  if (typeof value !== 'string') throw new BadRecord(`${field} is ${show(value)}, not a string`)
  const length = Buffer.byteLength(value)
  if (length < 1 || length > most) throw new BadRecord(`${field} has ${length} bytes, not 1 to ${most}`)
}

function checkList(field: string, value: unknown, most: number, mostBytes: number): void {
  if (!Array.isArray(value)) throw new BadRecord(`${field} is ${show(value)}, not a list`)
  if (value.length > most) throw new BadRecord(`${field} has ${value.length} entries, more than ${most}`)
  for (const [index, entry] of value.entries()) checkText(`${field}[${index}]`, entry, mostBytes)
}

function checkPeerId(field: string, value: unknown): asserts value is string {
  checkText(field, value, recordLimits.peerIdBytes)
  try {
    publicKeyIn(value)
  } catch (cause) {
    throw new BadRecord(`${field} is ${show(value)}, not the peer id of an Ed25519 key`, { cause })
  }
}

function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a === b || (a.length === b.length && a.every((byte, index) => byte === b[index]))
}
