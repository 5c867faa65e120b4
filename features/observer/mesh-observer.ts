import type { BannedMember } from '../../discovery/records/ban.ts'
import type { DiscoveryEvent } from '../../discovery/lookup/events.ts'
import type { FindOptions } from '../../discovery/lookup/selection.ts'
import type { DiscoverySnapshot, MemberSnapshot, SnapshotOptions } from '../../discovery/shell/snapshot.ts'
import type { ActorEvent } from '../../node/actor/actor-events.ts'
import type { ActorRef } from '../../node/errors/errors.ts'
import type { LogLevel } from '../../node/actor/log.ts'
import type { LogLine } from '../../node/actor/log-buffer.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import type { DrainOptions, DrainOutcome } from '../../rpc/caller/call-options.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import type { ActorTree } from '../../nursery/events/actor-tree.ts'
import type { TreeOptions } from '../../nursery/inspect/describe-tree.ts'

/** Inspects, follows and controls a whole mesh. Returned by `observeMesh`. Every request is a cancel point. */
export interface MeshObserver extends AsyncDisposable {
  readonly mesh: string
  /** The identity used for requests: this actor, or an outside observer that members cannot look up. */
  readonly self: ActorRef
  /** The actor whose view of the mesh is shown: this actor, or the root that the observer is connected to. */
  readonly via: ActorRef
  /**
   * Returns the view of the mesh that {@link via} has.
   *
   * @throws InvalidArgument if an option is invalid
   * @throws GreenroomError `MESH_UNREACHABLE` if no root answers
   */
  snapshot(options?: SnapshotOptions): Promise<DiscoverySnapshot>
  /** Lists the live actors known to {@link via}, oldest first. `where` filters them. */
  members(options?: FindOptions): Promise<MemberSnapshot[]>
  /** Lists the banned members known to one root, oldest ban first. */
  bans(): Promise<BannedMember[]>
  /** Returns a portal to an actor. It connects on the first call. */
  portal(member: ActorRef & { readonly addresses: readonly string[] }): Portal
  /**
   * Describes the trees of all roots concurrently.
   *
   * @param options `timeoutMs`: milliseconds to wait for each root; default 1,000
   */
  trees(options?: TreeOptions): Promise<MeshTrees>
  /**
   * Yields the discovery events of {@link via} and the lifecycle events of all actors, with their causes. Leave the
   * loop to stop. If that root fails or freezes, the events continue from another one, and a {@link Gap} marks what
   * cannot be recovered.
   *
   * @throws GreenroomError `MESH_UNREACHABLE` if no root answers
   */
  events(options?: EventOptions): AsyncGenerator<MeshEvent, void>
  /**
   * Yields actors' recent log lines in time order. With `follow`, then yields new lines as they arrive. A cancel point.
   *
   * @throws GreenroomError `MESH_UNREACHABLE` if no root answers
   */
  logs(options?: LogOptions): AsyncGenerator<LogLine | Gap, void>
  /**
   * Sets the log level of every actor, or of the actors that `where` selects and their descendants.
   *
   * @param options `forMs`: milliseconds until the previous level is restored, 1 to 86,400,000; default never
   */
  setLogLevel(level: LogLevel, options?: FindOptions & { readonly forMs?: Milliseconds }): Promise<ActionOutcome[]>
  /**
   * Cancels an actor. If it does not answer, its parent stops it, with signals if needed. In a cancelled root, `run`
   * rejects with a `Cancelled` that names the requester and the reason.
   *
   * @returns once the actor has acknowledged or its parent has stopped it
   * @throws GreenroomError `NOT_ENDED` if neither a child nor its parent answers, and `ACTOR_TOO_SLOW` if a root does
   *   not answer
   */
  cancel(member: MemberSnapshot, options?: { readonly reason?: string }): Promise<void>
  /**
   * Drains an actor: it leaves its groups, finishes its calls in flight, and then stops as after {@link cancel}.
   *
   * @returns once the actor begins to stop
   * @throws GreenroomError `NOT_ENDED` if the actor does not answer
   */
  drain(member: MemberSnapshot, options?: DrainOptions): Promise<DrainOutcome>
  /**
   * Asks the actor's parent to kill it with SIGKILL. This counts as a death: a supervisor restarts the actor, or its
   * nursery fails. A root kills itself, unless it is embedded in a service that owns the process. A frozen actor may
   * still carry out the request when it resumes.
   *
   * @throws GreenroomError `NOT_ENDED` if the parent or root does not answer, `NOT_KILLED` for an embedded root
   */
  kill(member: MemberSnapshot, options?: { readonly reason?: string }): Promise<void>
  /** Ends the observer's streams and closes its own connections. An actor that observes keeps running. */
  leave(): Promise<void>
}

/** The trees of a mesh. */
export interface MeshTrees {
  /** The trees of the roots that answered, oldest root first. */
  readonly trees: readonly ActorTree[]
  readonly silent: readonly UnresponsiveActor[]
}

/** An actor that did not answer. */
export interface UnresponsiveActor {
  readonly actor: ActorRef
  readonly why: string
}

/** The result of a request to one of several actors. `why` is set if it failed. */
export interface ActionOutcome {
  readonly actor: ActorRef
  readonly why?: string
}

/** Marks where items may be missing in a stream of events or log lines. */
export type Gap = {
  /** Milliseconds since 1970, on the observer's clock. */
  readonly at: number
} &
  /** Items were dropped because the consumer, or an actor that forwards them, was too slow. */
  (
    | { readonly type: 'lagged'; readonly missed: number; readonly actor: ActorRef | undefined }
    /**
     * Items of an actor and its descendants may be missing, because it cannot be observed. For a root, the observer
     * retries while it is a member, and then yields the items that are still kept. For a child, only past items are missing.
     */
    | ({
        readonly type: 'silent'
        /** True if the actor refused, because the observer lacks a right. */
        readonly refused?: boolean
      } & UnresponsiveActor)
  )

/** An item of `MeshObserver.events`. */
export type MeshEvent = ActorEvent | (DiscoveryEvent & { readonly seenBy: ActorRef }) | Gap

/** Options that `MeshObserver.events` and `logs` share. */
export interface FollowOptions {
  /** Names or peer ids of up to 64 actors to include, even if they start later. Default: all. */
  readonly actors?: readonly string[]
  /**
   * Milliseconds to wait for past items: above 0, at most 60,000. Default 1,500. Without `follow`, each actor that takes
   * longer yields a `silent` gap. A child gets half of this time, and deeper actors less.
   */
  readonly timeoutMs?: Milliseconds
}

/** Options for `MeshObserver.events`. */
export interface EventOptions extends FollowOptions {
  /** Number of past events to yield first, 0 to 1,000. Default 0. */
  readonly recent?: number
  /** Whether to continue with new events. Default true. */
  readonly follow?: boolean
}

/** Options for `MeshObserver.logs`. */
export interface LogOptions extends FollowOptions {
  /** Minimum level to include. Actors only write lines at their own level or above. Default `trace`. */
  readonly level?: LogLevel
  /** Number of past lines to yield first, 0 to 1,000. Default 100. */
  readonly recent?: number
  /** Whether to continue with new lines. Default false. */
  readonly follow?: boolean
}
