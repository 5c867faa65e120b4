// What each request needs. `decide` compares it with what the sender holds.
import { builtinId, type BuiltinName, isBuiltin } from '../functions/builtins.ts'
import { CALL, CANCEL, CANCEL_ACTOR, DESCRIBE, KINSHIP, type LaneRequest, STATS } from '../wire/protocol.ts'
import { readBorrowedId } from './loan-ids.ts'
import type { Right } from './rights.ts'

/**
 * A right, or one of:
 *
 * - `nothing`: any connected peer, guests included
 * - `membership`: any member, for the mesh's own upkeep
 * - `membership or see`: discovery's state, which every member receives anyway
 * - `any call`: the right to call at least one function
 * - `own tree`: cannot be granted
 */
export type Need = Right | 'nothing' | 'membership' | 'membership or see' | 'any call' | 'own tree'

/** Requests on a lane. Replies and stream frames belong to a call, and have no effect without one. */
export const FRAME_NEEDS = {
  [CALL]: needsOfCall,
  /** It reaches only the sender's own calls. */
  [CANCEL]: 'nothing',
  [CANCEL_ACTOR]: 'end',
  /** The reply lists only the functions that the sender may call. */
  [DESCRIBE]: 'nothing',
  [STATS]: 'see',
  [KINSHIP]: 'nothing',
} as const satisfies Record<LaneRequest['type'], Need | typeof needsOfCall>

/** Arguments are untrusted. Malformed ones need the widest right. */
export const BUILTIN_NEEDS: Readonly<Record<BuiltinName, Need | ((args: readonly unknown[]) => Need[])>> = {
  ping: 'nothing',
  tree: 'see',
  vitals: 'see',
  look: 'membership or see',
  bans: 'membership or see',
  observe: ([request]) => needsOfObserver(request),
  setUp: 'own tree',
  openJournal: 'own tree',
  batch: 'own tree',
  setLogLevel: 'level',
  endChild: 'end',
  kill: 'end',
  drain: 'end',
  useService: 'any call',
  // These two only report on the sender itself.
  memberDraining: 'membership',
  witness: 'membership',
  // A placement's id is known only to its hosting root and its owner.
  vouch: 'membership',
  disown: 'membership',
  // These three answer only a parent, owner or child, which may be on another host.
  drainTree: 'membership',
  debugEnrol: 'membership',
  grantUpdate: 'membership',
  debug: 'debug',
  debugChild: 'debug',
  debugHold: 'debug',
  historyList: 'see',
  historyRead: 'see',
  historyBytes: 'see',
  historyCopy: 'membership',
  chaosStatus: 'chaos',
  chaosFault: 'chaos',
  chaosLinks: 'chaos',
  // Roots send many topics in one call, so the router decides on each topic.
  topicInterest: 'membership',
  topicDeliver: 'membership',
  topicRefused: 'membership',
  publish: ([publications]) =>
    Array.isArray(publications) && publications.length > 0
      ? Array.from(publications, (one): Need => `publish ${targetOf(Array.isArray(one) ? one[0] : undefined)}`)
      : ['membership'],
  subscribe: ([topic]) => [`subscribe ${targetOf(topic).normalize()}`],
  // Grants and revocations are signed, so anyone may carry them.
  grantOffer: 'membership',
  grantRevocations: 'membership',
  grantList: 'see',
  grantRevokeGuest: () => ['membership', 'end'],
  checkCall: ([functionId]) => [`call ${targetOf(functionId)}`],
  call: needsOfWrappedCall,
  stream: needsOfWrappedCall,
}

/** Everything that a CALL of any kind needs. It does not depend on whether the function exists. */
export function needsOfCall(functionId: string, args: readonly unknown[]): Need[] {
  // The lent portal makes its own decision.
  if (readBorrowedId(functionId) !== undefined) return ['membership']
  if (!isBuiltin(functionId)) return [`call ${functionId}`]
  const name = functionId.slice(functionId.indexOf('#') + 1)
  const need = Object.hasOwn(BUILTIN_NEEDS, name) ? BUILTIN_NEEDS[name as BuiltinName] : 'own tree'
  return typeof need === 'function' ? need(args) : [need]
}

/** Whether {@link needsOfCall} reads the arguments. Any other call can be refused before they are decoded. */
export function needsArguments(functionId: string): boolean {
  if (!isBuiltin(functionId)) return false
  return typeof BUILTIN_NEEDS[functionId.slice(functionId.indexOf('#') + 1) as BuiltinName] === 'function'
}

/** Whether this is a built-in through which `portal.invoke` calls an exposed function. */
export function isInvoke(functionId: string): boolean {
  return functionId === builtinId('call') || functionId === builtinId('stream')
}

function needsOfWrappedCall([functionId, _as, ...args]: readonly unknown[]): Need[] {
  if (isInvoke(targetOf(functionId))) return ['own tree']
  const needs = needsOfCall(targetOf(functionId), args)
  // The wrapper emits an event, which a peer without rights must not be able to cause.
  return needs.map((need) => (need === 'nothing' || need.startsWith('membership') ? 'own tree' : need))
}

function needsOfObserver(request: unknown): Need[] {
  const { events, level, discovery } = (request ?? {}) as Record<string, unknown>
  if (level === 'silent') return [events === false ? 'membership or see' : 'see']
  return events === false && discovery !== true ? ['logs'] : ['see', 'logs']
}

function targetOf(value: unknown): string {
  return typeof value === 'string' ? value : '*'
}
