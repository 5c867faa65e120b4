import { selectionOf, type Where } from '../../discovery/lookup/selection.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { startTimer } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { Member } from './member.ts'

/** The members of one group. It reads the registry only after a change. */
export class MemberList {
  readonly #runtime: ActorRuntime
  readonly #group: string
  /** By peer id and incarnation. Includes former members that still have calls from here. */
  readonly #known = new Map<string, Member>()
  readonly #waiters = new Set<() => void>()
  #current: readonly Member[] | undefined
  #selected = new WeakMap<Where, readonly Member[]>()

  constructor(runtime: ActorRuntime, group: string) {
    this.#runtime = runtime
    this.#group = group
  }

  /** The members that match and are not draining, oldest first. */
  select(where?: Where): readonly Member[] {
    this.#current ??= this.#read()
    const all = this.#current
    if (where === undefined) return all
    return this.#selected.getOrInsertComputed(where, () => {
      const { matches } = selectionOf({ where })
      return all.filter(({ record }) => matches(record))
    })
  }

  known(): Member[] {
    return [...this.#known.values()]
  }

  /** Call it when the registry has changed, or a member has begun to drain. */
  changed(): void {
    const listed = this.#current
    this.#current = undefined
    if (this.#waiters.size === 0) return
    // Most changes concern other groups, and must not cost time for each waiting call.
    const before = listed?.map(({ record }) => record)
    const after = this.select()
    if (before?.length === after.length && after.every(({ record }, i) => record === before[i])) return
    for (const wake of this.#waiters) wake()
  }

  /** Waits for the next change of the members, for at most `ms`. @throws Cancelled if the scope is cancelled or the actor has ended */
  async untilChanged(ms: number, scope: CancelScope): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#waiters.add(resolve)
    const scopes = [scope, this.#runtime.discovery.life]
    await waitAtMost(ms, promise, { timer: startTimer, scopes }).finally(() => this.#waiters.delete(resolve))
  }

  #read(): Member[] {
    const listed = new Set<Member>()
    for (const record of this.#runtime.discovery.directory.members(this.#group)) {
      const key = `${record.peerId} ${record.inc}`
      const member = this.#known.getOrInsertComputed(key, () => new Member(this.#runtime, record))
      member.update(record)
      listed.add(member)
    }
    for (const [key, member] of this.#known) if (!listed.has(member) && member.running === 0) this.#known.delete(key)
    this.#selected = new WeakMap()
    return [...listed].filter(({ isDraining }) => !isDraining)
  }
}
