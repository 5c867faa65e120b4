import type { Connection } from '@libp2p/interface'

/** Each stream has one request about a route, and its answer. */
export const ROUTE_PROTOCOL = '/greenroom/route/1'

/** An actor, as a route names it. */
export interface Stop {
  readonly id: string
  readonly name: string
  readonly addresses: readonly string[]
}

/** How to look for a route to an actor. */
export interface RoutePlan {
  readonly name: string
  /** The peer id of the actor's root. */
  readonly root: string
  /** Whether that root refuses relays. */
  readonly isOff: boolean
  /** The roots to ask, best first. */
  readonly relays: readonly Stop[]
  /** Whether the width has left out roots that a wider search would ask. */
  readonly isPartial?: boolean
}

/** What a root's connections tell about possible relays. */
export interface RelayHistory {
  /** The connection that could carry a relayed one. */
  carrierTo(peer: string): Connection | undefined
  /** The relay of the on-demand connection to a peer, if there is one. */
  relayTo(peer: string): string | undefined
  /** The relays that the last search for a peer has asked, if it has failed. */
  askedInVain(peer: string): readonly string[]
  /** The relays of the latest on-demand connections, the newest last. */
  readonly recent: ReadonlySet<string>
}

/**
 * The relays that a search asks: any that may help, only those that are already connected, or one of those. The last two
 * apply only between roots with ports in a large mesh.
 */
export type SearchWidth = 'any' | 'connected' | 'one'

/** What routing needs to know of the mesh. */
export interface RouteMap {
  /** This process, as errors name it. */
  readonly name: string
  /** Whether this actor neither relays nor is relayed. */
  readonly isOff: boolean
  /** Whether this process has neither a record nor an address. */
  readonly isObserver?: boolean
  /** Whether this root or its mesh lacks CPU time. */
  isOverloaded?(): boolean
  /** Whether the mesh suspects that a root has died. */
  isSuspect?(peer: string): boolean
  /** The root that plans this process's routes: a child's root, or an observer's gate. A root has none. */
  planner(this: void): string | undefined
  /** Whether a peer may be on another machine. */
  mayBeRemote(peer: string): boolean
  /** Waits briefly for an unknown peer's record, because a portal can arrive before it. */
  whenKnown(peer: string): Promise<void>
  /** Only for roots. Resolves to undefined if the peer is not a living actor. The default width is `any`. */
  plan?(peer: string, history: RelayHistory, width?: SearchWidth): Promise<RoutePlan | undefined>
  /** The peer id of a living actor's root. */
  rootOf?(peer: string): string | undefined
  /** Calls back with the peer id of each actor that joins or returns, for as long as this actor runs. */
  onUp?(listener: (peer: string) => void): void
}
