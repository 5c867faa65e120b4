import type { ActorRecord, SignedRecord } from '../../records/record.ts'

/** A record that was verified, with the signed bytes to pass on. */
export interface VerifiedRecord {
  readonly record: ActorRecord
  readonly signed: SignedRecord
}

/** A notice that an actor has ended, from the actor itself (`left`) or from a peer that monitors it (`dead`). */
export interface EndNotice {
  readonly peerId: string
  readonly inc: number
  readonly rev: number
  readonly state: 'dead' | 'left'
  /** Peer id of the first reporter. */
  readonly by: string
  /** Milliseconds since the first report. Ages are sent because clocks are not synchronised. */
  readonly age: number
}

/** SWIM's suspect message: one root gets no answer from another, which may still refute it. */
export interface Accusation {
  readonly peerId: string
  readonly inc: number
  readonly rev: number
  /** Peer id of the accuser. */
  readonly by: string
  /** Milliseconds since the accusation. */
  readonly age: number
}

/** The unit of gossip. The registry stores records and ends. */
export type Fact =
  | { readonly kind: 'record'; readonly known: VerifiedRecord }
  | { readonly kind: 'end'; readonly end: EndNotice }
  | { readonly kind: 'suspect'; readonly accusation: Accusation }

/** The actor that a fact is about. */
export function subjectOf(fact: Fact): string {
  if (fact.kind === 'record') return fact.known.record.peerId
  return fact.kind === 'end' ? fact.end.peerId : fact.accusation.peerId
}

/** An upper estimate of the bytes that encoding adds to a fact. */
const overhead = 256

/** About how many bytes a fact takes in a message. */
export function sizeOf(fact: Fact): number {
  return fact.kind === 'record' ? fact.known.signed.bytes.length + overhead : overhead
}

/** A checksum of a registry's live actors. */
export interface Digest {
  readonly count: number
  /** Two sums of 32 bits over the hashes of all living actors' versions. */
  readonly sums: readonly [number, number]
}

export function sameDigest(a: Digest, b: Digest): boolean {
  return a.count === b.count && a.sums[0] === b.sums[0] && a.sums[1] === b.sums[1]
}
