import { hostIdIn } from '../../../discovery/records/instance-group.ts'
import type { ActorRef } from '../../../index.ts'
import type { MemberSnapshot, MeshEvent } from '../../../observe.ts'
import { setNewest } from '../../../node/async/bounded.ts'
import { shortId } from '../../../node/actor/show-name.ts'
import { isRef } from '../../../nursery/events/observed.ts'

/** Roots that are remembered. The one that was seen longest ago is dropped first. @limit Internal */
const MAX_KNOWN_ROOTS = 4_096

interface KnownRoot {
  readonly name: string
  /** Set for an instance of a deployed folder. */
  readonly hostId: string | undefined
}

/** Remembers the host of each instance, because events name instances that have ended. */
export class InstanceHosts {
  readonly #roots = new Map<string, KnownRoot>()
  #revision = 0

  /** Changes whenever a name may have changed. */
  get revision(): number {
    return this.#revision
  }

  takeMembers(members: readonly MemberSnapshot[]): void {
    for (const member of members) if (member.parent === null) this.#takeRoot(member)
  }

  takeEvent(event: MeshEvent): void {
    const hasRecord =
      event.type === 'up' || event.type === 'updated' || event.type === 'down' || event.type === 'arbiter'
    if (hasRecord && event.actor !== undefined && event.actor.parent === undefined) this.#takeRoot(event.actor)
  }

  /** Whether a discovery event names a root, or the host of one, that has not been seen. */
  lacksRootOf(event: MeshEvent): boolean {
    if (!('seenBy' in event)) return false
    const named = [event.seenBy, 'peer' in event && event.peer, 'by' in event && event.by].filter(isRef)
    const hostId = 'actor' in event ? this.#roots.get(event.actor?.id ?? '')?.hostId : undefined
    const ids = named.map(({ id }) => this.#roots.get(id)?.hostId ?? id).concat(hostId ?? [])
    return ids.some((id) => !this.#roots.has(id))
  }

  /** The name of an instance's host, or its id suffix if the name is unknown. Undefined for any other actor. */
  hostOf(id: string): string | undefined {
    const hostId = this.#roots.get(id)?.hostId
    return hostId === undefined ? undefined : (this.#roots.get(hostId)?.name ?? shortId(hostId))
  }

  /** Restores the name of a root that the event's source had already forgotten. */
  withName<Ref extends ActorRef>(actor: Ref): Ref {
    return actor.name === '' ? { ...actor, name: this.#roots.get(actor.id)?.name ?? '' } : actor
  }

  /** Names an instance with its host, such as `chat on alpha`. Any other actor only gets {@link withName}. */
  named<Ref extends ActorRef>(actor: Ref): Ref {
    const host = this.hostOf(actor.id)
    return host === undefined
      ? this.withName(actor)
      : { ...actor, name: `${this.#roots.get(actor.id)!.name} on ${host}` }
  }

  /** Copies an event or a history entry for display, with each instance {@link named}. */
  withHosts<Source extends object>(source: Source): Source {
    const fields = Object.entries(source).map(([field, value]) => [field, isRef(value) ? this.named(value) : value])
    return Object.fromEntries(fields) as Source
  }

  #takeRoot({ id, name, groups }: ActorRef & { readonly groups: readonly string[] }): void {
    const known = this.#roots.get(id)
    // The last record of a root that has left may lack its groups.
    const hostId = hostIdIn(groups) ?? known?.hostId
    if (known?.name !== name || known.hostId !== hostId) this.#revision += 1
    setNewest(this.#roots, id, { name, hostId }, MAX_KNOWN_ROOTS)
  }
}
