import type { Connection, Stream } from '@libp2p/interface'
import type { CancelScope } from '../node/scopes/cancel-scope.ts'
import type { ActorStats } from '../node/actor/actor-stats.ts'
import type { ActorRef, Cancelled, ProtocolError } from '../node/errors/errors.ts'
import { bindMethods } from '../node/network/bind-methods.ts'
import type { CallingNetwork } from '../node/network/network.ts'
import { BroadcastRelay } from './callee/broadcast-relay.ts'
import { Builtins } from './functions/builtins.ts'
import type { Guard } from './access/guard.ts'
import type { Borrowing } from './access/loans.ts'
import { Callee } from './callee/callee.ts'
import { Caller } from './caller/caller.ts'
import type { Target } from './caller/target.ts'
import type { Lanes } from './caller/lanes.ts'
import { TreeAuth, type StackPolicy } from './wire/tree-auth.ts'
import { Violations } from './wire/violations.ts'
import { LaneWindow } from './flow/lane-window.ts'
import type { FlowLink } from './flow/link.ts'
import { Portal } from './caller/portal.ts'
import { pingBehindData } from '../node/network/libp2p-internals/connection-fields.ts'
import { LANE_PROTOCOL, STREAM_PROTOCOL } from './wire/protocol.ts'
import {
  type ActiveCalls,
  type CallCounter,
  type CountedStream,
  type FunctionError,
  Stats,
  type StreamOf,
} from './stats/stats.ts'
import { libp2pWire, type PeerTraffic, type Wire, WireOwners } from './wire/wire.ts'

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
  /** Whether the node has no record in the mesh, so that no peer knows it to be alive. Default: false. */
  readonly isClient?: boolean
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

const OF_CALLER = [
  'reach',
  'preopenLane',
  'relay',
  'callThrottled',
  'hasCancelled',
  'explainDeath',
  'roundTrips',
] as const
const OF_LANES = ['showGrants', 'callsTo'] as const
const OF_CALLEE = [
  'allow',
  'nameCallers',
  'refuseCallers',
  'perform',
  'setGuard',
  'peerHas',
  'tasksOf',
  'isSameTree',
  'silence',
  'refuseCalls',
  'holdCalls',
  'releaseCalls',
  'userCalls',
  'hasServed',
  'idle',
] as const
const OF_TREE_AUTH = ['addPeerKey', 'removePeerKey'] as const

/** The calling and serving sides of one actor. */
export interface Rpc
  extends
    Pick<Caller, (typeof OF_CALLER)[number]>,
    Pick<Lanes, (typeof OF_LANES)[number]>,
    Pick<Callee, (typeof OF_CALLEE)[number]>,
    Pick<TreeAuth, (typeof OF_TREE_AUTH)[number]> {
  /** Creates a portal. `result` returns the outcome of a one-shot's main task. */
  portal<Result = unknown>(target: Target, result?: () => Result): Portal<Result>
  /** Wraps a stream of another protocol, so that its bytes and violations count like those of calls. */
  wire(stream: Stream, peer: string): Wire
  /** Enables forwarding of broadcasts to this actor's descendants. */
  serveRelays(find: (peerId: string) => Target | undefined): void
  /** Sets how long discovery's probes may wait behind large values on a connection. Default: without limit. */
  protectProbes(waitMs: (connection: Connection) => number): void
  readonly builtins: Builtins
  /** Sets the handler that stops an actor which did not acknowledge its cancel. The handler must not reject. */
  onUnacknowledgedCancel(listener: (actor: ActorRef, why: string) => Promise<void>): void
  /** Sets the listener for called peers whose release is below the floor. */
  onTooOld(listener: (peer: ActorRef) => void): void
  /** Sets the look-up of members whose records have no protocol number. It returns undefined without a record. */
  findOlderPeers(find: (peerId: string) => ActorRef | false | undefined): void
  /** Reports a violation of another protocol, such as discovery. */
  reportViolation(peer: string, error: ProtocolError): void
  /** Sets the listener for all protocol violations. */
  onViolation(listener: (peer: string, error: ProtocolError) => void): void
  /** The calls that have not ended, on both sides. */
  activeCalls(): ActiveCalls
  /** Reads the counters. `brief` omits the per-function counts. */
  stats(brief: boolean): ActorStats
  /** The counter of a served stream function, for calls of it that travel inside a built-in. */
  streamCounter(functionId: string): CallCounter
  /** The latest errors of the functions that it serves, the newest first. */
  errors(): FunctionError[]
  /** The counters of each peer, by its id. */
  readonly traffic: ReadonlyMap<string, Readonly<PeerTraffic>>
  /** Streams of calls that are open, the oldest first. */
  openStreams(): OpenStream[]
  /** Waits for running tasks, then up to `readMs` for peers to read the replies. Closes every lane. */
  close(readMs?: number): Promise<void>
}

