// A manifest travels compressed, and without the parts that the host has in an older one. Its hashes do not compress,
// so each edit would otherwise send about 40 bytes for every file of the project.
import { hash } from 'node:crypto'
import { promisify } from 'node:util'
import { constants, zstdCompress, zstdDecompressSync } from 'node:zlib'
import * as v from '../../../node/input/shapes.ts'
import type { KnownParts } from '../builtins.ts'
import { MAX_MANIFEST_BYTES, MAX_MANIFEST_FILES, refusal } from './read-manifest.ts'

/** A part begins at about every sixteenth file. That depends on the file alone, so an edit moves no other boundary. */
const BOUNDARY = '"hash":"0'
const DIGEST_LENGTH = 8
/** Bounds the memory of a decompressor to 8 MiB. */
export const ZSTD_LIMITS = { [constants.ZSTD_d_windowLogMax]: 23 }

const copiesShape = v.list(v.exactTuple({ literal: v.count, offset: v.count, length: v.count }), MAX_MANIFEST_FILES)

export function digestsOf(manifest: Uint8Array): string {
  return partsOf(manifest).map(digestOf).join('')
}

/** The parts with these digests that `base` has. */
export function findParts(digests: string, base: Uint8Array): KnownParts['runs'] {
  const parts = new Map(partsOf(base).map((part) => [digestOf(part), part]))
  const runs: [number, number, number][] = []
  let end = -1
  for (let index = 0; index * DIGEST_LENGTH < digests.length; index++) {
    const part = parts.get(digests.slice(index * DIGEST_LENGTH, (index + 1) * DIGEST_LENGTH))
    const offset = part === undefined ? -1 : part.byteOffset - base.byteOffset
    if (offset >= 0 && offset === end) runs.at(-1)![1] += 1
    else if (offset >= 0) runs.push([index, 1, offset])
    end = part === undefined ? -1 : offset + part.length
  }
  return runs
}

/** Compresses a line of JSON that lists what to copy from the base, and then the remaining bytes. */
export async function packManifest(manifest: Uint8Array, runs: KnownParts['runs'] = []): Promise<Uint8Array> {
  const parts = runs.length === 0 ? [manifest] : partsOf(manifest)
  const literals: Uint8Array[] = []
  let next = 0
  const copies = runs.map(([first, count, offset]) => {
    literals.push(Buffer.concat(parts.slice(next, first)))
    next = first + count
    return [literals.at(-1)!.length, offset, parts.slice(first, next).reduce((sum, part) => sum + part.length, 0)]
  })
  const whole = Buffer.concat([Buffer.from(`${JSON.stringify(copies)}\n`), ...literals, ...parts.slice(next)])
  return await promisify(zstdCompress)(whole, { chunkSize: 256 * 1024 })
}

/** The caller must check the result's hash. @throws GreenroomError `CODE_REFUSED` */
export function unpackManifest(packed: Uint8Array, base: Uint8Array = new Uint8Array()): Uint8Array {
  try {
    const whole = zstdDecompressSync(packed, { maxOutputLength: MAX_MANIFEST_BYTES + 3, params: ZSTD_LIMITS })
    let at = whole.indexOf('\n') + 1
    const copies = v.read(copiesShape, JSON.parse(whole.toString('utf8', 0, at)), (why) => new Error(why))
    const pieces: Uint8Array[] = []
    for (const { literal, offset, length } of copies) {
      pieces.push(whole.subarray(at, at + literal), base.subarray(offset, offset + length))
      at += literal
    }
    pieces.push(whole.subarray(at))
    if (pieces.reduce((sum, piece) => sum + piece.length, 0) <= MAX_MANIFEST_BYTES) return Buffer.concat(pieces)
  } catch {
    // Refused below.
  }
  throw refusal(`the manifest is damaged, or has more than ${MAX_MANIFEST_BYTES} bytes: ship fewer files`)
}

function partsOf(manifest: Uint8Array): Uint8Array[] {
  const bytes = Buffer.from(manifest.buffer, manifest.byteOffset, manifest.length)
  const parts: Uint8Array[] = []
  for (let start = 0; start < bytes.length;) {
    const found = bytes.indexOf(BOUNDARY, start + 1)
    const end = found < 0 ? bytes.length : found
    parts.push(bytes.subarray(start, end))
    start = end
  }
  return parts
}

function digestOf(part: Uint8Array): string {
  return hash('sha256', part, 'base64url').slice(0, DIGEST_LENGTH)
}
