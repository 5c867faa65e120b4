import type { ProfileName } from '../../discovery/records/profile.ts'
import { type SentCancel } from '../../node/errors/why-code.ts'
import type { LogLevel } from '../../node/actor/log.ts'
import type { StackPolicy } from '../../rpc/wire/tree-auth.ts'
import type { Observed, RecallBounds, ObserveFilter } from '../events/observed.ts'
import type { TimedSecret } from '../../node/network/security/mesh-secrets.ts'
import type { InitialSync } from '../../discovery/shell/initial-sync.ts'
import type { Access } from '../../discovery/admission/ledger-keeper.ts'
import type { Metadata } from '../../discovery/records/metadata.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { EncodedFailure } from '../../rpc/codec/error-codec.ts'
import type { ActorTree, TreeBounds } from '../events/actor-tree.ts'
import type { StartMethod } from '../events/start-method.ts'
import type { ActorLimits } from './limits.ts'
import type { EnvironmentMessage } from './environment.ts'

/** A module that a child imports. */
export interface BootModule {
  readonly url: string
  /** The namespace that it must expose. Missing for a module named by path, all of whose namespaces are served. */
  readonly namespace: string | undefined
  /** Whether the modules and entity kinds that it re-exports are served too. */
  readonly servesExports?: boolean
}

/** The fields of a boot message that become the child's runtime options as they are. A root has them too. */
export interface ActorSettings extends TreeSettings {
  readonly name: string
  /** The mesh name. Every record's signature covers it. */
  readonly mesh: string
  /** Peer ids that are banned at the start. */
  readonly banned: readonly string[]
  /** The key for tree authentication. Only a root and its descendants know it. */
  readonly treeKey: Uint8Array
  /** Levels below the root. */
  readonly depth: number
  /** Milliseconds that calls in flight get in a drain. */
  readonly drainMs?: number | undefined
  /** The initial tags, groups and version. */
  readonly metadata: Metadata
  /** Whether the owner will run a set-up function. Calls wait for that. */
  readonly hasSetup?: boolean | undefined
  /** Whether another actor placed this one, or one of its ancestors, on this host. */
  readonly isHosted?: boolean | undefined
}

/**
 * Everything a child needs to boot. Features add their settings as further fields. It holds secrets, so it goes over
 * IPC, never in arguments or the environment.
 */
export interface BootMessage extends ActorSettings {
  readonly type: 'boot'
  /** Newest first. */
  readonly secrets: readonly TimedSecret[]
  readonly parent: Target
  /** For a placed actor: the actor whose nursery owns it, and which will call it soon. */
  readonly owner: Target | undefined
  /** Incarnation of the parent. */
  readonly parentInc: number
  /** Peer id of the root. */
  readonly root: string
  /** The root's address, if it relays connections to its descendants. */
  readonly relay: string | undefined
  /** Time from the start of shutdown to the parent's SIGTERM. */
  readonly graceMs: number
  readonly modules: readonly BootModule[]
  /** Encoded like the arguments of a call. Node's own serialisation would lose URLs, Buffers and the codes of errors. */
  readonly statespace: Uint8Array
  readonly logLevel: LogLevel
  readonly limits: ActorLimits
  /** Trace context of the spawn. */
  readonly trace: string | undefined
  /** The answer to a warm process's first discovery request, sent ahead to save a round trip. */
  readonly answer: InitialSync | undefined
}

/** Makes a warm process listen and connect to its parent before it is assigned an actor. */
export interface PrepareMessage {
  readonly type: 'prepare'
  readonly secrets: readonly TimedSecret[]
  readonly parent: Target
  readonly relay: string | undefined
  readonly depth: number
}

/** Sent when the mesh secrets or bans change. */
export interface AccessMessage extends Access {
  readonly type: 'access'
}

/** From parent to child. */
export type ParentMessage =
  | BootMessage
  | PrepareMessage
  | EnvironmentMessage
  | AccessMessage
  /** `cause` is the id of the parent's history entry for this cancel. `finishMs` is the time of an orderly end, or 0. */
  | ({ readonly type: 'cancel'; readonly cause?: string | undefined; readonly finishMs: number } & SentCancel)
  /** Answers `signalled` if the parent is not stopping: the child cleans up, then exits by the signal. */
  | { readonly type: 'obeySignal' }
  /** The grace period is over: the child stops deferring SIGTERM. */
  | { readonly type: 'graceOver' }
  /** Comes with a socket: for this child if `route` is empty, otherwise for the descendant at its end. */
  | { readonly type: 'socket'; readonly route: readonly string[] }
  | ParentRequest

