import { checkActorName } from '../../node/input/actor-name.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { type ActorRef, DeadlineExceeded, InvalidArgument, LimitExceeded } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../../node/input/read-options.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { type TraceSpan, type Tracing, tracing } from '../../node/scopes/tracing.ts'
import {
  checkRelayed,
  failAfterUnlessZero,
  type Outcome,
  type RelayedCall,
  settled,
  MAX_RELAY_TARGETS,
} from '../../rpc/callee/broadcast-relay.ts'
import { traced } from '../../rpc/tracing/call-span.ts'
import { type AnyFunction, exposedFunction } from '../../rpc/functions/exposed.ts'
import { DEADLINE_SKEW_MS } from '../../rpc/caller/pending-call.ts'
import { isNotGranted } from '../../rpc/access/decide.ts'
import { wasRefused } from '../../rpc/caller/refusals.ts'
import { takeArguments } from '../../rpc/caller/take-arguments.ts'
import { isStream } from '../../rpc/streams/stream-sources.ts'
import { targetOf } from '../records/actor-info.ts'
import { currentDiscovery, type Discovery, type Directory } from '../shell/discovery.ts'
import { checkGroup } from '../records/metadata.ts'
import { FIND_OPTIONS, inGroup, type Selection, select, selectionOf, type Where } from './selection.ts'
import type { Registry } from '../core/registry/registry.ts'
import type { ActorRecord } from '../records/record.ts'
import { trackCall } from '../../node/scopes/open-work.ts'
import { interceptorsFor } from '../../rpc/functions/intercept.ts'

/**
 * The recipients of a broadcast. Give at least one of `name`, `group` and `where`; an actor must match all given.
 *
 * @options
 */
export interface BroadcastTo {
  /** The actors of this name. Default: any. */
  readonly name?: string
  /** The actors in this group. Default: any. */
  readonly group?: string
  /** Selects actors. Default: all. */
  readonly where?: Where
  /** Timeout per actor in milliseconds, 1 to 2^31-1; default none. An actor that takes longer is `rejected`. */
  readonly timeoutMs?: Milliseconds
}

const BROADCAST_OPTIONS: OptionTypes<BroadcastTo> = {
  name: option.checkedBy(checkActorName),
  group: option.checkedBy<string>(checkGroup),
  ...FIND_OPTIONS,
  timeoutMs: option.orDuration(option.integer(1, MAX_TIMEOUT_MS)),
}

/** One actor's result of a broadcast. */
export type BroadcastOutcome<T> = { readonly actor: ActorRef } & (
  | { readonly status: 'fulfilled'; readonly value: T }
  | { readonly status: 'rejected'; readonly reason: unknown }
)

/** `never` for streaming functions, so that the compiler rejects them. */
type ReturnsValue<F extends AnyFunction> = [ReturnType<F>] extends [never]
  ? unknown
  : ReturnType<F> extends AsyncIterable<unknown>
    ? never
    : unknown

/**
 * Calls an exposed function in every actor that matches a name, group or condition, including this actor. A cancel
 * point.
 *
 * Recipients are chosen when the broadcast starts. Recipients in the same remote tree share one message to their root,
 * which calls them and returns their outcomes together. Each actor applies its own allow-list. The scope's cancellation
 * and deadline apply to every call. An actor with a `send` interceptor calls each recipient directly.
 *
 * If a forwarding root dies before it answers, all its calls reject with `ActorDied`, although they may have run. The
 * results from one tree may total 64 MiB. To call the same few actors again and again, it is faster to keep their
 * portals.
 *
 * @param to an actor name or a selection; at most 10,000 actors
 * @param fn a function that returns one value; neither its result nor its arguments may be streams
 * @returns one outcome per actor, oldest first. Failed calls do not throw: `reason` is the error that a direct call
 *   would have thrown
 * @throws NotExposed when the function is not exposed in this process
 * @throws LimitExceeded when too many actors match, or too much data is already queued
 * @throws InvalidArgument naming the argument that is invalid or cannot be serialised; nothing is sent
 * @throws Cancelled when the scope is cancelled, after the calls have ended or the wait for them has timed out
 * @throws GreenroomError `NO_ACTOR` when no actor is running in this process
 * @example
 * ```ts
 * const outcomes = await broadcast({ group: 'caches', timeoutMs: 2_000 }, forget, 'users/7')
 * for (const { actor, status } of outcomes) if (status === 'rejected') console.warn(`${actor.name} may be stale`)
 * ```
 */
export async function broadcast<F extends AnyFunction>(
  to: string | BroadcastTo,
  fn: F & ReturnsValue<F>,
  ...args: Parameters<F>
): Promise<BroadcastOutcome<Awaited<ReturnType<F>>>[]> {
  const outcomes = await takeArguments(args, async (values) => await callEach(to, fn, values))
  return outcomes as BroadcastOutcome<Awaited<ReturnType<F>>>[]
}

