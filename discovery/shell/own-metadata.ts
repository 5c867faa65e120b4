import { InvalidArgument, LimitExceeded } from '../../node/errors/errors.ts'
import { checkGroup, checkTags, MAX_GROUPS, type Metadata } from '../records/metadata.ts'
import { groupOfKind } from '../records/overflow.ts'
import { sameStrings } from '../core/registry/version.ts'

/** This actor's current tags, groups and version. */
export class OwnMetadata {
  /** Reference count per group. */
  readonly #memberships = new Map<string, number>()
  /** The groups that {@link leaveAll} keeps. */
  readonly #lasting = new Set<string>()
  /** The groups of the kinds that it serves, which do not count against the limit. */
  readonly #ofKinds = new Set<string>()
  #value: Metadata
  #hasLeftAll = false
  #check: (next: Metadata) => void = () => {}
  #changed: () => void = () => {}

  constructor(initial: Metadata) {
    this.#value = initial
    for (const group of initial.groups ?? []) this.#memberships.set(group, 1)
  }

  get value(): Metadata {
    return this.#value
  }

  /**
   * Connects the metadata to the actor's record.
   *
   * @param check throws if the record would be too large, which cancels the change
   * @param changed called when the record must be re-signed
   */
  link(check: (next: Metadata) => void, changed: () => void): void {
    this.#check = check
    this.#changed = changed
  }

  /** @throws InvalidArgument naming the invalid tag */
  setTags(tags: readonly string[]): void {
    const checked = checkTags(tags)
    const now = this.#value.tags ?? []
    if (sameStrings(now, checked)) return
    this.#change({ ...this.#value, tags: checked })
  }

  /** Joins a group and returns an idempotent leave function. @throws LimitExceeded above `MAX_GROUPS` groups */
  join(group: string, { outlastsDrain = false } = {}): () => void {
    checkGroup(group)
    if (outlastsDrain) this.#lasting.add(group)
    const others = this.#memberships.get(group) ?? 0
    if (others === 0) {
      if (this.#memberships.size - this.#ofKinds.size >= MAX_GROUPS)
        throw new LimitExceeded('MAX_GROUPS', `cannot join '${group}': this actor is already in ${MAX_GROUPS} groups`)
      this.#setGroups([...this.#memberships.keys(), group])
    }
    this.#memberships.set(group, others + 1)
    let left = false
    return () => {
      if (left) return
      left = true
      this.#leave(group)
    }
  }

  /** Joins the groups of these modules, which are kinds of entities, in one change. @throws InvalidArgument if they do not fit */
  joinKinds(kinds: readonly string[]): void {
    const groups = kinds.map(groupOfKind)
    this.#setGroups([...new Set([...this.#memberships.keys(), ...groups])])
    for (const group of groups) {
      this.#ofKinds.add(group)
      this.#memberships.set(group, (this.#memberships.get(group) ?? 0) + 1)
    }
  }

  /** Leaves all groups for good, except those that outlast a drain. Later memberships are not announced. */
  leaveAll(): void {
    if (this.#memberships.size > 0)
      this.#setGroups([...this.#memberships.keys()].filter((one) => this.#lasting.has(one)))
    this.#hasLeftAll = true
  }

  #leave(group: string): void {
    const others = (this.#memberships.get(group) ?? 0) - 1
    if (others > 0) {
      this.#memberships.set(group, others)
      return
    }
    this.#memberships.delete(group)
    this.#setGroups([...this.#memberships.keys()])
  }

  #setGroups(groups: readonly string[]): void {
    if (!this.#hasLeftAll) this.#change({ ...this.#value, groups: groups.toSorted() })
  }

  #change(next: Metadata): void {
    try {
      this.#check(next)
    } catch (cause) {
      throw new InvalidArgument(
        'tags and groups, with the name, the modules and the addresses of this actor, do not fit into its record: use fewer or shorter ones',
        { cause },
      )
    }
    this.#value = next
    this.#changed()
  }
}
