import type { Ed25519PrivateKey } from '@libp2p/interface'
import { decode, encode } from '../../rpc/codec/codec.ts'
import { MAX_HEAD_BYTES, roomForText, writeArrayHead, writeText } from '../../rpc/codec/write-primitives.ts'
import { describeError, GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import * as v from '../../node/input/shapes.ts'
import { advertEntries, type Adverts } from './adverts.ts'
import { MAX_GROUP_BYTES, MAX_GROUPS, MAX_TAG_BYTES, MAX_TAGS, MAX_VERSION_BYTES, type Metadata } from './metadata.ts'
import { joinOverflow, LISTED_MODULES, MAX_MODULES, overflowFields, splitOverflow } from './overflow.ts'
import { isProfileName, type ProfileName } from './profile.ts'
import { PROOF_BYTES } from './secret-proof.ts'
import { isSignedBy, peerIdShape, publicKeyIn, SIGNATURE_BYTES, signBytes } from './signing.ts'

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
  /** The `PROTOCOL` of the actor's build. The last release has none, like those below the floor. */
  readonly protocol?: number
  /** Roots only: proof that it knows the newest mesh secret. See `proofOf`. */
  readonly proof?: Uint8Array
  /** Roots only: the profile of the tree. */
  readonly profile?: ProfileName
  /** Roots only. */
  readonly adverts?: Adverts
  /** Only in a root that may vote. */
  readonly seat?: SeatAdvert
}

/** A root's part in the seat of its machine. */
export interface SeatAdvert {
  readonly id: string
  /** 0 unless it has the seat. Of two that say so, the higher turn has it. */
  readonly turn: number
  /** Whom its option `join` names: its `own` machine too, only `others`, or those so far, as DNS may be `late`. */
  readonly join: 'none' | 'others' | 'late' | 'own'
}

/** A record's signed bytes, which are relayed unchanged. */
export interface SignedRecord {
  readonly bytes: Uint8Array
  /** Ed25519, 64 bytes. */
  readonly signature: Uint8Array
}

/** Bounds of a record; lengths are in UTF-8 bytes. */
export const recordLimits = {
  /**
   * An actor's encoded record, and its parts.
   * @limit Discovery, with nameBytes addrs addrBytes modules moduleBytes metaEntries
   */
  bytes: 8192,
  meshBytes: 64,
  nameBytes: 256,
  addrs: 8,
  addrBytes: 512,
  modules: MAX_MODULES,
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
  if (record.modules.length > MAX_MODULES)
    throw new BadRecord(
      `it has ${record.modules.length} modules, more than ${MAX_MODULES}: serve some from another actor`,
    )
  const { mesh, peerId, name, parent, root, inc, rev, seq, addrs, status } = record
  const { tags = [], version } = record.meta
  const { modules, groups, entries } = splitOverflow({ modules: record.modules, groups: record.meta.groups ?? [] })
  const meta: [string, unknown][] = []
  if (groups.length > 0) meta.push(['groups', groups])
  if (tags.length > 0) meta.push(['tags', tags])
  if (version !== undefined) meta.push(['version', version])
  if (record.protocol !== undefined) meta.push(['protocol', record.protocol])
  if (record.proof !== undefined) meta.push(['proof', Buffer.from(record.proof)])
  if (record.profile !== undefined) meta.push(['profile', record.profile])
  if (record.seat !== undefined) meta.push(['seat', [record.seat.id, record.seat.turn, record.seat.join]])
  if (record.adverts !== undefined) meta.push(...advertEntries(record.adverts))
  meta.push(...entries)
  const fields = [domain, layout, mesh, peerId, name, parent ?? null, root, inc, rev, seq, addrs, status, modules, meta]
  readFields(fields)
  const bytes = new Uint8Array(writeField(fields))
  checkSize(bytes)
  return bytes
}

/** A record is plain msgpack. `encode` would use an extension for a string with a byte order mark or a lone surrogate. */
function writeField(value: unknown): Uint8Array {
  if (typeof value === 'string') {
    const bytes = Buffer.allocUnsafe(roomForText(value))
    return bytes.subarray(0, writeText(bytes, 0, value))
  }
  if (!Array.isArray(value)) return encode(value)
  const head = Buffer.allocUnsafe(MAX_HEAD_BYTES)
  return Buffer.concat([head.subarray(0, writeArrayHead(head, 0, value.length)), ...value.map(writeField)])
}

/** Bytes reserved for a longer status, larger version numbers and the shortest adverts. */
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
  return readFields(fields)
}