async function callEach(to: string | BroadcastTo, fn: AnyFunction, args: readonly unknown[]): Promise<unknown[]> {
  const { id: functionId, kind } = exposedFunction(fn)
  if (kind === 'stream')
    throw new InvalidArgument(`${functionId} is a stream: a broadcast calls functions that return one value`)
  const { selection, timeoutMs } = readTo(to)
  for (const [index, arg] of args.entries())
    if (isStream(arg)) throw new InvalidArgument(`args[${index}] is a stream, which a broadcast cannot send`)
  checkRelayed(args)
  const discovery = currentDiscovery()
  const { registry } = discovery.state
  const records = recipientsOf(discovery.directory, selection)
  const interceptors = interceptorsFor('send', functionId, currentScope())
  // Interceptors decide for each recipient, so those cannot share a message.
  const parts =
    interceptors === undefined ? partsOf(registry, discovery.root, records) : records.map((one) => ({ actors: [one] }))
  const outcomes = new Map<string, Outcome>()
  const call = { functionId, args, timeoutMs, interceptors }
  const callAll = async (): Promise<unknown> =>
    await Promise.all(parts.map(async (part) => await perform(discovery, part, call, outcomes)))
  const calls =
    tracing === undefined ? callAll() : traced(broadcastSpan(tracing, functionId, discovery, records.length), callAll)
  await trackCall(currentScope(), `broadcasting ${functionId}`, calls)
  // The caller's own cancellation is thrown, not reported as outcomes.
  currentScope().throwIfCancelled()
  return records.map(({ name, peerId }) => ({ actor: { name, id: peerId }, ...outcomes.get(peerId) }))
}

function broadcastSpan(by: Tracing, functionId: string, { self }: Discovery, actors: number): TraceSpan {
  return by.start('broadcast', {
    kind: 'internal',
    attributes: {
      'rpc.system.name': 'greenroom',
      'rpc.method': functionId,
      'greenroom.actor.name': self.name,
      'greenroom.actor.id': self.id,
      'greenroom.broadcast.actors': actors,
    },
  })
}

async function perform(
  { rpc }: Discovery,
  { root, actors }: Part,
  call: RelayedCall,
  outcomes: Map<string, Outcome>,
): Promise<void> {
  const callDirectly = async (some: Part['actors']): Promise<void> => {
    await Promise.all(
      some.map(async (actor) => outcomes.set(actor.peerId, await settled(rpc.callThrottled(targetOf(actor), call)))),
    )
  }
  if (root === undefined) return await callDirectly(actors)
  const ids = actors.map(({ peerId }) => peerId)
  const { timeoutMs } = call
  try {
    // The root enforces each call's timeout. This one covers a root that does not answer.
    const limitMs = timeoutMs > 0 ? Math.min(MAX_TIMEOUT_MS, timeoutMs + DEADLINE_SKEW_MS) : 0
    const all = await failAfterUnlessZero(limitMs, async () => await rpc.relay(targetOf(root), ids, call))
    if (all === undefined) return await callDirectly(actors)
    for (const [index, outcome] of all.entries()) outcomes.set(ids[index]!, outcome)
  } catch (error) {
    const late = error instanceof DeadlineExceeded && timeoutMs > 0
    const reason = late ? new DeadlineExceeded(timeoutMs, `calling ${call.functionId} through ${root.name}`) : error
    for (const id of ids) outcomes.set(id, { status: 'rejected', reason })
  }
  // A placed actor honours its owner's grants, which its hosting root does not know.
  await callDirectly(actors.filter(({ peerId }) => lacksGrant(outcomes.get(peerId))))
}

function lacksGrant(outcome: Outcome | undefined): boolean {
  return outcome?.status === 'rejected' && wasRefused(outcome.reason) && isNotGranted(outcome.reason)
}

function readTo(to: string | BroadcastTo): { readonly selection: Selection; readonly timeoutMs: number } {
  if (typeof to === 'string') return { selection: selectionOf(to), timeoutMs: 0 }
  if (typeof to !== 'object' || to === null)
    throw new InvalidArgument(`a broadcast's recipients must be a name or { name, group, where }, got ${showGiven(to)}`)
  const { name, group, where, timeoutMs = 0 } = readOptions('a broadcast', to, BROADCAST_OPTIONS)
  if (name === undefined && group === undefined && where === undefined)
    throw new InvalidArgument('a broadcast needs a name, a group or a condition to select its recipients')
  const selection = selectionOf(name, where === undefined ? undefined : { where })
  return { selection: group === undefined ? selection : inGroup(selection, group), timeoutMs }
}

/** Recipients of one broadcast. @limit Calls */
export const MAX_BROADCAST_ACTORS = 10_000

/** The recipients of one message. */
export interface Part {
  /** The root that relays the call; absent for a direct call to a single actor. */
  readonly root?: ActorRecord
  readonly actors: readonly ActorRecord[]
}

/** The recipients of a broadcast, oldest first. @throws LimitExceeded when there are too many */
export function recipientsOf(registry: Directory, selection: Selection): readonly ActorRecord[] {
  const records = select(registry, selection)
  if (records.length <= MAX_BROADCAST_ACTORS) return records
  throw new LimitExceeded(
    'MAX_BROADCAST_ACTORS',
    `${records.length} actors are selected: narrow the selection with 'where'`,
  )
}

/**
 * Groups recipients into one message per tree, sent to its root. Actors in the caller's own tree, and a tree's only
 * recipient, are called directly because relaying would save nothing.
 */
export function partsOf(registry: Registry, ownRoot: string, records: readonly ActorRecord[]): Part[] {
  const parts: Part[] = []
  for (const [rootId, actors] of Map.groupBy(records, ({ root }) => root)) {
    const root = registry.get(rootId)
    if (root === undefined || rootId === ownRoot || actors.length === 1) {
      for (const actor of actors) parts.push({ actors: [actor] })
      continue
    }
    for (let from = 0; from < actors.length; from += MAX_RELAY_TARGETS)
      parts.push({ root, actors: actors.slice(from, from + MAX_RELAY_TARGETS) })
  }
  return parts
}
