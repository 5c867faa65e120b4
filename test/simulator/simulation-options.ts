import type { step } from '../../discovery/core/core.ts'
import type { isArbiter } from '../../discovery/core/election/election.ts'
import type { PeerHint } from '../../discovery/core/state/input.ts'
import type { createCore } from '../../discovery/core/state/state.ts'
import type { Profile, ProfileName } from '../../discovery/records/profile.ts'
import type { LawFamily } from './laws/law.ts'
import type { NetworkClass } from './network.ts'
import type { Place, PlaceOptions } from './places.ts'
import type { Codec } from './wire.ts'

/** The functions of the core that a simulation drives: the project's own, or ones with a rule turned off. */
export interface CoreUnderTest {
  readonly createCore: typeof createCore
  readonly step: typeof step
  readonly isArbiter: typeof isArbiter
}

export type OlderCore = CoreUnderTest & Codec

export interface SimulationOptions extends PlaceOptions {
  readonly seed: number
  /** Times of the cores; `loopback` when left out. */
  readonly profile?: ProfileName | Profile
  /** Whether each tree has a profile of its own, chosen by its root's name. `profile` then only sets the network. */
  readonly mixed?: boolean | undefined
  /** Chooses, by name, the actors that have no port and are reached through a relay. Default: none. */
  readonly isRelayed?: ((name: string) => boolean) | undefined
  /** What lies between the machines; like the profile when left out. */
  readonly network?: NetworkClass
  /** The electors of a declared electorate, by name, or how many there are; elastic when left out. */
  readonly quorum?: readonly string[] | number | undefined
  /** The greatest age of an answer from DNS, in milliseconds; default 0. */
  readonly dnsCacheMs?: number | undefined
  /** The option of that name, for every root. */
  readonly resetAfterMs?: number | undefined
  /** How a root without `join` hears of others: from a rendezvous that all share (the default), or from so many seeds. */
  readonly seeds?: number
  /** Whether children are told from the start what their parents know. */
  readonly warm?: boolean | undefined
  /** How many of the last lines of the trace to keep. */
  readonly keepTrace?: number
  /** Whether each message is encoded and read again; on unless a large mesh has no time for that. */
  readonly wire?: boolean
  readonly countBytes?: boolean
  /** Whether a trace is kept at all; on unless a large mesh has no time for that. */
  readonly traced?: boolean
  readonly laws?: readonly LawFamily[]
  readonly core?: CoreUnderTest
  /** The last release's core. Every root runs it until one with its name has started with `isUpgraded`. */
  readonly older?: OlderCore
}

/** How a root starts. */
export interface RootStart {
  /** The machine; one of its own when left out. */
  readonly place?: Place | undefined
  /** One of its own when left out. */
  readonly name?: string | undefined
  /** Whom it is told of instead of what the rendezvous shows. */
  readonly peers?: readonly PeerHint[] | undefined
  /** The simulation's when left out. */
  readonly profile?: ProfileName | undefined
  readonly isUpgraded?: boolean | undefined
}
