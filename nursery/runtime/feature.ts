import type { ProfileName } from '../../discovery/records/profile.ts'
import type { OwnMetadata } from '../../discovery/shell/own-metadata.ts'
import type { Actor } from '../../node/actor/current-actor.ts'
import type { Host } from '../../node/network/host.ts'
import type { ActorRuntime } from './actor-runtime.ts'
import type { NetworkSettings } from './runtime-options.ts'

/**
 * An optional part of a root. `startup/features.ts` lists them all.
 *
 * A hook registers its teardown with `runtime.atEnd`. If a `before…` or `after…` hook throws, the start fails.
 */
export interface Extension {
  /** Settings for the libp2p node. */
  readonly network?: NetworkSettings
  /** Replaces the default profile. */
  readonly profile?: ProfileName | undefined
  /** The address of the relay at which new children listen, if this extension chooses one. */
  relayForChildren?(): string | undefined
  /** Properties of the public actor. */
  readonly actor?: Partial<Pick<Actor, 'metricsUrl' | 'gatewayAddresses'>>
  /** The folder of the history that the root and its descendants write to. */
  readonly history?: string
  /** Runs before the root's first record is published. */
  beforeAnnounce?(host: Host, metadata: OwnMetadata): Promise<void>
  /** Runs when calls and discovery are up, before the root waits for its first sync with the mesh. */
  beforeJoin?(runtime: ActorRuntime): Promise<void> | void
  /** Runs when the root has joined, before the program continues. */
  afterJoin?(runtime: ActorRuntime): Promise<void> | void
  onAddressChange?(): void
}
