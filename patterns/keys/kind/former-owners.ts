// Every actor loads this file, because any member may be the only one that sees the last owner of a kind go.
import { hashOf } from '../../../discovery/core/registry/digest.ts'
import { targetOf } from '../../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../../discovery/records/record.ts'
import type { Discovery, Observation } from '../../../discovery/shell/discovery.ts'
import { RuntimeState } from '../../../nursery/runtime/runtime-state.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import { KEYS_FORMER_OWNERS } from './builtins.ts'
import { groupOf } from './kind.ts'

/** Kinds of which a mesh remembers that an owner has gone. With that many, a first owner gets `lostAt` too. @limit Live state */
export const MAX_FORMER_KINDS = 128

/** The kinds of which an owner has gone, in order or not. Roots advertise them, and adopt those of other roots. */
export class FormerOwners {
  readonly #discovery: Discovery
  readonly #hashes = new Set<number>()

  constructor(discovery: Discovery) {
    this.#discovery = discovery
    discovery.onEvent((event) => this.#onEvent(event))
  }

  get hashes(): number[] {
    return [...this.#hashes]
  }

  /** A full list may lack some kinds, so it stands for all. */
  has(kind: string): boolean {
    return this.#hashes.has(hashOf(kind)) || this.#hashes.size === MAX_FORMER_KINDS
  }

  add(hashes: readonly number[]): void {
    const { root, self } = this.#discovery
    const { size } = this.#hashes
    for (const hash of hashes) if (this.#hashes.size < MAX_FORMER_KINDS) this.#hashes.add(hash)
    if (this.#hashes.size > size && root === self.id) this.#discovery.advertise({ formerOwners: this.hashes })
  }

  /** A new child's parent may have dropped an owner before the root's advert has arrived. */
  async askRoot(): Promise<void> {
    const { root, self, rpc, state } = this.#discovery
    const record = state.registry.get(root)
    if (root !== self.id && record?.protocol !== undefined)
      this.add(await ask(rpc.portal(targetOf(record)), KEYS_FORMER_OWNERS))
  }

  #onEvent(event: Observation): void {
    if (event.type === 'up' || event.type === 'updated') this.add(event.record.adverts?.formerOwners ?? [])
    // An owner that drains leaves the group before it is down.
    if (event.type === 'updated') this.#addGone(event.previous, event.record.meta.groups)
    if (event.type === 'down') this.#addGone(event.record)
  }

  #addGone({ modules, meta }: ActorRecord, groupsNow: readonly string[] = []): void {
    const left = meta.groups?.filter((group) => !groupsNow.includes(group)) ?? []
    if (left.length > 0) this.add(modules.filter((kind) => left.includes(groupOf(kind))).map(hashOf))
  }
}

export const formerOwners: RuntimeState<FormerOwners> = new RuntimeState()
