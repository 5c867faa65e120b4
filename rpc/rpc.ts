import type { Stream } from '@libp2p/interface'
import type { CancelScope } from '../node/scopes/cancel-scope.ts'
import type { ActorStats } from '../node/actor/actor-stats.ts'
import type { ActorDied, ActorRef, Cancelled, ProtocolError } from '../node/errors/errors.ts'
import type { CallingNetwork } from '../node/network/network.ts'
import { type Outcome, BroadcastRelay, type RelayedCall } from './callee/broadcast-relay.ts'
import { Builtins } from './functions/builtins.ts'
import type { Guard } from './access/guard.ts'
import type { Borrowing } from './access/loans.ts'
import type { Task } from './callee/task.ts'
import { type Refused, Callee } from './callee/callee.ts'
import { Caller } from './caller/caller.ts'
import type { Target } from './caller/target.ts'
import type { FunctionKind } from './functions/exposed.ts'
import { TreeAuth, type StackPolicy } from './wire/tree-auth.ts'
import { Violations } from './wire/violations.ts'
import { Portal } from './caller/portal.ts'
import { LANE_PROTOCOL, STREAM_PROTOCOL } from './wire/protocol.ts'
import { type ActiveCalls, type CountedStream, Stats, type StreamOf } from './stats/stats.ts'
import { WireOwners } from './wire/wire-owners.ts'
import { libp2pWire, type PeerTraffic, type Wire } from './wire/wire.ts'
import type { PendingCall } from './caller/pending-call.ts'

export interface RpcOptions {
  readonly network: CallingNetwork
  readonly self: ActorRef
  /** The actor's scope: calls served here run below it. */
  readonly scope: CancelScope
  /** Namespaces that may be called here. */
  readonly namespaces: readonly string[]
  /** A peer asked the whole actor to end. */
  readonly onCancelActor: (reason: Cancelled, peer: string) => void
  /** The 32-byte secret shared by this actor's tree. */
  readonly treeKey: Uint8Array
  readonly stacks: StackPolicy
  /** Whether the actor accepts calls. Default: true. */
  readonly serves?: boolean
  /** Default: every peer is served. */
  readonly guard?: Guard | undefined
  /** Default: only `ping` is served. */
  readonly builtins?: Builtins
  /** Default: new counters. */
  readonly stats?: Stats
  /** Default: a caller that dials each actor. */
  readonly callerClass?: typeof Caller
}

type OpenStream = StreamOf & Omit<CountedStream, 'of'>

/** The calling and serving sides of one actor. */
export interface Rpc {
  /** Creates a portal. `result` returns the outcome of a one-shot's main task. */
  portal<Result = unknown>(target: Target, result?: () => Result): Portal<Result>
  /** Connects to an actor. @throws ActorDied if it is unreachable */
  reach(target: Target): Promise<void>
  /** Pre-opens a lane to a connected peer that is about to become an actor. */
  preopenLane(id: string): void
  /** Calls several descendants of a root with one message. Returns the outcomes in the order of `ids`. */
  relay(root: Target, ids: readonly string[], call: RelayedCall): Promise<Outcome[]>
  /** Calls one target of a broadcast, with a limit on concurrent dials. */
  callThrottled(target: Target, call: RelayedCall): Promise<unknown>
  /** Wraps a stream of another protocol, so that its bytes and violations count like those of calls. */
  wire(stream: Stream, peer: string): Wire
  /** Enables forwarding of broadcasts to this actor's descendants. */
  serveRelays(find: (peerId: string) => Target | undefined): void
  readonly builtins: Builtins
  /** Runs an exposed function for the `call` or `stream` built-in. @throws NotExposed, InvalidArgument */
  perform(peer: string, functionId: string, kind: FunctionKind, args: readonly unknown[]): unknown
  /** Sets the handler that stops an actor which did not acknowledge its cancel. The handler must not reject. */
  onUnacknowledgedCancel(listener: (actor: ActorRef, why: string) => Promise<void>): void
  /** Whether a child of this process was asked to end through a portal of this process. */
  hasCancelled(id: string): boolean
  setGuard(guard: Guard): void
  /** A peer's unanswered calls, or undefined if it has no lane. */
  tasksOf(peer: string): Task[] | undefined
  /** Replaces the grants that every lane shows to its callee. */
  showGrants(grants: readonly Uint8Array[]): void
  /** Adds a namespace to the allow-list. */
  allow(namespace: string): void
  /** Treats a peer of another tree as part of this one, using a key that only this actor and that tree know. */
  addPeerKey(peer: string, key: Uint8Array): void
  removePeerKey(peer: string): void
  /** Registers a child's exit report, so that failed calls can say how the child died. */
  explainDeath(id: string, death: Promise<ActorDied | undefined>): void
  /** Reports a violation of another protocol, such as discovery. */
  reportViolation(peer: string, error: ProtocolError): void
  /** Sets the listener for all protocol violations. */
  onViolation(listener: (peer: string, error: ProtocolError) => void): void
  /** The calls that have not ended, on both sides. */
  activeCalls(): ActiveCalls
  /** The calls to one actor that have no outcome yet. */
  callsTo(id: string): PendingCall[]
  /** Whether a caller has proved that it belongs to this actor's tree. */
  isSameTree(peer: string): boolean
  /** Reads the counters. `brief` omits the per-function counts. */
  stats(brief: boolean): ActorStats
  /** The counters of each peer, by its id. */
  readonly traffic: ReadonlyMap<string, Readonly<PeerTraffic>>
  /** Streams of calls that are open, the oldest first. */
  openStreams(): OpenStream[]
  /** Pings connected actors. Returns the round-trip milliseconds of each one that replies in time. */
  roundTrips(peers: readonly ActorRef[], withinMs: number): Promise<Map<string, number>>
  /** Suppresses replies to calls that this cancel ends, so that their callers see the actor's death instead. */
  silence(reason: Cancelled): void
  /** Refuses further calls with `DRAINING`, except those of built-ins. */
  refuseCalls(callers: Refused): void
  /** Makes calls wait for {@link releaseCalls}, except those of built-ins. */
  holdCalls(): void
  releaseCalls(): void
  /** The calls that run user code here and have not sent their whole reply. */
  userCalls(): Generator<Task>
  /** Whether a connected peer has made such a call. */
  hasServed(peer: string): boolean
  /** Waits for the tasks that run here. */
  idle(): Promise<void>
  /** Waits for running tasks, then up to `readMs` for peers to read the replies. Closes every lane. */
  close(readMs?: number): Promise<void>
}

