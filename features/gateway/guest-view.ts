import { createHash } from 'node:crypto'
import type { Gone } from '../../discovery/core/registry/change.ts'
import { compareAge } from '../../discovery/core/registry/version.ts'
import { changesOf } from '../../discovery/lookup/changes.ts'
import { readCursor } from '../../discovery/lookup/inspect.ts'
import { memberOf, showCursor } from '../../discovery/lookup/read-snapshot.ts'
import {
  type DiscoverySnapshot,
  SNAPSHOT_MEMBERS,
  SNAPSHOT_OPTIONS,
  type SnapshotOptions,
} from '../../discovery/shell/snapshot.ts'
import { changesOnlyAdverts } from '../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import { ActorDied, type ActorRef, GreenroomError } from '../../node/errors/errors.ts'
import { readOptions, showGiven } from '../../node/input/read-options.ts'
import type { Route } from '../../rpc/guest/guest-protocol.ts'
import type { GuestAccess } from './guest-access.ts'

/** A change in the actors that a guest sees. */
export interface DirectoryChange {
  readonly type: 'up' | 'updated' | 'down'
  readonly record: ActorRecord
  readonly why?: Gone
}

/** The mesh as one guest sees it. Without the right `see`, that is only the actors that it may call. */
export class GuestView {
  readonly #discovery: Discovery
  readonly #account: GuestAccess

  constructor(discovery: Discovery, account: GuestAccess) {
    this.#discovery = discovery
    this.#account = account
  }

  /** Finds an actor's full record. A hidden actor gives the same error as one that does not exist. */
  find(to: Route): ActorRecord {
    const { registry } = this.#discovery.state
    const candidates = 'id' in to ? [registry.get(to.id)] : registry.find(to.name)
    const record = candidates.find((one) => one !== undefined && this.#redact(one) !== undefined)
    if (record !== undefined) return record
    if ('name' in to)
      throw new GreenroomError(
        'NO_SUCH_ACTOR',
        `no actor named ${showGiven(to.name)} is visible with these rights: check the name, and that a right covers one of its functions`,
      )
    throw new ActorDied({ name: 'the actor', id: to.id }, 'it has ended; the call was not sent', { mayHaveRun: false })
  }

  /** Yields all visible actors in one list, and then each change. */
  directory(): AsyncGenerator<readonly DirectoryChange[], never> {
    return changesOf<readonly DirectoryChange[]>(this.#discovery.life, (push) => ({
      present: [this.#records().map((record) => ({ type: 'up', record }))],
      unsubscribe: this.#discovery.onEvent((event) => {
        if (event.type !== 'up' && event.type !== 'updated' && event.type !== 'down') return
        if (event.type === 'updated' && changesOnlyAdverts(event.previous, event.record)) return
        const record = this.#redact(event.record)
        if (record !== undefined) push([{ type: event.type, record, ...('why' in event ? { why: event.why } : {}) }])
      }),
    }))
  }

  /** The snapshot for a guest without `see`. It is built from nothing, so that new fields of the real one cannot leak. */
  snapshot(gateway: ActorRef, options: SnapshotOptions): DiscoverySnapshot {
    const { limit = SNAPSHOT_MEMBERS, after } = readOptions('snapshot', options, SNAPSHOT_OPTIONS)
    const { mesh, state } = this.#discovery
    const cursor = readCursor(after)
    const all = this.#records()
    const rest = all.filter((record) => cursor === undefined || compareAge(record, cursor) > 0)
    const versions = all.map(({ peerId, inc, seq }) => `${peerId} ${inc} ${seq}`).join()
    const health = { joined: true, leaving: false, stretch: 1, heard: 1 }
    return {
      at: Date.now(),
      mesh,
      profile: state.profile.name,
      self: { ...gateway, root: gateway.id, parent: null, incarnation: 0, ...health },
      arbiter: null,
      election: { mode: 'elastic', term: 0, committee: [], electors: [], waits: null, role: 'none' },
      reigns: [],
      digest: createHash('sha256').update(versions).digest('hex').slice(0, 16),
      counts: { actors: all.length, roots: all.length, hidden: 0, ended: 0, suspects: 0, links: 0, dials: 0, lost: 0 },
      members: rest.slice(0, limit).map((record) => ({ ...memberOf(record, state), linked: false })),
      next: limit > 0 && rest.length > limit ? showCursor(rest[limit - 1]!) : null,
      suspicions: [],
      ended: [],
      links: [],
      dials: [],
      claims: [],
      counters: {},
    }
  }

  #records(): ActorRecord[] {
    return [...this.#discovery.state.registry.actors()].flatMap((record) => this.#redact(record) ?? []).sort(compareAge)
  }

  #redact(record: ActorRecord): ActorRecord | undefined {
    const { mesh, peerId, name, parent, root, inc, rev, seq, status } = record
    // Anyone may be able to sign up, and a user's page needs no tags or groups.
    const meta = this.#account.user === undefined ? record.meta : {}
    const common = { mesh, peerId, name, inc, rev, seq, status, meta, addrs: [] }
    if (this.#account.allows('see'))
      return { ...common, root, modules: record.modules, ...(parent === undefined ? {} : { parent }) }
    const modules = record.modules.filter((namespace) => this.#mayCallInto(namespace))
    return modules.length === 0 ? undefined : { ...common, root: peerId, modules }
  }

  #mayCallInto(namespace: string): boolean {
    const prefix = `call ${namespace}#` as const
    const inside = this.#account.can.find((right) => right.startsWith(prefix))
    return this.#account.allows(inside ?? prefix)
  }
}
