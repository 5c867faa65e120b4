import { Ring } from '../../node/async/ring.ts'
import type { ActorRef } from '../../node/errors/errors.ts'
import { type ActorInfo, changesOnlyAdverts, infoOf } from '../records/actor-info.ts'
import { changesOf } from './changes.ts'
import type { Gone } from '../core/registry/change.ts'
import type { CoreState } from '../core/state/state.ts'
import { publicTerm } from '../core/state/token.ts'
import { currentDiscovery, type Discovery, type Observation } from '../shell/discovery.ts'

/** Discovery events kept per root. @limit Internal */
export const MAX_KEPT_NEWS = 128

/** A change in the mesh as seen by this actor; plain data. An `ActorRef` has an empty name if its record is unknown. */
export type DiscoveryEvent = {
  /** When this actor saw the change, in milliseconds since the epoch. */
  readonly at: number
} & (
  | { readonly type: 'up' | 'updated'; readonly actor: ActorInfo }
  /**
   * An actor is gone: it shut down (`left`), `by` declared it `dead`, an ancestor is gone (`subtree`), or a new process
   * has its peer id (`restarted`).
   */
  | { readonly type: 'down'; readonly actor: ActorInfo; readonly why: Gone; readonly by: ActorRef | undefined }
  /** This actor finished its first sync. `alone` means that it found no peer. */
  | { readonly type: 'joined'; readonly alone: boolean }
  /** The arbiter changed. `actor` is undefined while there is none. `provisional` is always false. */
  | {
      readonly type: 'arbiter'
      readonly term: number
      readonly actor: ActorInfo | undefined
      readonly self: boolean
      readonly provisional: boolean
    }
  /** This actor became a candidate in an election. */
  | { readonly type: 'stands'; readonly term: number }
  /**
   * The declared electors cannot vote: `names` have another quorum setting (`differs`), are
   * used by two roots (`doubled`), or have not appeared yet (`incomplete`).
   */
  | {
      readonly type: 'electorate'
      readonly problem: 'differs' | 'doubled' | 'incomplete'
      readonly names: readonly string[]
    }
  /** `by` suspects that a root is dead. */
  | { readonly type: 'suspected'; readonly peer: ActorRef; readonly by: ActorRef }
  /** A suspected root proved that it is alive. */
  | { readonly type: 'refuted'; readonly peer: ActorRef }
  /** A peer suspected this actor or declared it dead, and this actor refuted it. */
  | { readonly type: 'accused'; readonly by: ActorRef }
  /** This actor was granted a claim, with this fencing token. */
  | { readonly type: 'claimed'; readonly name: string; readonly term: number; readonly serial: number }
  /** This actor lost a claim: `holder` has a newer token (`fenced`), the `lease` expired, or it was `released`. */
  | {
      readonly type: 'claimLost'
      readonly name: string
      readonly why: 'fenced' | 'lease' | 'released'
      readonly holder: ActorRef | undefined
    }
  /** The first discovery stream to a neighbour opened, or the last one closed. */
  | { readonly type: 'linkUp' | 'linkDown'; readonly peer: ActorRef }
  /** A peer violated the protocol. */
  | { readonly type: 'breach'; readonly peer: ActorRef; readonly why: string }
  /** `by` banned or unbanned a member. */
  | { readonly type: 'banned' | 'unbanned'; readonly peer: ActorRef; readonly by: ActorRef; readonly why: string }
  /** `by` rotated the mesh secret. `epoch` counts the rotations. */
  | { readonly type: 'rotated'; readonly epoch: number; readonly by: ActorRef }
  /** A join address could not be reached and was dropped. */
  | { readonly type: 'seedLost'; readonly peer: ActorRef; readonly outcome: 'refused' | 'failed' }
  /** Another process is running with this actor's identity. */
  | { readonly type: 'conflict' }
)

/**
 * Yields every change in the mesh that this actor sees from now on, until you leave the loop. A cancel point.
 *
 * @throws LimitExceeded when the consumer lags more than 10,000 events behind
 * @throws GreenroomError `NO_ACTOR` when no actor is running in this process
 * @example
 * ```ts
 * for await (const event of discovery.events())
 *   if (event.type === 'down') console.log(`${event.actor.name} is gone: ${event.why}`)
 * ```
 */
