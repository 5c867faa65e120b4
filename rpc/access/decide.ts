import { NotGranted, RemoteActorError } from '../../node/errors/errors.ts'
import { shellQuote } from '../../node/system/shell-quote.ts'
import { MAX_FUNCTION_ID } from '../functions/exposed.ts'
import type { Need } from './needs.ts'
import { covers, type Right } from './rights.ts'

/** Rights whose source has been verified: a grant, or a guest's invitation. */
export interface Permit {
  readonly id: string
  readonly can: readonly Right[]
  /** Epoch milliseconds. */
  readonly expires: number
  /** Why it has ended early, such as `was revoked by ops`. */
  readonly ended?: string | undefined
}

/** The sender of a request. */
export interface Principal<P extends Permit = Permit> {
  readonly role: 'own tree' | 'member' | 'guest'
  readonly permits: readonly P[]
}

/** `permit` is the one that allows the request, or that would have if it had not ended. */
export interface Decision<P extends Permit = Permit> {
  readonly allowed: boolean
  readonly permit?: P | undefined
}

/** Makes every access decision, for members and guests. @param now epoch milliseconds */
export function decide<P extends Permit>({ role, permits }: Principal<P>, need: Need, now: number): Decision<P> {
  if (role === 'own tree' || need === 'nothing') return { allowed: true }
  if (need === 'own tree') return { allowed: false }
  if (need === 'membership') return { allowed: role === 'member' }
  if (need === 'membership or see') return role === 'member' ? { allowed: true } : decide({ role, permits }, 'see', now)
  const matching = permits
    .filter(({ can }) => can.some((right) => (need === 'any call' ? right.startsWith('call ') : covers(right, need))))
    .sort((a, b) => b.expires - a.expires)
  const valid = matching.find(({ expires, ended }) => ended === undefined && now < expires)
  return { allowed: valid !== undefined, permit: valid ?? matching[0] }
}

/**
 * Explains a refusal. It repeats only what the sender asked for and showed, so it reveals nothing that exists.
 *
 * @param cure says how to get a right, which it receives quoted for a shell
 */
export function refusal(need: Need, { permit }: Decision, cure: (quotedRight: string) => string): NotGranted {
  if (need === 'own tree' || need === 'membership') {
    const who = need === 'own tree' ? "the actor's own tree" : 'members of the mesh'
    return new NotGranted(undefined, `only ${who} may make this request, and no grant allows it`)
  }
  if (need === 'membership or see') need = 'see'
  const right = need === 'any call' ? 'call *' : need.slice(0, 'subscribe '.length + MAX_FUNCTION_ID)
  const quoted = shellQuote(right)
  const nearest =
    permit === undefined
      ? ''
      : ` (grant ${permit.id} ${permit.ended ?? `expired at ${new Date(permit.expires).toISOString()}`})`
  return new NotGranted(right, `the right ${quoted} is missing${nearest}: ${cure(quoted)}`)
}

/** Whether a call failed for lack of a right, here or in the callee. */
export function isNotGranted(error: unknown): boolean {
  return (error instanceof RemoteActorError ? error.cause : error) instanceof NotGranted
}
