import type { Version } from './version.ts'

/** The two signed 32-bit hashes that one actor's version adds to a digest. */
export type VersionHash = readonly [number, number]

/** A uniformly distributed, signed 32-bit hash. */
export function hashOf(peerId: string): number {
  return mix(fnv(peerId))
}

/**
 * Hashes a record's version. Two 32-bit sums make accidental collisions negligible. The signature is included so that
 * registries converge even if an actor signs two records with one version.
 */
export function hashVersion(peerId: string, version: Version, signature: Uint8Array): VersionHash {
  let first = 0x811c9dc5
  let second = 0x9e3779b9
  for (let index = 0; index < peerId.length; index++) {
    const code = peerId.charCodeAt(index)
    first = Math.imul(first ^ code, 0x01000193)
    second = Math.imul(second ^ code, 0x85ebca6b)
  }
  const { inc, rev, seq } = version
  for (const part of [inc | 0, inc / 2 ** 32, rev, rev / 2 ** 32, seq, seq / 2 ** 32]) {
    first = mix(first ^ part)
    second = Math.imul(second ^ first, 0x85ebca6b) ^ (second >>> 13)
  }
  for (let index = 0; index < 8; index++) {
    const byte = signature[index] ?? 0
    first = Math.imul(first ^ byte, 0x01000193)
    second = Math.imul(second ^ byte, 0x85ebca6b)
  }
  return [mix(first), mix(second)]
}

// Fowler, Noll, Vo: FNV-1a
export function fnv(text: string): number {
  let hash = 0x811c9dc5
  for (let index = 0; index < text.length; index++) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193)
  return hash
}

// The finaliser of MurmurHash3 (Austin Appleby, public domain): FNV alone leaves the last characters badly mixed.
export function mix(hash: number): number {
  let mixed = hash
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b)
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
  return mixed ^ (mixed >>> 16)
}
