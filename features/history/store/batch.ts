// A batch is a seal line followed by one line for each entry. The layout is fixed: see docs/internals/history-format.md.
import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { isSignedBy, signBytes } from '../../../discovery/records/signing.ts'
import { STAMP_LENGTH } from '../../../node/history/hybrid-clock.ts'
import type { Identity } from '../../../node/network/security/identity.ts'
import * as v from '../../../node/input/shapes.ts'

const NEWLINE = 0x0a
const PREFIX = '{"seal":1,"crc":"'
const BOUNDARY = Buffer.from('\n{"seal":')
/** Offsets in a seal line. */
const SIGNED_AT = `${PREFIX}00000000",`.length
const FROM_AT = SIGNED_AT + '"from":"'.length
const TO_AT = FROM_AT + STAMP_LENGTH + '","to":"'.length
const SIGNATURE_FIELD = ',"sig":"'
/** Domain separation: a seal's signature is valid for nothing else. */
const DOMAIN = 'greenroom/history/1\n'

interface Seal {
  readonly host: string
  /** The number of the batch's first entry. */
  readonly first: number
  /** The head of the batch before; empty for the first. */
  readonly prev: string
  readonly hashes: readonly string[]
}

/** The end of a chain of batches. */
export interface ChainEnd {
  readonly head: string
  /** The number of the next entry. */
  readonly next: number
}

export const EMPTY_CHAIN: ChainEnd = { head: '', next: 1 }

export interface Batch {
  readonly seal: Seal
  /** The JSON of each sealed entry; undefined where it is changed or missing. */
  readonly lines: readonly (string | undefined)[]
  /** Whether every byte is as it was written. */
  readonly isIntact: boolean
}

/** Chains and signs entries. @param lines their JSON, sorted, each beginning with its id */
export function sealBatch(lines: readonly string[], after: ChainEnd, host: string, key: Identity): Buffer {
  const [from, to] = [lines[0]!, lines.at(-1)!].map((line) => line.slice('{"id":"'.length).slice(0, STAMP_LENGTH))
  const fields = { from, to, host, first: after.next, prev: after.head, hashes: lines.map(digest) }
  const signed = JSON.stringify(fields).slice(1, -1)
  const signature = Buffer.from(signBytes(Buffer.from(DOMAIN + digest(signed)), key.privateKey))
  const rest = `${signed}${SIGNATURE_FIELD}${signature.toString('base64url')}"}\n${lines.join('\n')}\n`
  return Buffer.from(prefixFor(rest) + rest)
}

/** Cuts a segment before each seal line. The parts share its memory. */
export function splitBatches(segment: Buffer): Buffer[] {
  const parts: Buffer[] = []
  for (let start = 0; start < segment.length;) {
    const end = segment.indexOf(BOUNDARY, start) + 1 || segment.length
    parts.push(segment.subarray(start, end))
    start = end
  }
  return parts
}

/**
 * Reads a batch. Returns undefined if its seal is damaged.
 *
 * @param log the peer id of the signing key
 * @param verifies whether to check the signature and hashes even if the checksum is right
 */
export function openBatch(bytes: Buffer, log: string, verifies = false): Batch | undefined {
  const lines = bytes.toString().split('\n')
  const sealLine = lines.shift()!
  const seal = parseSeal(sealLine)
  if (seal === undefined) return undefined
  if (lines.at(-1) === '') lines.pop()
  const isWhole = lines.length === seal.hashes.length && sealLine.startsWith(prefixFor(bytes.subarray(SIGNED_AT)))
  if (isWhole && !verifies) return { seal, lines, isIntact: true }
  if (!hasSignature(sealLine, log)) return undefined
  const byHash = new Map(lines.map((line) => [digest(line), line]))
  const sealed = seal.hashes.map((one) => byHash.get(one))
  return { seal, lines: sealed, isIntact: isWhole && sealed.every((line, index) => line === lines[index]) }
}

/** The hash that stands for a batch and all before it. */
export function headOf(bytes: Buffer): string {
  return headIn(sealLineOf(bytes))
}

/** The lowest and highest stamp in a batch, without parsing or checking it. */
export function spanOf(bytes: Buffer): { readonly from: string; readonly to: string } {
  const text = bytes.toString('latin1', FROM_AT, TO_AT + STAMP_LENGTH)
  return { from: text.slice(0, STAMP_LENGTH), to: text.slice(TO_AT - FROM_AT) }
}

/** The length of a segment without the batch that an interrupted write left at its end, if any. */
export function untornLength(segment: Buffer): number {
  const start = segment.lastIndexOf(BOUNDARY) + 1
  const seal = parseSeal(sealLineOf(segment.subarray(start)))
  let end = start
  for (let line = 0; line <= (seal?.hashes.length ?? 0); line++) {
    end = segment.indexOf(NEWLINE, end) + 1
    if (end === 0) return start
  }
  return segment.lastIndexOf(NEWLINE) + 1
}

function sealLineOf(bytes: Buffer): string {
  return bytes.toString('utf8', 0, bytes.indexOf(NEWLINE))
}

const sealShape: v.Shape<Seal> = v.object({
  host: v.string,
  first: v.integer(1),
  prev: v.string,
  // Each is compared with the hash of a line.
  hashes: v.matching<string[]>('a list', Array.isArray),
})

function parseSeal(line: string): Seal | undefined {
  return line.startsWith(PREFIX) ? v.tryReadJson(sealShape, line) : undefined
}

function hasSignature(sealLine: string, log: string): boolean {
  const signature = sealLine.slice(sealLine.lastIndexOf(SIGNATURE_FIELD) + SIGNATURE_FIELD.length, -'"}'.length)
  // Other characters could add fields that the signature does not cover.
  if (!/^[\w-]{86}$/.test(signature)) return false
  return isSignedBy(log, Buffer.from(DOMAIN + headIn(sealLine)), Buffer.from(signature, 'base64url'))
}

function headIn(sealLine: string): string {
  return digest(sealLine.slice(SIGNED_AT, sealLine.lastIndexOf(SIGNATURE_FIELD)))
}

function prefixFor(rest: string | Buffer): string {
  return `${PREFIX}${crc32(rest).toString(16).padStart(8, '0')}",`
}

function digest(text: string): string {
  return hash('sha256', text, 'base64url')
}
