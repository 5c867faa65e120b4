/** The version of a record; see `ActorRecord`. */
export interface Version extends Generation {
  readonly seq: number
}

/** The part of a version that accusations name (SWIM's incarnation number). Only the actor itself raises it. */
export interface Generation {
  readonly inc: number
  readonly rev: number
}

/** Negative when `a` is older than `b`, 0 when they are equal. */
export function compareGenerations(a: Generation, b: Generation): number {
  return a.inc - b.inc || a.rev - b.rev
}

/** Orders versions of one peer id's record: negative when `a` is older than `b`. */
export function compareVersions(a: Version, b: Version): number {
  return compareGenerations(a, b) || a.seq - b.seq
}

/** Orders actors by seniority, oldest first; the peer id decides between two that booted in the same millisecond. */
export function compareAge(a: Seniority, b: Seniority): number {
  return a.inc - b.inc || compareStrings(a.peerId, b.peerId)
}

export interface Seniority {
  readonly inc: number
  readonly peerId: string
}

/** Orders strings by code unit, independently of the locale. */
export function compareStrings(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}

export function sameStrings(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((text, index) => text === b[index])
}

/** Lexicographic order. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  if (a === b) return 0
  const shared = Math.min(a.length, b.length)
  for (let index = 0; index < shared; index++) {
    const difference = (a[index] ?? 0) - (b[index] ?? 0)
    if (difference !== 0) return difference
  }
  return a.length - b.length
}
