// The handlers of the built-ins that members use to observe and control an actor.
import { hostname } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { type OperatorAction, type Operator, type ActorEvent, eventText } from '../../node/actor/actor-events.ts'
import { type ActorRef, Cancelled, GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { setLogLevel } from '../../node/actor/log.ts'
import { because } from '../../node/history/causes.ts'
import { bannedMemberOf } from '../../discovery/records/ban.ts'
import { keepRecentEvents, onDiscoveryEvent } from '../../discovery/lookup/events.ts'
import { takeSnapshot } from '../../discovery/lookup/inspect.ts'
import type { SnapshotOptions } from '../../discovery/shell/snapshot.ts'
import { serve } from '../../rpc/functions/define-builtin.ts'
import { CHECK_CALL, DRAIN, INVOKE, INVOKE_STREAM } from '../../rpc/builtins.ts'
import { BANS } from '../../discovery/admission/builtins.ts'
import { resetArbiter } from '../../discovery/arbiter/reset-arbiter.ts'
import { LOOK, RESET_ARBITER } from '../../discovery/shell/builtins.ts'
import { arbiterWorkers } from '../warn-idle-arbiter.ts'
import {
  DRAIN_TREE,
  END_CHILD,
  KILL,
  MEMBER_DRAINING,
  RUNS_ON_ARBITER,
  USE_SERVICE,
  WITNESS,
} from '../runtime/builtins.ts'
import { ERRORS, MAX_LISTED_ERRORS, OBSERVE, SET_LOG_LEVEL, TREE, VITALS } from '../events/builtins.ts'
import type { FunctionKind } from '../../rpc/functions/exposed.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import { readAuditCopy, sendAuditCopies } from '../runtime/cancel-requests.ts'
import type { Feature } from '../runtime/feature.ts'
import { MAX_TREE_CHILDREN } from '../events/actor-tree.ts'
import { requesterOf, EVENT_FLUSH_MS, readReason, showRequester } from '../runtime/requester.ts'
import { RuntimeState } from '../runtime/runtime-state.ts'
import { describeActor } from './describe-tree.ts'
import { isWanted, keyOf, latestOf, type Observed, type ObserveRequest, type RecallBounds } from '../events/observed.ts'
import { readVitalsOf } from './read-vitals.ts'
import { withoutErrorTexts } from './without-error-texts.ts'
import { vouchingBuiltins } from '../placement/vouching.ts'
import { toCancelled, whyOf } from '../../node/errors/why-code.ts'
import { setupBuiltin } from '../spawn/serve-setup.ts'

/** Default timeout for descendants to return their history. */
const RECALL_TIMEOUT_MS = 1_000

/** A root's recent events of the mesh. */
const meshNews = new RuntimeState<ReturnType<typeof keepRecentEvents>>()

export const core: Feature = {
  start: (_settings, { options }) =>
    options.parent === undefined && {
      afterJoin: (runtime) => meshNews.set(runtime, keepRecentEvents(runtime.discovery)),
    },
  builtins: [
    serve(TREE, (runtime, _peer, timeoutMs) => describeActor(runtime, { timeoutMs, children: MAX_TREE_CHILDREN })),
    serve(VITALS, async (runtime, peer, roundTripMs, brief) => {
      const vitals = await readVitalsOf(runtime, roundTripMs, brief)
      return runtime.rpc.peerHas(peer, 'logs') ? vitals : withoutErrorTexts(vitals)
    }),
    serve(ERRORS, ({ rpc, discovery }) =>
      rpc
        .errors()
        .slice(0, MAX_LISTED_ERRORS)
        .map(({ peer, ...error }) => ({
          ...error,
          caller: { name: discovery.state.registry.get(peer)?.name ?? '', id: peer },
        })),
    ),
    serve(LOOK, ({ discovery }, _peer, options) => takeSnapshot(discovery, (options ?? {}) as SnapshotOptions)),
    serve(RESET_ARBITER, ({ discovery }) => resetArbiter(discovery)),
    serve(BANS, ({ options }) => options.files?.ledger.banned.map(bannedMemberOf) ?? []),
    serve(OBSERVE, (runtime, _peer, request) => observe(runtime, request)),
    serve(SET_LOG_LEVEL, (runtime, peer, level, forMs, as) => {
      note(runtime, 'logLevel', requesterOf(runtime.discovery, peer, as), { what: level })
      setLogLevel(level, forMs)
      runtime.children.setLogLevel(level, forMs)
    }),
    serve(END_CHILD, async (runtime, peer, id, force, why, as) => {
      const { children, actor, discovery } = runtime
      const child = typeof id === 'string' ? children.find(id) : undefined
      if (child === undefined) throw new GreenroomError('NO_CHILD', `${actor.name} has no child with that peer id`)
      const by = requesterOf(discovery, peer, as)
      note(runtime, force ? 'kill' : 'cancel', by, { target: child, why })
      if (force) await child.destroy(showRequester(by), why)
      else await child.end(new Cancelled(showRequester(by), why))
    }),
    serve(KILL, async (runtime, peer, why, as) => {
      const { options, actor, rpc, discovery, history } = runtime
      if (options.ownsProcess !== true)
        throw new GreenroomError(
          'NOT_KILLED',
          `${actor.name} is part of a service that owns process ${process.pid}: cancel it, or kill that process on ${hostname()}`,
        )
      const act = note(runtime, 'kill', requesterOf(discovery, peer, as), { why })
      await Promise.all([sendAuditCopies(rpc, discovery, act), history?.flush()])
      setTimeout(() => process.kill(process.pid, 'SIGKILL'), EVENT_FLUSH_MS)
    }),
    serve(WITNESS, ({ events }, peer, act) => events.keep(readAuditCopy(peer, act))),
    serve(DRAIN, async (runtime, peer, drainMs, why, as) => {
      const { options, rpc, discovery, drain, scope } = runtime
      const by = requesterOf(discovery, peer, as)
      const reason = readReason(why)
      const act = note(runtime, 'drain', by, { why: reason })
      const audited = options.parent === undefined ? sendAuditCopies(rpc, discovery, act) : undefined
      const [isComplete] = await Promise.all([drain.run(drainMs), audited, delay(EVENT_FLUSH_MS)])
      drain.stopReason ??= because(toCancelled({ by: showRequester(by), ...whyOf('drained', reason) }), act)
      scope.cancel(drain.stopReason)
      return isComplete
    }),
    serve(DRAIN_TREE, async ({ options: { parent, owner }, actor, drain }, peer, drainMs, isLast) => {
      if (peer !== parent?.id && peer !== owner?.id)
        throw new InvalidArgument(`only the parent or owner of ${actor.name} may call drainTree`)
      if (!isLast) return await drain.prepare(drainMs)
      // When its host drains, the owner's tree stays, and has to call elsewhere like everyone else.
      return await drain.run(drainMs, owner !== undefined && peer !== owner.id ? 'all' : 'other trees')
    }),
    serve(USE_SERVICE, ({ drain }, peer) => drain.addCaller(peer)),
    serve(MEMBER_DRAINING, async ({ drain }, peer, isLast) => await drain.releasePeer(peer, isLast)),
    serve(RUNS_ON_ARBITER, ({ discovery }) => arbiterWorkers.has(discovery)),
    // The guard has done the work.
    serve(CHECK_CALL, () => {}),
    serve(INVOKE, invoke('value')),
    serve(INVOKE_STREAM, invoke<AsyncIterable<unknown>>('stream')),
    setupBuiltin,
    ...vouchingBuiltins,
  ],
}

/** Emits the event for an operator's request. */
function note(
  { events, actor }: ActorRuntime,
  act: OperatorAction,
  by: Operator,
  { target = actor, what, why }: { target?: ActorRef; what?: string; why?: string },
): ActorEvent {
  return events.emit({
    type: 'act',
    act,
    by,
    target: { name: target.name, id: target.id },
    ...(what === undefined ? {} : { what: eventText(what) }),
    ...(why === undefined ? {} : { why: eventText(why) }),
  })
}

function invoke<Result>(kind: FunctionKind) {
  return (runtime: ActorRuntime, peer: string, id: string, as: unknown, ...args: unknown[]): Result => {
    note(runtime, 'call', requesterOf(runtime.discovery, peer, as), { what: id })
    return runtime.rpc.perform(peer, id, kind, args) as Result
  }
}

/** Yields the requested history as the first batch, then live items. */
async function* observe(runtime: ActorRuntime, request: ObserveRequest): AsyncGenerator<readonly Observed[]> {
  const { observation } = runtime
  const news = meshNews.of(runtime)?.recent() ?? []
  const queue = observation.observe(request, request.below)
  const batches = queue.batches()
  const unlisten = request.discovery
    ? onDiscoveryEvent(runtime.discovery, (event) => queue.push({ discovery: event }))
    : undefined
  try {
    // The first batch confirms the subscription, so send it even when it is empty.
    if (request.recent === 0) yield []
    else {
      const bounds: RecallBounds = { timeoutMs: RECALL_TIMEOUT_MS, ...request, items: request.recent }
      const ofMesh = request.discovery ? news.map((event) => ({ discovery: event })) : []
      const wanted = ofMesh.filter((item) => isWanted(item, request))
      const before = latestOf([...(await observation.recall(bounds, request.below)), ...wanted], request.recent)
      yield before
      const known = new Set<string | undefined>(before.flatMap((item) => keyOf(item) ?? []))
      // Items that arrived while the history was gathered may be in the history too.
      const meanwhile = queue.takeAll().filter((item) => !known.has(keyOf(item)))
      if (meanwhile.length > 0) yield meanwhile
    }
    yield* batches
  } finally {
    unlisten?.()
    queue.close()
  }
}