/** Starts the calling and serving sides on a libp2p node. */
export async function startRpc(options: RpcOptions): Promise<Rpc> {
  const treeAuth = new TreeAuth(options.self.id, options.treeKey, options.stacks)
  const stats = options.stats ?? new Stats()
  const violations = new Violations((...args) => options.network.drop(...args), stats)
  const isAlive = (peer: string): boolean => options.network.liveness.isAlive(peer)
  const owners = new WireOwners(violations, stats, isAlive)
  options.network.onFlood((peer) => violations.flood(peer))
  let findBelow: (peerId: string) => Target | undefined = () => undefined
  const relays = new BroadcastRelay({
    self: options.self,
    call: (peerId, call) => {
      const target = findBelow(peerId)
      return target && caller.callThrottled(target, call)
    },
    refused: () => void (stats.callsRefused += 1),
  })
  const builtins = options.builtins ?? new Builtins()
  const borrow = (id: string, loan: Borrowing): Portal =>
    new Portal(caller, { name: `the lender of ${loan.name}`, id, addresses: [] }, undefined, undefined, undefined, {
      can: ['call *'],
      loan,
    })
  const callee: Callee = new Callee({ ...options, treeAuth, violations, stats, relays, builtins, isAlive, borrow })
  if (options.guard !== undefined) callee.setGuard(options.guard)
  for (const namespace of options.namespaces) callee.allow(namespace)
  const caller: Caller = new (options.callerClass ?? Caller)(
    options.network,
    options.self,
    callee,
    treeAuth,
    owners,
    stats,
  )
  // Register the protocols even when not serving, because registration also sets the outbound stream limit.
  const serves = options.serves !== false
  caller.canLend = serves
  const refuse = (stream: Stream): void => stream.abort(new Error('this peer does not serve calls'))
  await options.network.handle(LANE_PROTOCOL, (stream, peer) =>
    serves ? callee.acceptLane(libp2pWire(stream, owners.of(peer)), peer) : refuse(stream),
  )
  await options.network.handle(STREAM_PROTOCOL, (stream, peer, connection) =>
    serves ? callee.acceptStream(libp2pWire(stream, owners.of(peer, connection)), peer) : refuse(stream),
  )
  return {
    portal: (target, result) => new Portal(caller, target, result),
    reach: async (target) => await caller.reach(target),
    preopenLane: (id) => caller.preopenLane(id),
    relay: async (root, ids, call) => await caller.relay(root, ids, call),
    callThrottled: async (target, call) => await caller.callThrottled(target, call),
    wire: (stream, peer) => libp2pWire(stream, owners.of(peer)),
    serveRelays: (find) => void (findBelow = find),
    builtins,
    perform: (peer, functionId, kind, args) => callee.perform(peer, functionId, kind, args),
    onUnacknowledgedCancel: (listener) => void (caller.onUnacknowledgedCancel = listener),
    hasCancelled: (id) => caller.hasCancelled(id),
    setGuard: (guard) => callee.setGuard(guard),
    tasksOf: (peer) => callee.tasksOf(peer),
    showGrants: (grants) => caller.showGrants(grants),
    allow: (namespace) => callee.allow(namespace),
    addPeerKey: (peer, key) => treeAuth.addPeerKey(peer, key),
    removePeerKey: (peer) => treeAuth.removePeerKey(peer),
    explainDeath: (id, death) => caller.explainDeath(id, death),
    reportViolation: (peer, error) => violations.report(peer, error),
    onViolation: (listener) => void (violations.onViolation = listener),
    activeCalls: () => ({ made: caller.activeCalls(), served: callee.activeCalls() }),
    callsTo: (id) => caller.callsTo(id),
    isSameTree: (peer) => callee.isSameTree(peer),
    stats: (brief) => stats.read(brief),
    traffic: owners.traffic,
    openStreams: () => stats.openStreams().flatMap(openStreamOf),
    roundTrips: async (peers, withinMs) => await caller.roundTrips(peers, withinMs),
    silence: (reason) => callee.silence(reason),
    refuseCalls: (callers) => callee.refuseCalls(callers),
    holdCalls: () => callee.holdCalls(),
    releaseCalls: () => callee.releaseCalls(),
    userCalls: () => callee.userCalls(),
    hasServed: (peer) => callee.hasServed(peer),
    idle: async () => await callee.idle(),
    close: async (readMs) => {
      await callee.close(readMs)
      caller.close()
    },
  }
}

function openStreamOf({ of, since, itemsReceived, itemsSent, credit, queued }: CountedStream): OpenStream[] {
  return of === undefined ? [] : [{ ...of, since, itemsReceived, itemsSent, credit, queued }]
}
