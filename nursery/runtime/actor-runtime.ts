import type { Access } from '../../discovery/admission/ledger-keeper.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import type { ActorEvents } from '../../node/actor/actor-events.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { Actor } from '../../node/actor/current-actor.ts'
import type { Cancelled } from '../../node/errors/errors.ts'
import type { Network } from '../../node/network/network.ts'
import { PerActor } from '../../node/scopes/per-actor.ts'
import type { ProcessMeter } from '../../node/actor/process-meter.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import type { PatternRegistry } from '../../telemetry/pattern-stats.ts'
import type { CarrierStarter } from '../process/carriers.ts'
import type { Children } from '../process/children.ts'
import type { Observation } from '../events/observation.ts'
import type { NurseryRecorder } from '../events/report.ts'
import type { Drain } from './drain.ts'
import type { RuntimeOptions } from './runtime-options.ts'
import type { HistoryWriter } from '../../node/history/history-writer.ts'

/** An open nursery. */
export interface LiveNursery {
  readonly scope: CancelScope
  readonly recorder: NurseryRecorder
  /** Its grace period in milliseconds. */
  readonly graceMs?: number
  /** The name of its body function while that runs; empty for an anonymous function. */
  readonly runningBody?: string | undefined
}

/** The internal state and services of a running actor. */
export interface ActorRuntime {
  readonly options: RuntimeOptions
  readonly actor: Actor
  readonly self: Target
  /** Peer id of the top actor of this tree. */
  readonly root: string
  /** The address of the relay at which children listen, if any. */
  readonly relay: string | undefined
  readonly scope: CancelScope
  readonly network: Network
  readonly rpc: Rpc
  readonly discovery: Discovery
  readonly carriers: CarrierStarter
  readonly children: Children
  readonly drain: Drain
  /** This actor's own events. */
  readonly events: ActorEvents
  /** Events and logs of this actor and its descendants, for observers. */
  readonly observation: Observation
  /** Undefined while history is off. */
  readonly history: HistoryWriter | undefined
  readonly meter: ProcessMeter
  /** The figures of this actor's pools, services and topics. */
  readonly patterns: PatternRegistry
  /** The values of other modules for this actor. Only `RuntimeState` reads and writes it. */
  readonly state: Map<object, unknown>
  /** Milliseconds since the epoch. */
  readonly startedAt: number
  /** Banned peer ids. */
  readonly banned: readonly string[]
  /** Applies new secrets and bans here and in all descendants. */
  applyAccess(access: Access): void
  /** Passes secrets and bans that already apply here on to present and future children. */
  shareAccess(access: Access): void
  /** Replaces the actor's addresses and sends them to the mesh. */
  publishAddresses(addresses: readonly string[]): Promise<void>
  /** Runs a nursery and makes `stop` wait for it. */
  track<T>(nursery: LiveNursery, run: () => Promise<T>): Promise<T>
  /** The open nurseries, oldest first. */
  nurseries(): LiveNursery[]
  /** Adds a teardown step. Steps run in reverse order when the actor stops. */
  atEnd(stop: () => unknown): void
  /** Cancels all work, leaves the mesh and closes everything, in bounded time. Later calls wait for the first one. */
  stop(why: string | Cancelled): Promise<void>
  /** @throws GreenroomError `CLEAN_UP_CUT_OFF` or `CLEAN_UP_FAILED` if the `onExit` handlers have not succeeded */
  assertCleanedUp(): void
}

const runtimes = new PerActor<ActorRuntime>()

/** Sets the result of {@link currentRuntime}. Returns a function that unsets it. */
export function setCurrentRuntime(runtime: ActorRuntime): () => void {
  return runtimes.set(runtime, runtime.scope)
}

/** @throws GreenroomError `NO_ACTOR` when no actor is running */
export function currentRuntime(): ActorRuntime {
  return runtimes.require()
}

export function runtimeHere(): ActorRuntime | undefined {
  return runtimes.current
}
