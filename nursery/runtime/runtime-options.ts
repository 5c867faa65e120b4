import { randomBytes } from 'node:crypto'
import type { MeshFiles } from '../../discovery/admission/mesh-files.ts'
import type { PeerHint } from '../../discovery/core/state/input.ts'
import type { Metadata } from '../../discovery/records/metadata.ts'
import type { ProfileName } from '../../discovery/records/profile.ts'
import type { AnswerAhead } from '../../discovery/shell/initial-sync.ts'
import type { EarlyStream } from '../../discovery/shell/neighbours.ts'
import type { VoteFile } from '../../discovery/shell/vote-file.ts'
import type { HostOptions } from '../../node/network/host-options.ts'
import type { Host } from '../../node/network/host.ts'
import type { Identity } from '../../node/network/security/identity.ts'
import { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { StackPolicy } from '../../rpc/wire/tree-auth.ts'
import type { StartMethod } from '../events/start-method.ts'
import type { CarrierStarter } from '../process/carriers.ts'

export type NetworkSettings = Omit<HostOptions, 'identity' | 'secret'>

/** What an actor is started with. */
export interface RuntimeOptions {
  readonly name: string
  readonly identity: Identity
  /** Which mesh this is; part of every record's signature. */
  readonly mesh: string
  readonly secrets: MeshSecrets
  /** Peer ids that are kept out from the start. */
  readonly banned: readonly string[]
  /** What the root and its descendants, and nobody else, know: proves who belongs to one tree. */
  readonly treeKey: Uint8Array
  /** Unused if `host` is given. */
  readonly network?: NetworkSettings | undefined
  /** An address of the root that passes on connections to this actor. */
  readonly relay?: string | undefined
  /** Started beforehand, in a process that waited for its name. */
  readonly host?: Host | undefined
  /** Opened beforehand to the parent of such a process. */
  readonly early?: EarlyStream | undefined
  /** What the parent has answered beforehand to what a child asks it first. */
  readonly answer?: AnswerAhead | undefined
  /** Those whose namespaces are known beforehand. */
  readonly modules: readonly { readonly namespace: string | undefined }[]
  /** Brings the modules in, before others hear of the actor: who finds it may call it at once. Gives their namespaces. */
  readonly load?: ((self: Target) => Promise<readonly string[]>) | undefined
  readonly statespace: Record<string, unknown>
  /** What it says of itself at first. */
  readonly metadata: Metadata
  readonly profile: ProfileName
  readonly stacks: StackPolicy
  /** How actors below are started unless told otherwise. */
  readonly startMethod: StartMethod
  /** Whether other actors live in this process, by their scopes; default not. */
  readonly sharesProcess?: boolean | undefined
  /** Starts what carries the actors below; default processes and threads. */
  readonly carriers?: CarrierStarter | undefined
  /** Whether the process is there for this actor alone, so that it may be ended by force. */
  readonly ownsProcess?: boolean | undefined
  /** Whether this actor is a thread itself. */
  readonly isThread?: boolean | undefined
  /** Of an actor whose process waited for its name: the relay that its host listens at since then. */
  readonly warm?: { readonly relay: string | undefined } | undefined
  readonly warmActors: number
  /** A child's parent and root; a root has neither. */
  readonly parent?: Target | undefined
  readonly root?: string | undefined
  /** Whose nursery a child belongs to, when that is not its parent. */
  readonly owner?: Target | undefined
  readonly parentInc?: number | undefined
  readonly depth: number
  /** Milliseconds until a child's parent uses force; a root has nobody who does. */
  readonly graceMs?: number | undefined
  /** What the root of a named mesh keeps of it. */
  readonly files?: MeshFiles | undefined
  /** The declared electorate of the mesh; a root that is, or may be, one of the electors has its vote file as well. */
  readonly quorum?: readonly string[] | number | undefined
  readonly votes?: VoteFile | undefined
  readonly join?: readonly PeerHint[] | undefined
  /** Modules that this actor has imported before it started, and that those below import. */
  readonly preload?: readonly string[] | undefined
  /** The trace that it was started in; default that of the code that starts it. */
  readonly trace?: string | undefined
  /** Whether nobody is to see it; default no. */
  readonly isRehearsal?: boolean | undefined
}

/** A secret that nobody else has, and a mesh that nobody else can name. */
export function privateMesh(): Pick<RuntimeOptions, 'mesh' | 'secrets' | 'banned'> {
  const secrets = new MeshSecrets(new Uint8Array(randomBytes(32)))
  return { mesh: `private-${randomBytes(8).toString('hex')}`, secrets, banned: [] }
}
