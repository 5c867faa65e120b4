import type { SnapshotOptions } from '../../discovery/shell/snapshot.ts'
import { ActorDied, type ActorRef, InvalidArgument, NotGranted } from '../../node/errors/errors.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { FRAME_NEEDS, type Need } from '../../rpc/access/needs.ts'
import { CALL_BY_ID, OPEN_CONTEXT, type Portal } from '../../rpc/caller/portal.ts'
import { decode, encode } from '../../rpc/codec/codec.ts'
import { type HeapMeter, MAX_UNCHECKED_BYTES, SMALL_VALUE_BYTES } from '../../rpc/codec/heap-budget.ts'
import { splitList } from '../../rpc/codec/skip-value.ts'
import { transferable } from '../../rpc/codec/transferable.ts'
import { Encoded } from '../../rpc/codec/value-writer.ts'
import { isBuiltin } from '../../rpc/functions/define-builtin.ts'
import { isInvoke, PING } from '../../rpc/builtins.ts'
import { LOOK } from '../../discovery/shell/builtins.ts'
import type { ActorVitals } from '../../nursery/events/actor-vitals.ts'
import { VITALS } from '../../nursery/events/builtins.ts'
import { withoutErrorTexts } from '../../nursery/inspect/without-error-texts.ts'
import { USE_SERVICE } from '../../nursery/runtime/builtins.ts'
import { GATEWAY_FUNCTIONS, isInOrder, type Route } from '../../rpc/guest/guest-protocol.ts'
import { type Context, forwardContext } from '../../rpc/streams/context.ts'
import { type CallKind, CANCEL_ACTOR, DESCRIBE, STATS } from '../../rpc/wire/protocol.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { readReason } from '../../nursery/runtime/requester.ts'
import type { GuestAccess } from './guest-access.ts'
import { guestEntities } from './guest-entities.ts'
import type { GuestView } from './guest-view.ts'
import { screenReply, screenValue } from './screen-errors.ts'
import type { Upstream, Upstreams } from './upstream.ts'

/** One admitted connection. */
export interface GuestSession {
  readonly runtime: ActorRuntime
  /** Its calls and watches run in it. */
  readonly scope: CancelScope
  readonly gateway: ActorRef
  readonly guest: ActorRef
  readonly account: GuestAccess
  readonly view: GuestView
  readonly upstreams: Upstreams
  /** The actors that this guest calls through a service. */
  readonly services: WeakSet<Upstream>
  readonly commits: OwnCommits
}

/** The successful calls of a connection on the route `IN_ORDER`, which its watches must show. */
interface OwnCommits {
  count: number
  watches?: { refresh(functionId: string, key: string): void }
}

export interface GuestRequest {
  readonly functionId: string
  readonly kind: CallKind
  readonly to?: Route | undefined
}

/** How to carry out a request that is allowed. */
export interface Plan {
  /** Undefined if the gateway answers by itself. */
  readonly upstream?: Upstream
  /** Whether it counts against the actor's limit on built-in calls. */
  readonly isBuiltin?: boolean
  /** Returns a promise, or an async iterable for a stream. */
  readonly run: (args: unknown[]) => unknown
}

/** The built-ins that the gateway's root serves for a guest. Their declarations are in the layer above. */
export const TOPICS = { publish: 'greenroom#publish', subscribe: 'greenroom#subscribe' } as const

/** The only built-ins for a user. Others could run a function without naming the user, as a pool's batch does. */
const USERS_BUILTINS: ReadonlySet<string> = new Set([
  PING.id,
  GATEWAY_FUNCTIONS.directory,
  GATEWAY_FUNCTIONS.describe,
  ...Object.values(TOPICS),
])

/** Rights that change the mesh, so their use is recorded. */
const ACTS: ReadonlySet<Need> = new Set(['end', 'level', 'chaos'])

