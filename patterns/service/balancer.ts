import { ExponentialBackoff } from '../../node/async/backoff.ts'
import { meshTime } from '../../node/scopes/mesh-clock.ts'

/** A service avoids a replica after this many errors in a row. @limit Internal */
const FAILURES_TO_AVOID = 5
/** The first and the longest time for which a service avoids a failing replica. @limit Internal, with MAX_AVOID_MS */
// The time doubles while it keeps failing.
export const AVOID_MS = 1_000
const MAX_AVOID_MS = 30_000
/** Functions that a caller remembers a member to lack, each for {@link MAX_AVOID_MS}. @limit Internal */
const MAX_LACKING = 256
/** Latencies count only if they differ by this factor and these milliseconds. Smaller differences are noise. */
const SLOW_FACTOR = 2
const SLOW_MS = 1
/** The weight of a new sample in the moving average. */
const SAMPLE_WEIGHT = 0.3
/**
 * An idle slow member gets a call again after this many lost choices, and this many times its latency. The number grows
 * with each such probe. It starts low, because a new member's first call is often slow.
 */
const PROBE_AFTER = 4
const MAX_PROBE_AFTER = 64

/** What one caller knows of a member's load and health. Samples are timed by `performance.now()`. */
export class MemberLoad {
  readonly hash: number
  /** This caller's calls and streams there. */
  running = 0
  /** A moving average; 0 while unknown. */
  latencyMs = 0
  /** In mesh time; 0 unless the member is avoided. */
  avoidedUntil = 0
  /** Whether it is avoided because it cannot be reached, rather than for its function's errors. */
  isUnreachable = false
  /** By function id, the mesh time until which it is taken to refuse that function. */
  #lacking: Map<string, number> | undefined
  #sampledAt = 0
  #lostChoices = 0
  #probeAfter = PROBE_AFTER
  #failures = 0
  readonly #backoff = new ExponentialBackoff(AVOID_MS, MAX_AVOID_MS)

  constructor(id: string) {
    this.hash = hashText(id)
  }

  get isAvoided(): boolean {
    if (this.avoidedUntil !== 0 && meshTime() >= this.avoidedUntil) this.avoidedUntil = 0
    return this.avoidedUntil !== 0
  }

  lacks(functionId: string): boolean {
    const until = this.#lacking?.get(functionId)
    return until !== undefined && meshTime() < until
  }

  /** Records that it does not serve a function to this caller. That says nothing of its other functions. */
  refused(functionId: string): void {
    if (this.#lacking === undefined || this.#lacking.size >= MAX_LACKING) this.#lacking = new Map()
    this.#lacking.set(functionId, meshTime() + MAX_AVOID_MS)
  }

  /** Records the duration of a call that ends now. A quick failure must not make the member look fast. */
  sample(since: number, hasFailed: boolean): void {
    this.#sampledAt = performance.now()
    if (this.#lostChoices === 0) this.#probeAfter = PROBE_AFTER
    this.#lostChoices = 0
    const ms = this.#sampledAt - since
    if (hasFailed && ms < this.latencyMs) return
    this.latencyMs = this.latencyMs === 0 ? ms : this.latencyMs + SAMPLE_WEIGHT * (ms - this.latencyMs)
  }

  succeeded(): void {
    // Calls that were sent before the member was avoided say nothing new.
    if (this.#failures === 0 || this.isAvoided) return
    this.#failures = 0
    this.#backoff.reset()
  }

  /** Counts an error. Returns whether there have been enough to avoid the member. */
  failed(): boolean {
    return ++this.#failures >= FAILURES_TO_AVOID
  }

  avoid(isUnreachable: boolean): void {
    if (this.isAvoided) {
      this.isUnreachable ||= isUnreachable
      return
    }
    this.isUnreachable = isUnreachable
    this.#failures = FAILURES_TO_AVOID
    this.avoidedUntil = meshTime() + this.#backoff.next()
  }

  /** Records a choice lost for being slow. In time the latency is forgotten, or a recovery would never be seen. */
  passOver(): void {
    if (this.running > 0) return
    this.#lostChoices++
    if (this.#lostChoices < this.#probeAfter) return
    if (performance.now() - this.#sampledAt < Math.min(MAX_AVOID_MS, this.#probeAfter * this.latencyMs)) return
    this.latencyMs = 0
    this.#probeAfter = Math.min(MAX_PROBE_AFTER, PROBE_AFTER * this.#probeAfter)
  }
}

/** Leaves out the members that lack a function, unless all do. They answer at once, and so would attract the calls. */
export function serving<T extends MemberLoad>(members: readonly T[], functionId: string): readonly T[] {
  if (!members.some((member) => member.lacks(functionId))) return members
  const others = members.filter((member) => !member.lacks(functionId))
  return others.length > 0 ? others : members
}

/** Chooses a member, by key or by load. An avoided member is chosen only if all are avoided. */
export function choose<T extends MemberLoad>(members: readonly T[], key: string | undefined): T | undefined {
  if (members.length <= 1) return members[0]
  // A function's errors do not move a key, because they may come from that key's own input.
  const isPassed = key === undefined ? isAvoided : isUnreachable
  const usable = members.some(isPassed) ? members.filter((member) => !isPassed(member)) : members
  const candidates = usable.length > 0 ? usable : members
  return key === undefined ? betterOfTwo(candidates) : highestScore(candidates, key)
}

function isAvoided(member: MemberLoad): boolean {
  return member.isAvoided
}

function isUnreachable(member: MemberLoad): boolean {
  return member.isAvoided && member.isUnreachable
}

function betterOfTwo<T extends MemberLoad>(members: readonly T[]): T {
  const count = members.length
  const first = Math.floor(Math.random() * count)
  const a = members[first]!
  const b = members[(first + 1 + Math.floor(Math.random() * (count - 1))) % count]!
  if (isMuchSlower(a, b)) return byExpectedWait(b, a)
  if (isMuchSlower(b, a)) return byExpectedWait(a, b)
  return b.running < a.running ? b : a
}

function isMuchSlower(a: MemberLoad, b: MemberLoad): boolean {
  return b.latencyMs > 0 && a.latencyMs > SLOW_FACTOR * b.latencyMs + SLOW_MS
}

function byExpectedWait<T extends MemberLoad>(fast: T, slow: T): T {
  if ((slow.running + 1) * slow.latencyMs < (fast.running + 1) * fast.latencyMs) return slow
  slow.passOver()
  return fast
}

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
export function mix(value: number): number {
  const a = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  const b = Math.imul(a ^ (a >>> 13), 0xc2b2ae35)
  return (b ^ (b >>> 16)) >>> 0
}