/** Ignores entries from later versions. They are still relayed, as part of the signed bytes. */
const metaShape = v.pipe(
  v.list(v.exactTuple({ name: v.string, value: v.unchecked() }), recordLimits.metaEntries),
  v.check((all) => new Set(all.map(({ name }) => name)).size === all.length, 'has a name twice'),
  v.transform((all): unknown => Object.fromEntries(all.map(({ name, value }) => [name, value]))),
  v.object({
    groups: v.optional(v.list(v.utf8(1, MAX_GROUP_BYTES), MAX_GROUPS)),
    tags: v.optional(v.list(v.utf8(1, MAX_TAG_BYTES), MAX_TAGS)),
    version: v.optional(v.utf8(1, MAX_VERSION_BYTES)),
    ...overflowFields(recordLimits.moduleBytes),
    protocol: v.optional(v.count),
    proof: v.optional(v.bytes(PROOF_BYTES)),
    profile: v.lenient(v.matching('a profile', isProfileName)),
    publishes: v.lenient(v.matching<Uint8Array | true>('hashes of topics', isPublishes)),
    awaits: v.lenient(v.matching<Uint8Array | true>('hashes of topics', isPublishes)),
    revocations: v.lenient(v.bytes(1, recordLimits.bytes)),
    seat: v.lenient(
      v.tuple({ id: v.utf8(1, recordLimits.nameBytes), turn: v.count, join: v.oneOf('none', 'others', 'late', 'own') }),
    ),
    relay: v.lenient(v.oneOf('resident', 'on', 'off')),
    mount: v.lenient(v.utf8(1, recordLimits.nameBytes)),
    formerOwners: v.lenient(v.list(v.integer())),
  }),
)

const headShape = v.tuple({ domain: v.oneOf(domain), layout: v.oneOf(layout) })
const recordShape = v.exactTuple({
  ...headShape.fields,
  mesh: v.utf8(1, recordLimits.meshBytes),
  peerId: peerIdShape,
  name: v.utf8(1, recordLimits.nameBytes),
  parent: v.nullish(peerIdShape),
  root: peerIdShape,
  inc: v.count,
  rev: v.count,
  seq: v.count,
  addrs: v.list(v.utf8(1, recordLimits.addrBytes), recordLimits.addrs),
  status: v.oneOf('up', 'leaving', 'left'),
  modules: v.list(v.utf8(1, recordLimits.moduleBytes), LISTED_MODULES),
  meta: metaShape,
})

/** @throws BadRecord */
function readFields(fields: unknown): ActorRecord {
  const fail = (why: string): BadRecord => new BadRecord(why)
  // Another layout is the better explanation for another number of fields.
  v.read(headShape, fields, fail)
  const { domain: _domain, layout: _layout, parent, meta, ...record } = v.read(recordShape, fields, fail)
  const hasParent = typeof parent === 'string'
  if (hasParent === isRoot(record))
    throw fail('a root has no parent and names itself as root; every other actor has a parent and another root')
  if (parent === record.peerId) throw fail('parent is the actor itself')
  const {
    protocol,
    proof,
    profile,
    seat,
    publishes,
    awaits,
    revocations,
    relay,
    mount,
    formerOwners,
    modules: moreModules,
    kinds,
    ...said
  } = meta
  const listed = { modules: record.modules, groups: said.groups ?? [] }
  const { modules, groups } = joinOverflow(listed, { modules: moreModules, kinds })
  return {
    ...record,
    modules,
    meta: { ...said, ...(groups.length > 0 && { groups }) } as Metadata,
    ...(hasParent && { parent }),
    ...(protocol !== undefined && { protocol }),
    ...(proof !== undefined && { proof }),
    ...(profile !== undefined && { profile }),
    ...(seat !== undefined && { seat }),
    ...(publishes !== undefined && {
      adverts: {
        publishes,
        ...(awaits && { awaits }),
        ...(revocations && { revocations }),
        ...(relay && { relay }),
        ...(mount && { mount }),
        ...(formerOwners && { formerOwners }),
      },
    }),
  }
}

function isPublishes(value: unknown): boolean {
  return value === true || (value instanceof Uint8Array && value.length % 4 === 0)
}

function checkSize(bytes: Uint8Array, most: number = recordLimits.bytes): void {
  if (bytes.length > most) {
    throw new BadRecord(`it has ${bytes.length} bytes, more than ${most}: give it less metadata or fewer modules`)
  }
}

function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a === b || (a.length === b.length && a.every((byte, index) => byte === b[index]))
}