/** The needs of the gateway's own functions. Three stand for lane frames, which cannot name an actor. */
const GATEWAY_NEEDS: Readonly<Record<(typeof GATEWAY_FUNCTIONS)[keyof typeof GATEWAY_FUNCTIONS], Need>> = {
  [GATEWAY_FUNCTIONS.directory]: 'nothing',
  [GATEWAY_FUNCTIONS.reach]: 'nothing',
  [GATEWAY_FUNCTIONS.describe]: FRAME_NEEDS[DESCRIBE],
  [GATEWAY_FUNCTIONS.stats]: FRAME_NEEDS[STATS],
  [GATEWAY_FUNCTIONS.cancelActor]: FRAME_NEEDS[CANCEL_ACTOR],
}

/** Checks what can be checked without the arguments, and returns the heap bytes that they may take. @throws NotGranted */
export function screenRequest({ runtime, account, guest }: GuestSession, functionId: string): number {
  checkFunction(account, functionId)
  if (!runtime.rpc.builtins.needsArguments(functionId))
    for (const need of needsOf(runtime, functionId, [])) account.require(need, guest)
  const callsActor = !isBuiltin(functionId) || (isInvoke(functionId) && account.allows('any call'))
  return callsActor ? Infinity : MAX_UNCHECKED_BYTES
}

/** Checks the guest's rights, and only then looks for the actor. @throws NotGranted */
export function planRequest(session: GuestSession, request: GuestRequest, args: readonly unknown[]): Plan {
  const { runtime, account, guest, view, upstreams } = session
  const { functionId, kind, to } = request
  checkFunction(account, functionId)
  // A context's arguments are shifted by one, so the wrong ones would be checked.
  if (kind === 'context' && isBuiltin(functionId)) throw new InvalidArgument('a built-in function is not a context')
  const needs = needsOf(runtime, functionId, args)
  for (const need of needs) account.require(need, guest)
  if (isInvoke(functionId)) return planInvoke(session, request, args)
  const local = localAnswer(session, request)
  if (local !== undefined) return { run: local }
  if (upstreams.isRefusing && !isBuiltin(functionId))
    throw new ActorDied(session.gateway, 'it is draining; the call was not sent', { mayHaveRun: false, lost: true })
  if (isInOrder(to) && !isBuiltin(functionId)) return { run: ofKind(kind, 'value', callInOrder(session, functionId)) }
  if (account.user !== undefined && isForEntity(runtime, request)) return { run: entityCall(session, request) }
  const record = view.find(to ?? { id: runtime.self.id })
  const upstream = upstreams.of(record)
  if (needs.some((need) => ACTS.has(need)))
    account.record?.(guest, functionId, { name: record.name, id: record.peerId })
  if (functionId === USE_SERVICE.id) session.services.add(upstream)
  const isBrief = needs.every((need) => need === 'nothing' || need === 'any call')
  return { upstream, isBuiltin: isBuiltin(functionId) && !isBrief, run: forwarded(session, request, upstream) }
}

function checkFunction({ user }: GuestAccess, functionId: string): void {
  // A third part would name a user, or lend or use a portal with the gateway's authority.
  if (functionId.split('#', 3).length > 2) throw new InvalidArgument('a guest cannot pass portals: send a name instead')
  if (user !== undefined && isBuiltin(functionId) && !USERS_BUILTINS.has(functionId))
    throw new NotGranted(undefined, "a user's page cannot call built-in functions")
}

function isForEntity({ discovery }: ActorRuntime, { functionId, to }: GuestRequest): boolean {
  if (isBuiltin(functionId)) return false
  return to === undefined || isOfKind(discovery, functionId)
}

function isOfKind(discovery: ActorRuntime['discovery'], functionId: string): boolean {
  const [kind = ''] = functionId.split('#')
  return discovery.directory.members(`entity:${kind}`).some(({ modules }) => modules.includes(kind))
}