export function events(): AsyncGenerator<DiscoveryEvent, never> {
  const discovery = currentDiscovery()
  return changesOf(discovery.life, (push) => ({ unsubscribe: onDiscoveryEvent(discovery, push) }))
}

/**
 * Subscribes to public discovery events. Returns an unsubscribe function.
 *
 * @param isWanted filters events before they are converted
 */
export function onDiscoveryEvent(
  discovery: Discovery,
  listener: (event: DiscoveryEvent) => void,
  isWanted: (observed: Observation) => boolean = () => true,
): () => void {
  return discovery.onEvent((observed) => {
    const event = isWanted(observed) ? eventOf(observed, discovery.state) : undefined
    if (event !== undefined) listener(event)
  })
}

function eventOf(observed: Observation, { registry, election }: CoreState): DiscoveryEvent | undefined {
  const at = Date.now()
  const refOf = (id: string): ActorRef => ({ name: registry.stored(id)?.record.name ?? '', id })
  switch (observed.type) {
    case 'up':
      return { at, type: 'up', actor: infoOf(observed.record) }
    case 'updated':
      if (changesOnlyAdverts(observed.previous, observed.record)) return undefined
      return { at, type: 'updated', actor: infoOf(observed.record) }
    case 'down': {
      const { record, why } = observed
      const by = why === 'dead' ? registry.tombstone(record.peerId)?.by : undefined
      return { at, type: 'down', actor: infoOf(record), why, by: by === undefined ? undefined : refOf(by) }
    }
    case 'joined':
      return { at, type: 'joined', alone: observed.alone }
    case 'arbiter': {
      const { token, self } = observed
      const record = token === null ? undefined : registry.get(token.peerId)
      return {
        at,
        type: 'arbiter',
        term: token?.term ?? election.term,
        actor: record && infoOf(record),
        self,
        provisional: false,
      }
    }
    case 'stands':
      return { at, type: 'stands', term: observed.term }
    case 'electorate':
      return { at, type: 'electorate', problem: observed.problem, names: observed.names }
    case 'suspected':
      return { at, type: 'suspected', peer: refOf(observed.peerId), by: refOf(observed.by) }
    case 'refuted':
      return { at, type: 'refuted', peer: refOf(observed.peerId) }
    case 'accused':
      return { at, type: 'accused', by: refOf(observed.by) }
    case 'claimed': {
      const { name, fence } = observed
      return { at, type: 'claimed', name, term: publicTerm(fence), serial: fence.serial }
    }
    case 'claimLost': {
      const { name, why, holder } = observed
      return { at, type: 'claimLost', name, why, holder: holder === null ? undefined : refOf(holder) }
    }
    case 'linkUp':
    case 'linkDown':
      return { at, type: observed.type, peer: refOf(observed.peerId) }
    case 'breach':
      return { at, type: 'breach', peer: refOf(observed.peerId), why: observed.why }
    case 'banned':
    case 'unbanned': {
      const { peer, name, by, why } = observed.ban
      return { at, type: observed.type, peer: { name, id: peer }, by, why }
    }
    case 'rotated':
      return { at, type: 'rotated', epoch: observed.epoch, by: observed.by }
    case 'seedLost':
      return { at, type: 'seedLost', peer: refOf(observed.peerId), outcome: observed.outcome }
    case 'conflict':
      return { at, type: 'conflict' }
    default:
      return undefined
  }
}

/** Mesh-wide events only. Events of child actors are kept by their parents, in more detail. */
const KEPT_TYPES: ReadonlySet<Observation['type']> = new Set<Observation['type']>([
  'up',
  'down',
  'joined',
  'arbiter',
  'stands',
  'suspected',
  'refuted',
  'accused',
  'banned',
  'unbanned',
  'rotated',
  'conflict',
])

/** Keeps the latest events about roots, elections and suspicions for observers that connect later. */
export function keepRecentEvents(discovery: Discovery): { recent(): readonly DiscoveryEvent[] } {
  const kept = new Ring<DiscoveryEvent>({ maxItems: MAX_KEPT_NEWS })
  onDiscoveryEvent(
    discovery,
    (event) => kept.push(event),
    (observed) => KEPT_TYPES.has(observed.type) && !('record' in observed && observed.record?.parent !== undefined),
  )
  return { recent: () => kept.toArray() }
}