/** Requests to a running actor. */
export type ParentRequest =
  | { readonly type: 'describe'; readonly request: number; readonly bounds: TreeBounds }
  /**
   * Sets which future items the child forwards. `fromStart` adds those that a new child has kept so far. `recall`
   * asks for past items.
   */
  | { readonly type: 'observe'; readonly wish: ObserveFilter; readonly fromStart?: boolean }
  | { readonly type: 'recall'; readonly request: number; readonly bounds: RecallBounds }
  /** Acknowledges an `observed` batch, so the child may send the next. */
  | { readonly type: 'taken' }
  | { readonly type: 'logLevel'; readonly level: LogLevel; readonly forMs: number | undefined }

const QUESTIONS: Record<ParentRequest['type'], true> = {
  describe: true,
  observe: true,
  recall: true,
  taken: true,
  logLevel: true,
}

export function isParentRequest(message: ParentMessage): message is ParentRequest {
  return Object.hasOwn(QUESTIONS, message.type)
}

/** From child to parent. */
export type ChildMessage =
  /** A warm process is ready for its boot message. */
  | { readonly type: 'prepared' }
  /** Sent before the mesh learns the id, so that the parent can announce an exit during boot. */
  | { readonly type: 'identified'; readonly id: string }
  | { readonly type: 'ready'; readonly target: Target }
  /** The child must drain before it stops, even without a `drainMs`. */
  | { readonly type: 'needsDrain'; readonly ms: number }
  /** The child received SIGTERM and waits for the parent's decision. It would drain for up to `drainMs`. */
  | { readonly type: 'signalled'; readonly drainMs: number }
  /** The child is stopping, and needs up to `ms` for an `ExitStep`, or for its orderly end after a drain. */
  | { readonly type: 'needsTime'; readonly ms: number }
  /** Names the clean-up that the child is running, or with `isOver` that which it has cut off. */
  | { readonly type: 'cleanUp'; readonly unfinished: string | undefined; readonly isOver: boolean }
  /** The child has cleaned up, and exits once its output has been read. */
  | { readonly type: 'writing' }
  /** Answers `describe`. */
  | { readonly type: 'described'; readonly request: number; readonly tree: ActorTree }
  /** Acknowledges `observe` or `logLevel`. */
  | { readonly type: 'heard'; readonly what: 'observe' | 'logLevel' }
  /** Events and log lines of the child and its descendants. */
  | { readonly type: 'observed'; readonly items: readonly Observed[] }
  | { readonly type: 'recalled'; readonly request: number; readonly items: readonly Observed[] }
  | {
      readonly type: 'bootFailed'
      readonly failure: EncodedFailure
      readonly module?: string | undefined
      readonly advice?: string | undefined
    }
  /** The child is exiting because of an uncaught error. */
  | { readonly type: 'crashed'; readonly failure: EncodedFailure }
  /** The child is exiting on request. */
  | ({ readonly type: 'cancelled' } & SentCancel)

/** The settings that every actor passes on to its children, apart from those of features. */
export interface TreeSettings {
  readonly profile: ProfileName
  /** The declared electors of the mesh. */
  readonly quorum?: readonly string[] | number | undefined
  /** URLs of modules that an actor imports before it starts. */
  readonly preload: readonly string[]
  readonly stacks: StackPolicy
  /** The default start method of children. */
  readonly startMethod: StartMethod
  readonly warmActors: number
}

/** An actor on another host takes these from its owner, and the others from that host's root. */
export type OwnerSettings = Pick<TreeSettings, 'stacks' | 'startMethod' | 'warmActors'>

/** A child's settings. */
export function treeSettingsOf(parent: TreeSettings, owner: Partial<OwnerSettings>): TreeSettings {
  const { profile, quorum, preload } = parent
  const { stacks = parent.stacks, startMethod = parent.startMethod, warmActors = parent.warmActors } = owner
  return { profile, quorum, preload, stacks, startMethod, warmActors }
}