/** Starts the calling and serving sides on a libp2p node. */
export async function startRpc(options: RpcOptions): Promise<Rpc> {
  const { network, self } = options
  const treeAuth = new TreeAuth(self.id, options.treeKey, options.stacks)
  const stats = options.stats ?? new Stats()
  const violations = new Violations((...args) => network.drop(...args), stats)
  const isAlive = (peer: string): boolean => network.liveness.isAlive(peer)
  let probeWaitMs = (_connection: Connection): number => Infinity
  const newLaneWindow = (connection: Connection, link: FlowLink): LaneWindow =>
    new LaneWindow(
      link,
      () => pingBehindData(connection),
      () => probeWaitMs(connection),
    )
  // No peer waits for a client's stalled frame, so a large one would break its lane if the link slowed down.
  const owners = new WireOwners(violations, stats, isAlive, options.isClient === true ? undefined : newLaneWindow)
  network.onFlood((peer) => violations.flood(peer))
  let findBelow: (peerId: string) => Target | undefined = () => undefined
  const relays = new BroadcastRelay({
    self,
    call: (peerId, call) => {
      const target = findBelow(peerId)
      return target && caller.callThrottled(target, call)
    },
    refused: () => {
      stats.callsRefused += 1
    },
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
  const caller: Caller = new (options.callerClass ?? Caller)(network, self, callee, treeAuth, owners, stats)
  // Register the protocols even when not serving, because registration also sets the outbound stream limit.
  const serves = options.serves !== false
  caller.canLend = serves
  const refuse = (stream: Stream): void => stream.abort(new Error('this peer does not serve calls'))
  await network.handle(LANE_PROTOCOL, (stream, peer, connection) =>
    serves ? callee.acceptLane(libp2pWire(stream, owners.of(peer, connection)), peer) : refuse(stream),
  )
  await network.handle(STREAM_PROTOCOL, (stream, peer, connection) =>
    serves ? callee.acceptStream(libp2pWire(stream, owners.of(peer, connection)), peer) : refuse(stream),
  )
  return {
    ...bindMethods(caller, OF_CALLER),
    ...bindMethods(caller.lanes, OF_LANES),
    ...bindMethods(callee, OF_CALLEE),
    ...bindMethods(treeAuth, OF_TREE_AUTH),
    portal: (target, result) => new Portal(caller, target, result),
    wire: (stream, peer) => libp2pWire(stream, owners.of(peer)),
    serveRelays: (find) => {
      findBelow = find
    },
    protectProbes: (waitMs) => {
      probeWaitMs = waitMs
    },
    builtins,
    onUnacknowledgedCancel: (listener) => {
      caller.onUnacknowledgedCancel = listener
    },
    onTooOld: (listener) => {
      caller.lanes.onTooOld = listener
    },
    findOlderPeers: (find) => {
      owners.findOlder = find
    },
    reportViolation: (peer, error) => violations.report(peer, error),
    onViolation: (listener) => {
      violations.onViolation = listener
    },
    activeCalls: () => ({ made: caller.lanes.activeCalls(), served: callee.activeCalls() }),
    stats: (brief) => stats.read(brief),
    streamCounter: (functionId) => stats.served(functionId, 'stream'),
    errors: () => stats.readErrors(),
    traffic: owners.traffic,
    openStreams: () => stats.openStreams().flatMap(openStreamOf),
    close: async (readMs) => {
      await callee.close(readMs)
      caller.lanes.close()
    },
  }
}

function openStreamOf({ of, since, itemsReceived, itemsSent, credit, queued }: CountedStream): OpenStream[] {
  return of === undefined ? [] : [{ ...of, since, itemsReceived, itemsSent, credit, queued }]
}