/** The gateway chooses the member for a user, whichever the page has named. */
function entityCall(session: GuestSession, { functionId, kind }: GuestRequest): Plan['run'] {
  const { runtime, account } = session
  const load = guestEntities.of(runtime)!
  if (kind === 'value') return async (args) => await (await load()).call(functionId, args)
  if (kind === 'stream' && functionId.endsWith('#$follow'))
    return async function* (args) {
      yield* offHeapItems(session, functionId, (await load()).followRun(functionId, args))
    }
  if (kind !== 'stream' || !functionId.endsWith('#$list'))
    throw new InvalidArgument(`a user cannot open ${functionId} as a ${kind}: use mesh.entity(kind, key)`)
  return async function* (args) {
    const { lists } = account.quota
    await lists.acquire(currentScope())
    try {
      yield* offHeapItems(session, functionId, (await load()).list(functionId, args))
    } finally {
      lists.release()
    }
  }
}

/** Returns the result with the number of this commit, or null if it is not the call's turn. */
function callInOrder({ runtime, commits }: GuestSession, functionId: string): Plan['run'] {
  const [kind] = functionId.split('#')
  return async (args) => {
    const entities = await guestEntities.of(runtime)!()
    const committed = await entities.callInOrder(functionId, args)
    if (committed === undefined) return null
    commits.count += 1
    commits.watches?.refresh(`${kind}#$watch`, committed.key)
    return [committed.value, commits.count]
  }
}

function needsOf({ rpc }: ActorRuntime, functionId: string, args: readonly unknown[]): Need[] {
  if (Object.hasOwn(GATEWAY_NEEDS, functionId)) return [GATEWAY_NEEDS[functionId as keyof typeof GATEWAY_NEEDS]]
  // Without `see`, the gateway answers `look` from the guest's view. Publishing nothing only flushes.
  const isFlush = functionId === TOPICS.publish && Array.isArray(args[0]) && args[0].length === 0
  return isFlush || functionId === LOOK.id ? ['nothing'] : rpc.builtins.needsOf(functionId, args)
}

/** `portal.invoke` becomes a plain call. The actor's event would name the gateway, so the gateway records the guest. */
function planInvoke(session: GuestSession, request: GuestRequest, [functionId]: readonly unknown[]): Plan {
  if (typeof functionId !== 'string' || isBuiltin(functionId))
    throw new InvalidArgument('a guest can invoke only exposed functions')
  const plan = planRequest(session, { ...request, functionId }, [])
  session.account.record?.(session.guest, request.functionId, plan.upstream?.portal)
  return { ...plan, run: (args) => plan.run(args.slice(2)) }
}

function localAnswer(session: GuestSession, { functionId, kind, to }: GuestRequest): Plan['run'] | undefined {
  const { runtime, account, gateway, view } = session
  switch (functionId) {
    case GATEWAY_FUNCTIONS.directory:
      return ofKind(kind, 'stream', () => view.directory())
    case TOPICS.subscribe:
      return ofKind(kind, 'stream', async function* (args) {
        for await (const item of runtime.rpc.builtins.runStream(functionId, runtime.self.id, args))
          yield item instanceof Encoded ? new Encoded(screenValue(account, 'a topic message', item.bytes)) : item
      })
    case TOPICS.publish:
      return ofKind(kind, 'value', async ([publications, flush]) => {
        // Roots pass batches on unread, and a malformed or huge one would fail in the subscribers.
        for (const [, batch] of publications as [string, Uint8Array][]) checkBatch(batch, account.quota.heap.meter())
        // A flush must report only its own publisher's refusals. A user's page never flushes.
        const publisher = account.user === undefined ? account.quota.id : gateway.id
        await runtime.rpc.builtins.run(functionId, publisher, [publications, flush])
      })
    case LOOK.id:
      if (account.allows('see')) return undefined
      return ofKind(kind, 'value', async ([options]) => view.snapshot(gateway, (options ?? {}) as SnapshotOptions))
    case PING.id:
    case GATEWAY_FUNCTIONS.reach:
      return to === undefined ? ofKind(kind, 'value', async () => {}) : undefined
    default:
      return undefined
  }
}

/** Decodes each message by itself, as the guests that subscribe will. @throws ProtocolError, LimitExceeded */
function checkBatch(batch: Uint8Array, meter: HeapMeter): void {
  const starts = splitList(batch)
  for (let i = 1; i < starts.length; i++) decode(batch.subarray(starts[i - 1], starts[i]), false, meter)
}

