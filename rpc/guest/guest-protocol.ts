// What a guest and its gateway add to the call protocol; see docs/internals/protocol.md. Browsers run this file too.
import {
  type ActorRef,
  Cancelled,
  GreenroomError,
  ProtocolError,
  type RemoteActorError,
} from '../../node/errors/errors.ts'
import { FrameStream } from '../wire/frame-stream.ts'
import type { Wire } from '../wire/wire.ts'
import type { GuestInvitation } from './guest-invitation.ts'

export const GUEST_PROTOCOL = '/greenroom/guest/1'
export const WATCHES_PROTOCOL = '/greenroom/watches/1'

/** The origin of a gateway's own errors on a user's connection, which has no peer ids. */
export const USERS_GATEWAY: ActorRef = { name: 'the service', id: 'gateway' }

/** Functions that only a gateway serves. */
export const GATEWAY_FUNCTIONS = {
  directory: 'greenroom#directory',
  reach: 'greenroom#reach',
  describe: 'greenroom#describe',
  stats: 'greenroom#stats',
  cancelActor: 'greenroom#cancelActor',
} as const

/** The route of a page's call that the gateway sends to its key's replica, in the page's order. */
export const IN_ORDER: ActorRef = { name: 'the gateway', id: 'in-order' }

const BY_NAME = 'name:'

/** What an invitation allows, according to the gateway. */
export interface Welcome {
  readonly can: readonly string[]
  /** Milliseconds since the epoch. */
  readonly expires: number
}

/** Sent with each welcome. The last release's pages use {@link WATCHES_PROTOCOL} and {@link IN_ORDER} only if it says so. */
export const GATEWAY_ABILITIES = { sharesWatches: true, keepsOrder: true } as const

/** The first message to a user's page, as JSON. That turns an `expires` of Infinity into null. */
export type UserGreeting =
  | readonly ['welcome', { mesh: string; user: string; can: readonly string[]; expires: number | null }]
  | readonly ['refused', code: string, message: string]

/** An actor by its peer id, or the oldest actor of a name. */
export type Route = { readonly id: string } | { readonly name: string }

/** Returns the function id under which a gateway forwards a call to an actor. */
export function routed(functionId: string, to: Route): string {
  return `${functionId}@${'id' in to ? to.id : BY_NAME + encodeURIComponent(to.name)}`
}

export function isInOrder(to: Route | undefined): boolean {
  return to !== undefined && 'id' in to && to.id === IN_ORDER.id
}

/** Reverses {@link routed}. A call without a route is for the gateway itself. */
export function readRouted(text: string): { readonly functionId: string; readonly to?: Route } {
  const at = text.lastIndexOf('@')
  if (at === -1) return { functionId: text }
  const [functionId, to] = [text.slice(0, at), text.slice(at + 1)]
  return {
    functionId,
    to: to.startsWith(BY_NAME) ? { name: decodeURIComponent(to.slice(BY_NAME.length)) } : { id: to },
  }
}

/** A gateway reports what a member would have noticed by itself, such as a death. Calls handle cancels as usual. */
export function unwrapFailuresOf(gatewayId: string): (error: RemoteActorError) => unknown {
  return (error) => (error.origin.id === gatewayId && !(error.cause instanceof Cancelled) ? error.cause : error)
}

/**
 * Presents an invitation on a new stream of {@link GUEST_PROTOCOL}. Abort the wire to stop waiting.
 *
 * @param name the guest's name in the gateway's log and history
 * @throws GreenroomError `INVITATION_REFUSED`, which is final, or `GATEWAY_BUSY`
 */
export async function greet(wire: Wire, { mesh, id, token }: GuestInvitation, name: string): Promise<Welcome> {
  const reply = Promise.withResolvers<unknown>()
  const frames = new FrameStream(wire, {
    onFrame: reply.resolve,
    onClose: (error) => reply.reject(error ?? new ProtocolError('the gateway did not answer the invitation')),
  })
  frames.send([id, token, name])
  const frame = await reply.promise
  frames.close()
  const [outcome, detail, why] = Array.isArray(frame) ? (frame as unknown[]) : []
  if (outcome === 'welcome') return detail as Welcome
  if (typeof why !== 'string') throw new ProtocolError("the gateway's answer is malformed")
  if (detail === 'GATEWAY_BUSY')
    throw new GreenroomError('GATEWAY_BUSY', `the gateway of mesh '${mesh}' is busy: ${why}`)
  throw new GreenroomError('INVITATION_REFUSED', `mesh '${mesh}' refused the invitation: ${why}`)
}

/** Whether the gateway was reached, and did not admit the guest. */
export function isRefusal(error: unknown): error is GreenroomError {
  return error instanceof GreenroomError && ['INVITATION_REFUSED', 'LOGIN_REFUSED', 'GATEWAY_BUSY'].includes(error.code)
}
