import type { ProfileName } from '../../records/profile.ts'
import { encodeToken } from './election-messages.ts'
import type { Fence, Token } from './token.ts'

/** One name that an actor wants or holds. */
export interface ClaimRequest {
  /** Unique within the actor. */
  readonly id: number
  readonly name: string
  /** Undefined until granted. */
  readonly fence: Fence | undefined
  /** Milliseconds waited so far. Durations are sent because clocks are not synchronised. */
  readonly waited: number
  /** Only with `replicas`. */
  readonly replica?: ReplicaRequest | undefined
}

/** A holder's request for votes. */
export interface VoteRequest {
  readonly fence: Fence
  /** When it was made, on the holder's clock. */
  readonly at: number
  /** The holder's, which sets the length of the promise. */
  readonly profile: ProfileName
}

/** What a caller with `replicas` adds to its claim. See `leases/replicas.ts`. */
export interface ReplicaRequest {
  readonly replicas: number
  /** Its own request, once it was granted the name. */
  readonly asks?: VoteRequest | undefined
  /** The last request that it has voted for. */
  readonly backs?: VoteRequest | undefined
}

/** The arbiter's count for a claim with `replicas`. */
export interface Tally {
  readonly id: number
  /** The highest number that a caller has given. */
  readonly replicas: number
  /** The actors that claim the name with `replicas`. */
  readonly callers: number
  /** The holder's latest request. */
  readonly asks?: VoteRequest | undefined
  /** A majority has voted for the holder's request of this time, or for a later one. */
  readonly backedAt?: number | undefined
  /** The holder that this caller has voted for, if that has released the name. */
  readonly released?: Fence | undefined
  /** A caller with another number than this one's, or with none. */
  readonly differs?: { readonly actor: string; readonly replicas?: number | undefined } | undefined
}

/**
 * A renewal: all names that an actor wants or holds, sent through its parents to the arbiter. Omitted names are
 * released.
 */
export interface Claims {
  readonly type: 'claims'
  readonly actor: string
  /** The actor's incarnation at boot, which identifies its process. */
  readonly life: number
  /** Sequence number. A renewal replaces all earlier ones. */
  readonly round: number
  readonly wants: readonly ClaimRequest[]
  /** The actor's profile. It uses no longer lease than that. */
  readonly profile: ProfileName
}

/** The arbiter's decision on one claim. */
export type Answer =
  | { readonly id: number; readonly outcome: 'held'; readonly fence: Fence }
  /** `holder` is a peer id, or null during the arbiter's grace period. */
  | { readonly id: number; readonly outcome: 'waits'; readonly holder: string | null }
  /** Another actor holds the name with a higher fence. */
  | { readonly id: number; readonly outcome: 'lost'; readonly holder: string | null }
  | { readonly id: number; readonly outcome: 'full'; readonly limit: ClaimLimit }

/** The limit that a claim exceeded. */
export type ClaimLimit = 'claims' | 'claimLine'

/** The arbiter's reply to an actor's latest renewal, returned along the same route. */
export interface ClaimAnswers {
  readonly type: 'granted'
  readonly actor: string
  readonly life: number
  readonly round: number
  readonly arbiter: Token
  readonly answers: readonly Answer[]
  /** The claimant must not use a longer lease than this profile's. */
  readonly profile: ProfileName
  /** One for each claim with `replicas`. Absent if there is no such claim. */
  readonly tallies?: readonly Tally[] | undefined
}

/** A granted name. */
export interface ClaimHolder {
  readonly actor: string
  readonly life: number
  readonly id: number
  readonly name: string
  readonly fence: Fence
  /** The holder's last renewal, and its part with `replicas`. */
  readonly round: number
  readonly replica?: ReplicaRequest | undefined
}

/** All grants of a leaving arbiter, sent to its successor before `handover`. */
export interface ClaimHandover {
  readonly type: 'books'
  readonly token: Token
  readonly grants: readonly ClaimHolder[]
  /** The last fences with `replicas` whose holders have released the name. */
  readonly released: readonly Fence[]
  /** What is left of its grace period, in milliseconds. */
  readonly openIn?: number | undefined
  /** The milliseconds until no work of `runOnArbiter` can be running. Default: a lease. */
  readonly clearIn?: number | undefined
}

export function encodeClaimHandover({ token, grants, ...rest }: ClaimHandover): unknown {
  return {
    ...rest,
    token: encodeToken(token),
    grants: grants.map(encodeGrant),
  }
}

function encodeGrant({ actor, life, id, name, fence, round, replica }: ClaimHolder): unknown {
  return [actor, life, id, name, encodeFence(fence), round, replica ?? null]
}

export function encodeClaims({ wants, ...rest }: Claims): unknown {
  return { ...rest, wants: wants.map(encodeWant) }
}

function encodeWant({ id, name, fence, waited, replica }: ClaimRequest): unknown {
  return [id, name, encodeFence(fence), waited, ...(replica === undefined ? [] : [replica])]
}

export function encodeClaimAnswers({ arbiter, answers, ...rest }: ClaimAnswers): unknown {
  // The last release requires `missing`.
  return { ...rest, arbiter: encodeToken(arbiter), answers: answers.map(encodeAnswer), missing: null }
}

function encodeAnswer(answer: Answer): unknown {
  const { id, outcome } = answer
  switch (outcome) {
    case 'held':
      return [id, outcome, encodeFence(answer.fence)]
    case 'waits':
    case 'lost':
      return [id, outcome, answer.holder]
    case 'full':
      return [id, outcome, answer.limit]
  }
}

function encodeFence(fence: Fence | undefined): unknown {
  if (fence === undefined) return null
  return [...encodeToken(fence), fence.serial, fence.offset]
}
