import { isProfileName, type ProfileName } from '../../records/profile.ts'
import { show } from '../../records/untrusted-values.ts'
import { coreLimits } from '../registry/limits.ts'
import type { Fence, Token } from './token.ts'
import { BadMessage, encodeToken, readNumber, readPeerId, readToken } from './wire-fields.ts'

/** One name that an actor wants or holds. */
export interface ClaimRequest {
  /** Unique within the actor. */
  readonly id: number
  readonly name: string
  /** Undefined until granted. */
  readonly fence: Fence | undefined
  /** Milliseconds waited so far. Durations are sent because clocks are not synchronised. */
  readonly waited: number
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
  /** The actor's profile. It uses no longer lease than that. Releases up to 0.2.0 send none. */
  readonly profile?: ProfileName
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
export interface Granted {
  readonly type: 'granted'
  readonly actor: string
  readonly life: number
  readonly round: number
  readonly arbiter: Token
  readonly answers: readonly Answer[]
  /** The claimant must not use a longer lease than this profile's. Releases up to 0.2.0 send none. */
  readonly profile?: ProfileName
}

/** A granted name. */
export interface Grant {
  readonly actor: string
  readonly life: number
  readonly id: number
  readonly name: string
  readonly fence: Fence
}

/** All grants of a leaving arbiter, sent to its successor before `handover`. */
export interface GrantHandover {
  readonly type: 'books'
  readonly token: Token
  readonly grants: readonly Grant[]
}

export function encodeGrantHandover({ type, token, grants }: GrantHandover): unknown {
  return {
    type,
    token: encodeToken(token),
    grants: grants.map(({ actor, life, id, name, fence }) => [actor, life, id, name, encodeFence(fence)]),
  }
}

/** @throws BadMessage */
export function readGrantHandover(fields: Record<string, unknown>): GrantHandover {
  const grants = readList('grants', fields['grants'], coreLimits.handedClaims)
  return { type: 'books', token: readToken(fields['token']), grants: grants.map(readGrant) }
}

export function encodeClaims({ wants, ...rest }: Claims): unknown {
  return { ...rest, wants: wants.map(({ id, name, fence, waited }) => [id, name, encodeFence(fence), waited]) }
}

/** @throws BadMessage */
export function readClaims(fields: Record<string, unknown>): Claims {
  return {
    type: 'claims',
    ...readHead(fields),
    wants: readList('wants', fields['wants'], coreLimits.claimsPerActor).map(readRequest),
  }
}

export function encodeGranted({ arbiter, answers, ...rest }: Granted): unknown {
  return { ...rest, arbiter: encodeToken(arbiter), answers: answers.map(encodeAnswer) }
}

/** @throws BadMessage */
export function readGranted(fields: Record<string, unknown>): Granted {
  return {
    type: 'granted',
    ...readHead(fields),
    arbiter: readToken(fields['arbiter']),
    answers: readList('answers', fields['answers'], coreLimits.claimsPerActor).map(readAnswer),
  }
}

function readHead(fields: Record<string, unknown>): Pick<Claims, 'actor' | 'life' | 'round' | 'profile'> {
  const { profile } = fields
  return {
    ...(isProfileName(profile) ? { profile } : {}),
    actor: readPeerId('actor', fields['actor']),
    life: readNumber('life', fields['life']),
    round: readNumber('round', fields['round']),
  }
}

function readList(field: string, value: unknown, most: number): unknown[][] {
  if (!Array.isArray(value)) throw new BadMessage(`${field} is ${show(value)}`)
  if (value.length > most) throw new BadMessage(`it has ${value.length} ${field}, more than ${most}`)
  return (value as unknown[]).map((item) => {
    if (!Array.isArray(item)) throw new BadMessage(`one of ${field} is ${show(item)}`)
    return item as unknown[]
  })
}

function readRequest([id, name, fence, waited]: unknown[]): ClaimRequest {
  return {
    id: readNumber('id', id),
    name: readName(name),
    fence: fence === null || fence === undefined ? undefined : readFence(fence),
    waited: Math.min(readNumber('waited', waited), coreLimits.age),
  }
}

function readGrant([actor, life, id, name, fence]: unknown[]): Grant {
  return {
    actor: readPeerId('a grant', actor),
    life: readNumber('life', life),
    id: readNumber('id', id),
    name: readName(name),
    fence: readFence(fence),
  }
}

function readName(value: unknown): string {
  if (typeof value !== 'string' || value === '' || value.length > coreLimits.claimName) {
    throw new BadMessage(`a claimed name is ${show(value)}, not 1 to ${coreLimits.claimName} characters`)
  }
  return value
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

function readAnswer([number, outcome, detail]: unknown[]): Answer {
  const id = readNumber('id', number)
  switch (outcome) {
    case 'held':
      return { id, outcome, fence: readFence(detail) }
    case 'waits':
    case 'lost':
      return { id, outcome, holder: detail === null ? null : readPeerId('a holder', detail) }
    case 'full':
      if (detail !== 'claims' && detail !== 'claimLine') throw new BadMessage(`a claim limit is ${show(detail)}`)
      return { id, outcome, limit: detail }
    default:
      throw new BadMessage(`an answer's outcome is ${show(outcome)}`)
  }
}

function encodeFence(fence: Fence | undefined): unknown {
  return fence === undefined ? null : [...encodeToken(fence), fence.serial]
}

function readFence(value: unknown): Fence {
  return { ...readToken(value), serial: readNumber('serial', (value as unknown[])[3]) }
}