function forwarded(session: GuestSession, { functionId, kind }: GuestRequest, upstream: Upstream): Plan['run'] {
  const { runtime, account, guest } = session
  const { portal } = upstream
  switch (functionId) {
    case GATEWAY_FUNCTIONS.reach:
      return ofKind(kind, 'value', () => runtime.rpc.reach({ name: portal.name, id: portal.id, addresses: [] }))
    case GATEWAY_FUNCTIONS.describe:
      return ofKind(kind, 'value', async () =>
        (await portal.describe()).filter(({ id }) => account.allows(`call ${id}`)),
      )
    case GATEWAY_FUNCTIONS.stats:
      return ofKind(kind, 'value', () => portal.stats())
    case GATEWAY_FUNCTIONS.cancelActor:
      return ofKind(kind, 'value', ([why]) => portal.cancelActor({ reason: `${guest.name}: ${readReason(why)}` }))
    case VITALS.id:
      // The actor goes by the gateway's rights, not the guest's.
      return ofKind(kind, 'value', async (args) => {
        const vitals = (await portal[CALL_BY_ID](functionId, args)) as ActorVitals
        return account.allows('logs') ? vitals : withoutErrorTexts(vitals)
      })
    case USE_SERVICE.id:
      return ofKind(kind, 'value', () => upstream.useService())
    default:
      return plainCall(session, portal, functionId, kind)
  }
}

function plainCall(session: GuestSession, portal: Portal, functionId: string, kind: CallKind): Plan['run'] {
  const outward = (items: AsyncIterable<unknown>): AsyncIterable<unknown> => offHeapItems(session, functionId, items)
  if (kind === 'context')
    return async ([context, ...args]) => {
      const served = context as Context
      const started = (value: unknown): void => served.started(decode(encodeScreened(session, functionId, value)))
      return await forwardContext({ ...served, started }, await portal[OPEN_CONTEXT](functionId, args), outward)
    }
  if (kind === 'stream') return (args) => outward(portal.stream(functionId, ...args))
  return (args) => portal[CALL_BY_ID](functionId, args)
}

function ofKind(asked: CallKind, kind: CallKind, run: Plan['run']): Plan['run'] {
  if (asked === kind) return run
  throw new InvalidArgument(`this built-in function returns a ${kind}, not a ${asked}`)
}

// A guest may never read its results and items. They wait encoded, outside the gateway's heap.

/** Encodes a value and screens its errors, unless it takes little heap as it is. */
export function offHeap(session: GuestSession, functionId: string, value: unknown): unknown {
  const isHeavy =
    typeof value === 'string'
      ? value.length > SMALL_VALUE_BYTES
      : typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)
  return isHeavy ? new Encoded(encodeScreened(session, functionId, value)) : value
}

function encodeScreened({ runtime, account }: GuestSession, functionId: string, value: unknown): Uint8Array {
  const isReply =
    account.user === undefined && Object.hasOwn(Object(value), 'code') && isOfKind(runtime.discovery, functionId)
  const bytes = encode(transferable(isReply ? screenReply(value) : value, 'a forwarded value'))
  return runtime.rpc.builtins.runsUserCode(functionId) ? screenValue(account, functionId, bytes) : bytes
}

/** Applies {@link offHeap} to each item. A generator would keep the decoded item while it is suspended. */
function offHeapItems(
  session: GuestSession,
  functionId: string,
  items: AsyncIterable<unknown>,
): AsyncIterableIterator<unknown> {
  const source = items[Symbol.asyncIterator]()
  const leave = async (): Promise<IteratorResult<unknown>> =>
    (await source.return?.()) ?? { done: true, value: undefined }
  return {
    next: async () => {
      const item = await source.next()
      try {
        return item.done === true ? item : { done: false, value: offHeap(session, functionId, item.value) }
      } catch (error) {
        await leave()
        throw error
      }
    },
    return: leave,
    [Symbol.asyncIterator]() {
      return this
    },
  }
}
