import type { ActorRecord } from '../../records/record.ts'
import type { Change, Gone } from './change.ts'
import type { VerifiedRecord } from './fact.ts'
import type { CoreLimits } from './limits.ts'
import type { Member, Members } from './members.ts'
import { compareAge, sameStrings } from './version.ts'

const nothing: readonly never[] = []

/**
 * Derives which records are visible. An actor is visible while it and all its ancestors are alive, and no parent is
 * younger than its child.
 *
 * Visibility is never sent or merged, so one refutation by a wrongly accused root restores its whole subtree.
 */
export class Visibility {
  readonly #members: Members
  readonly #oldestRoots: OldestRoots
  readonly #limits: CoreLimits

  constructor(members: Members, limits: CoreLimits) {
    this.#members = members
    this.#limits = limits
    this.#oldestRoots = new OldestRoots(limits.committee)
    for (const root of this.#rootsUp()) this.#oldestRoots.add(root)
  }

  /** The oldest roots that are up, oldest first. */
  oldestRoots(): readonly ActorRecord[] {
    return this.#oldestRoots.first(() => this.#rootsUp())
  }

  /** Inserts or replaces an actor's record. */
  put(known: VerifiedRecord, now: number, changes: Change[]): void {
    const { record } = known
    const before = this.#members.get(record.peerId)
    const previous = before?.shown === true ? before.known.record : undefined
    let member: Member
    if (before === undefined) member = this.#members.insert(known, now)
    else if (previous !== undefined && hasSameIndexKeys(previous, record)) {
      this.#refresh(before, known)
      changes.push({ type: 'updated', record, previous })
      return
    } else {
      member = before
      // Keep `hiddenAt` of a hidden record, or repeated updates would stop it from expiring.
      if (member.shown) this.#hide(member, now)
      this.#members.replace(member, known)
    }
    if (this.#isAlive(record)) this.#show(member)
    const restarted = previous !== undefined && previous.inc !== record.inc
    if (previous !== undefined && (restarted || !member.shown)) {
      changes.push({ type: 'down', record: previous, why: restarted ? 'restarted' : 'subtree' })
    }
    if (member.shown && previous !== undefined && !restarted) changes.push({ type: 'updated', record, previous })
    else if (member.shown) changes.push({ type: 'up', record })
    this.#settleBelow(record.peerId, now, changes)
  }

  /** Updates a visible record whose index keys are unchanged. */
  #refresh(member: Member, known: VerifiedRecord): void {
    const before = member.known.record
    const { record } = known
    this.#members.refresh(member, known)
    if (record.parent !== undefined) return
    this.#oldestRoots.delete(before)
    if (record.status === 'up') this.#oldestRoots.add(record)
  }

  remove(member: Member, why: Gone, now: number, changes: Change[]): void {
    const { record } = member.known
    if (member.shown) {
      changes.push({ type: 'down', record, why })
      this.#hide(member, now)
    }
    this.#members.forget(member)
    this.#settleBelow(record.peerId, now, changes)
  }

  /** Updates the visibility of an actor's descendants. */
  #settleBelow(peerId: string, now: number, changes: Change[]): void {
    const queue = [...this.#members.children(peerId)]
    for (let index = 0; index < queue.length; index++) {
      const member = queue[index]
      if (member === undefined) continue
      const { record } = member.known
      const alive = this.#isAlive(record)
      if (alive === member.shown) continue
      if (alive) {
        this.#show(member)
        changes.push({ type: 'up', record })
      } else {
        this.#hide(member, now)
        changes.push({ type: 'down', record, why: 'subtree' })
      }
      for (const child of this.#members.children(record.peerId)) queue.push(child)
    }
  }

  #isAlive(record: ActorRecord): boolean {
    if (record.parent === undefined) return true
    const above = this.#members.get(record.parent)
    const parent = above?.shown === true ? above.known.record : undefined
    if (parent === undefined || parent.root !== record.root || parent.inc > record.inc) return false
    return this.#depth(parent) < this.#limits.depth
  }

  #depth(record: ActorRecord): number {
    let depth = 0
    let above: ActorRecord | undefined = record
    while (above?.parent !== undefined && depth <= this.#limits.depth) {
      above = this.#members.get(above.parent)?.known.record
      depth++
    }
    return depth
  }

  #show(member: Member): void {
    const { record } = member.known
    this.#members.show(member)
    if (record.parent === undefined && record.status === 'up') this.#oldestRoots.add(record)
  }

  #hide(member: Member, now: number): void {
    const { record } = member.known
    this.#members.hide(member, now)
    if (record.parent === undefined) this.#oldestRoots.delete(record)
  }

  *#rootsUp(): Generator<ActorRecord> {
    for (const { known } of this.#members.roots()) if (known.record.status === 'up') yield known.record
  }
}

/** Whether one record can replace the other without changing any index. */
function hasSameIndexKeys(a: ActorRecord, b: ActorRecord): boolean {
  const groups = [a.meta.groups ?? nothing, b.meta.groups ?? nothing] as const
  return (
    a.inc === b.inc &&
    a.name === b.name &&
    a.parent === b.parent &&
    a.root === b.root &&
    sameStrings(groups[0], groups[1])
  )
}

/** Tracks the oldest roots incrementally, without scanning all roots at each change. */
export class OldestRoots {
  readonly #size: number
  /** Spare entries are kept so that a few removals need no rescan. */
  readonly #most: number
  #oldest: ActorRecord[] = []
  /** Whether any roots are missing from `#oldest`. */
  #more = false
  #first: readonly ActorRecord[] | undefined

  constructor(size: number) {
    this.#size = size
    this.#most = 4 * size
  }

  add(root: ActorRecord): void {
    const oldest = this.#oldest
    const youngest = oldest.at(-1)
    if (this.#more && (youngest === undefined || compareAge(root, youngest) > 0)) return
    let index = oldest.length
    for (let above = oldest[index - 1]; above !== undefined && compareAge(root, above) < 0; above = oldest[index - 1]) {
      index--
    }
    oldest.splice(index, 0, root)
    if (oldest.length > this.#most) {
      oldest.pop()
      this.#more = true
    }
    if (index < this.#size) this.#first = undefined
  }

  delete(root: ActorRecord): void {
    const index = this.#oldest.indexOf(root)
    if (index < 0) return
    this.#oldest.splice(index, 1)
    if (index < this.#size) this.#first = undefined
  }

  /** The oldest roots, oldest first. `all` is called only when a rescan is needed. */
  first(all: () => Iterable<ActorRecord>): readonly ActorRecord[] {
    if (this.#oldest.length < this.#size && this.#more) {
      this.#oldest = []
      this.#more = false
      for (const root of all()) this.add(root)
    }
    this.#first ??= this.#oldest.slice(0, this.#size)
    return this.#first
  }
}
