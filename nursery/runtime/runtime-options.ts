import { randomBytes } from 'node:crypto'
import type { MeshFiles } from '../../discovery/admission/mesh-files.ts'
import type { PeerHint } from '../../discovery/core/state/input.ts'
import type { InitialSync } from '../../discovery/shell/initial-sync.ts'
import type { EarlyStream } from '../../discovery/shell/neighbours.ts'
import type { ElectionOptions } from '../../discovery/shell/discovery.ts'
import type { NetworkOptions } from '../../node/network/network-options.ts'
import type { Network } from '../../node/network/network.ts'
import type { Identity } from '../../node/network/security/identity.ts'
import { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { CarrierStarter } from '../process/carriers.ts'
import type { ActorSettings, ChildMessage } from '../process/boot-message.ts'

export type NetworkSettings = Omit<NetworkOptions, 'identity' | 'secret'>

/** The input of `startRuntime`, for roots and children, already validated. It also holds the features' settings. */
export interface RuntimeOptions extends ActorSettings {
  readonly identity: Identity
  readonly secrets: MeshSecrets
  /** Unused if `runningNetwork` is given. */
  readonly network?: NetworkSettings | undefined
  /** The address of the relay at which a child listens. */
  readonly relay?: string | undefined
  /** A libp2p node that is already running, as in a warm process. */
  readonly runningNetwork?: Network | undefined
  /** The discovery stream that a warm process has already opened to its parent. */
  readonly early?: EarlyStream | undefined
  /** The parent's answer to the first sync, sent in advance. */
  readonly answer?: InitialSync | undefined
  /** The modules to serve. A namespace may be unknown until `load` has run. */
  readonly modules: readonly { readonly namespace: string | undefined }[]
  /**
   * Imports the modules and returns their namespaces. Runs before the actor is announced, because calls may follow at
   * once.
   */
  readonly load?: ((self: Target) => Promise<readonly string[]>) | undefined
  readonly statespace: Record<string, unknown>
  /** Whether several actors run in this process, distinguished by their scopes. */
  readonly sharesProcess?: boolean | undefined
  /** Starts the carriers of children; default processes and threads. */
  readonly carriers?: CarrierStarter | undefined
  /** Cancels a starting root's wait for its previous version. */
  readonly startScope?: CancelScope
  /** Whether the process exists only for this actor, so that a kill request may end it. */
  readonly ownsProcess?: boolean | undefined
  readonly isThread?: boolean | undefined
  /** Set in a warm process: the relay at which it has listened since it was prepared. */
  readonly warm?: { readonly relay: string | undefined } | undefined
  /** A child's parent and root; a root has neither. */
  readonly parent?: Target | undefined
  readonly root?: string | undefined
  /** The actor whose nursery owns this child, if that is not its parent. */
  readonly owner?: Target | undefined
  readonly parentInc?: number | undefined
  /** Milliseconds that a stopping child has before its parent sends SIGTERM. Undefined for a root. */
  readonly graceMs?: number | undefined
  /** Set for a child. */
  readonly tellParent?: ((message: ChildMessage) => unknown) | undefined
  /** Set for the root of a named mesh. */
  readonly files?: MeshFiles | undefined
  /** Roots only. */
  readonly election?: ElectionOptions | undefined
  readonly join?: readonly PeerHint[] | undefined
  /** Further seeds, from the address book. Unlike `join`, they are seeds only at the start. */
  readonly remembered?: readonly PeerHint[] | undefined
  /** How many searches for further seeds the root waits for. */
  readonly searches?: number | undefined
  /** Whether it waits only briefly for silent seeds. */
  readonly waitsBriefly?: boolean | undefined
  /** Whether its mesh may exist on other machines. */
  readonly mayHaveRival?: boolean | undefined
  /** The parent of the actor's `join` span; default the caller's trace. */
  readonly trace?: string | undefined
  /** Whether this is the throwaway actor of a warm-up, which is not traced. */
  readonly isWarmUp?: boolean | undefined
}

/** Creates a mesh with a random name and secret. */
export function privateMesh(): Pick<RuntimeOptions, 'mesh' | 'secrets' | 'banned'> {
  const secrets = new MeshSecrets(new Uint8Array(randomBytes(32)))
  return { mesh: `private-${randomBytes(8).toString('hex')}`, secrets, banned: [] }
}

/** Whether {@link privateMesh} made this name. */
export function isPrivateMesh(mesh: string): boolean {
  return /^private-[0-9a-f]{16}$/.test(mesh)
}
