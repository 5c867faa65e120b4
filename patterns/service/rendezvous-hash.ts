// Every caller must compute the same scores, so these functions are part of the protocol.

/** 32-bit FNV-1a over UTF-16 code units. */
export function hashText(text: string): number {
  let hash = 0x811c9dc5 | 0
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return hash
}

/** Returns the candidate with the highest score for a key. Removing a candidate moves only its own keys. */
export function highestScore<T extends { readonly hash: number }>(
  candidates: readonly T[],
  key: string,
): T | undefined {
  const hash = hashText(key)
  let best: T | undefined
  let bestScore = -1
  for (const candidate of candidates) {
    const score = mix(hash ^ candidate.hash)
    if (score <= bestScore) continue
    best = candidate
    bestScore = score
  }
  return best
}

/** MurmurHash3's 32-bit finaliser. */
function mix(value: number): number {
  const a = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  const b = Math.imul(a ^ (a >>> 13), 0xc2b2ae35)
  return (b ^ (b >>> 16)) >>> 0
}
