import { targetOf } from '../../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../../discovery/records/record.ts'
import { pause, waitAtMost } from '../../../node/async/wait-at-most.ts'
import { describeError, GreenroomError } from '../../../node/errors/errors.ts'
import type { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { now, startTimer } from '../../../node/scopes/clock.ts'
import { beginWait, endWait } from '../../../node/scopes/waits.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { isNotGranted } from '../../../rpc/access/decide.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import { KEYS_ROUTES } from '../kind/builtins.ts'
import { groupOf, refusalOfArbiter, SHARDS } from '../kind/kind.ts'
import { Link } from './link.ts'

/** A call waits this long while its key has no owner, and then throws `NO_MEMBER`. @limit Live state */
export const KEY_WAIT_MS = 30_000
/** The wait for an owner's list of routes, before the next one is asked too. */
const ANSWER_MS = 1_500
/** The pause while there is no owner, or after one has failed. */
const RETRY_MS = 50

export interface WaitingCall {
  readonly functionId: string
  readonly scope: CancelScope
  /** The path of the key whose running call this is a part of. */
  readonly from: string | undefined
}

/** Where one actor sends its calls for each shard of a kind. It asks an owner only while a call waits. */
export class Routes {
  readonly #runtime: ActorRuntime
  readonly #kind: string
  readonly #links = new Map<string, Link>()
  readonly #table: (Link | undefined)[] = Array.from({ length: SHARDS })
  /** The shards whose routes are only for nested calls. */
  readonly #closing = new Set<number>()
  readonly #waiters = new Map<number, Set<() => void>>()
  /** By peer id, the owners that are being asked. */
  readonly #asking = new Set<string>()
  #informant: { readonly id: string; readonly seen: number } | undefined
  /** That of the latest call that has waited. An owner tells routes only to those who may call it. */
  #functionId = ''
  #turn = 0
  #isRefreshing = false

  constructor(runtime: ActorRuntime, kind: string) {
    this.#runtime = runtime
    this.#kind = kind
  }

  of(shard: number, isNested: boolean): Link | undefined {
    const link = this.#table[shard]
    return link?.isSilent === true || (!isNested && this.#closing.has(shard)) ? undefined : link
  }

  /** An owner that has refused another call may still take nested ones. */
  forget(shard: number, link: Link, isNested: boolean): void {
    if (this.#table[shard] !== link) return
    if (isNested) this.#table[shard] = undefined
    else this.#closing.add(shard)
  }

  /** Call it when an actor has gone. */
  forgetOwner(id: string): void {
    const link = this.#links.get(id)
    if (link === undefined) return
    this.#links.delete(id)
    for (const shard of this.#table.keys()) this.forget(shard, link, true)
    this.#informant = undefined
  }

  /**
   * Waits for the route of a shard.
   *
   * @param until by the user's clock
   * @param cause the call's last refusal
   * @throws GreenroomError `NO_MEMBER`, `RELEASE_TOO_OLD`
   */
  async find(shard: number, call: WaitingCall, until: number, cause: unknown): Promise<void> {
    const { discovery } = this.#runtime
    const { functionId, from, scope } = call
    const isNested = from !== undefined
    while (this.of(shard, isNested) === undefined) {
      const refusal = refusalOfArbiter(discovery, this.#kind)
      if (refusal !== undefined) throw refusal
      if (now() >= until) throw this.#noOwnerError(cause)
      this.#functionId = functionId
      await this.#untilRouted(shard, scope, Math.max(0, until - now()))
    }
  }

  async #untilRouted(shard: number, scope: CancelScope, ms: number): Promise<void> {
    const { life } = this.#runtime.discovery
    const { promise, resolve } = Promise.withResolvers<void>()
    const waiters = this.#waiters.getOrInsertComputed(shard, () => new Set())
    const wait = beginWait(`waiting for an owner of '${this.#kind}'`)
    waiters.add(resolve)
    // The search ends with an error only when this actor does.
    if (!this.#isRefreshing) life.runInStartContext(async () => await this.#refresh()).catch(() => {})
    try {
      await waitAtMost(ms, promise, { timer: startTimer, scopes: [scope, life] })
    } finally {
      endWait(wait)
      waiters.delete(resolve)
      if (waiters.size === 0 && this.#waiters.get(shard) === waiters) this.#waiters.delete(shard)
    }
  }

  async #refresh(): Promise<void> {
    const scopes = [this.#runtime.discovery.life]
    this.#isRefreshing = true
    while (this.#waiters.size > 0) {
      const owner = this.#chooseInformant()
      const hasAnswered = owner !== undefined && (await waitAtMost(ANSWER_MS, this.#ask(owner), { scopes }))
      if (hasAnswered !== true) await pause(RETRY_MS, { scopes })
      this.#wake()
    }
    this.#isRefreshing = false
  }

  /** Keeps an owner for as long as it has news. */
  #chooseInformant(): ActorRecord | undefined {
    const members = this.#runtime.discovery.directory.members(groupOf(this.#kind))
    const free = members.filter(({ peerId }) => !this.#asking.has(peerId))
    const preferred = this.#informant?.id ?? (this.#turn === 0 ? this.#runtime.self.id : undefined)
    return free.find(({ peerId }) => peerId === preferred) ?? free[this.#turn % free.length]
  }

  async #ask(owner: ActorRecord): Promise<boolean> {
    const id = owner.peerId
    const seen = this.#informant?.id === id ? this.#informant.seen : -1
    this.#asking.add(id)
    try {
      const { serial, owners, closing } = await ask(
        this.#runtime.rpc.portal(targetOf(owner)),
        KEYS_ROUTES,
        this.#functionId,
        seen,
      )
      const areKnown = owners.map((one, shard) => this.#route(shard, one, closing.includes(shard))).every(Boolean)
      this.#informant = areKnown && serial !== seen ? { id, seen: serial } : undefined
      if (this.#informant === undefined) this.#turn += 1
      this.#wake()
      return areKnown
    } catch (error) {
      // Another owner is asked next. Without the grant, the call itself names the missing right.
      if (isNotGranted(error)) for (const shard of this.#waiters.keys()) this.#route(shard, id, false)
      this.#informant = undefined
      this.#turn += 1
      return false
    } finally {
      this.#asking.delete(id)
    }
  }

  /** Returns false if the owner is not known here yet. */
  #route(shard: number, id: string | null, isClosing: boolean): boolean {
    const record = id === null ? undefined : this.#runtime.discovery.directory.get(id)
    if (record === undefined) return id === null
    this.#table[shard] = this.#links.getOrInsertComputed(record.peerId, () => new Link(this.#runtime, record))
    if (isClosing) this.#closing.add(shard)
    else this.#closing.delete(shard)
    return true
  }

  #wake(): void {
    const isRefused = refusalOfArbiter(this.#runtime.discovery, this.#kind) !== undefined
    for (const [shard, waiters] of this.#waiters) {
      if (!isRefused && this.of(shard, true) === undefined) continue
      this.#waiters.delete(shard)
      for (const wake of waiters) wake()
    }
  }

  #noOwnerError(cause: unknown): GreenroomError {
    const hasOwners = this.#runtime.discovery.directory.members(groupOf(this.#kind)).length > 0
    const why = hasOwners
      ? `${cause === undefined ? '' : `${describeError(cause)}. `}Owners need an arbiter: run 'greenroom doctor'`
      : 'start an actor that has the result of sharded() in its modules'
    const message = `no owner of '${this.#kind}' took the call within ${KEY_WAIT_MS} ms: ${why}`
    return new GreenroomError('NO_MEMBER', message, { cause })
  }
}
