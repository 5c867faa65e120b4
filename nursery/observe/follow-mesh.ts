import { CancelScope, currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { ActorDied, type ActorRef, describeError } from '../../node/errors/errors.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'
import { sleep } from '../../node/scopes/timeouts.ts'
import { MAX_KEPT_NEWS } from '../../discovery/lookup/recent-events.ts'
import { isNotGranted } from '../../rpc/access/decide.ts'
import { builtinId } from '../../rpc/functions/builtins.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { LossyQueue } from '../events/lossy-queue.ts'
import type { Gap } from './mesh-observer.ts'
import { type DiscoveryHistory, mergeEvents } from './merge-events.ts'
import {
  isWanted,
  keyOf,
  latestOf,
  type Observed,
  type ObserveRequest,
  readObserved,
  sizeOf,
  refOf,
} from '../events/observed.ts'
import { OBSERVED_AT_ONCE } from '../events/observed-queue.ts'
import type { ObserverConnection } from './observer-connection.ts'

/** Delay before resubscribing to a root that stopped answering but is still a member. */
export const OBSERVE_AGAIN_MS = 1_000
/** Default wait for history before live items are yielded. */
export const RECALLED_MS = 1_500
/** Maximum roots that one observer follows. */
export const MAX_FOLLOWED_ROOTS = 1_024
/** Number of oldest roots that are asked for the discovery history. */
export const MAX_TELLERS = 3

/** Keys in `#recalling` besides root ids: the member list, and the discovery history of the gate and oldest roots. */
const MEMBERS = 'members'
const GATE_HISTORY = 'news'
const OLDEST_HISTORY = 'oldest news'
/** Selects only a root's discovery events. */
const DISCOVERY_ONLY = { events: false, level: 'silent', below: false, discovery: true } as const

/** An observed item with its source, or a gap. */
export type Followed = { readonly from: ActorRef; readonly item: Observed } | { readonly gap: Gap }

export interface FollowRequest extends Omit<ObserveRequest, 'below'> {
  /** How long to wait for history. */
  readonly timeoutMs: number
  /** Whether to continue with live items after the history. */
  readonly follow: boolean
}

/**
 * Follows every tree of a mesh, with one stream per root, including roots that join later. Leave the loop to stop.
 *
 * @param read maps an item to the value to yield, or to `undefined` to skip it
 */
export function followMesh<T>(
  connection: ObserverConnection,
  request: FollowRequest,
  read: (followed: Followed) => T | undefined,
): AsyncGenerator<T, void> {
  const follower = new MeshFollower(connection, request)
  const items = follower.items(read)
  const leave = items.return.bind(items)
  // `return()` queues behind a pending `next()`, so wake the generator first.
  items.return = async (value) => {
    follower.leave()
    return await leave(value)
  }
  return items
}

class MeshFollower {
  readonly #connection: ObserverConnection
  readonly #request: FollowRequest
  readonly #scope: CancelScope
  readonly #queue = new LossyQueue<Followed>((followed) => ('item' in followed ? sizeOf(followed.item) : 0))
  /** Live roots, according to the gate. */
  readonly #live = new Map<string, Target>()
  /** Running subscriptions, by root id. */
  readonly #pumps = new Map<string, Promise<void>>()
  #gatePump: Promise<void> = Promise.resolve()
  readonly #recalled: Observed[] = []
  /** The gate's discovery history. */
  #gateHistory: DiscoveryHistory | undefined
  /** Discovery histories of the oldest roots, oldest first. `undefined` until a root answers. */
  #oldestHistories: (DiscoveryHistory | undefined)[] = []
  /** Sources whose history has not arrived yet. */
  #recalling: Set<string> | undefined
  #allRecalled = Promise.withResolvers<void>()
  #failure: { readonly error: unknown } | undefined
  #left = false
  /** Trees that refused their history, or did not send it in time. Without a gap, they would look empty. */
  readonly #unread: Followed[] = []

  constructor(connection: ObserverConnection, request: FollowRequest) {
    this.#connection = connection
    this.#request = request
    this.#scope = new CancelScope(connection.scope)
  }

  leave(): void {
    this.#left = true
    this.#queue.wake()
  }

  async *items<T>(read: (followed: Followed) => T | undefined): AsyncGenerator<T, void> {
    const select = (followed: readonly Followed[]): T[] => followed.flatMap((one) => read(one) ?? [])
    try {
      currentScope().throwIfCancelled()
      this.#scope.throwIfCancelled()
      await this.#begin()
      yield* select([...(await this.#past()), ...this.#unread])
      while (this.#request.follow && !this.#left) {
        await untilCancelled(this.#scope, this.#queue.waitForItems())
        if (this.#failure !== undefined) throw this.#failure.error
        const { missed, items } = this.#queue.take(OBSERVED_AT_ONCE)
        if (missed > 0) yield* select([{ gap: { at: Date.now(), type: 'lagged', missed, actor: undefined } }])
        yield* select(items)
      }
    } finally {
      this.#scope.cancel('the observer stopped following')
      await Promise.allSettled([...this.#pumps.values(), this.#gatePump])
      this.#scope.close()
    }
  }

  async #begin(): Promise<void> {
    const { recent, discovery, follow } = this.#request
    if (recent > 0) this.#recalling = new Set(discovery ? [MEMBERS, GATE_HISTORY] : [MEMBERS])
    const subscribed = Promise.withResolvers<void>()
    // Subscribe before listing the members, so that no join in between is missed.
    if (follow || (recent > 0 && discovery))
      this.#gatePump = this.#scope.run(async () => await this.#followGate(subscribed.resolve))
    // A history-only request cannot miss anything, so it need not wait.
    if (!follow) subscribed.resolve()
    await untilCancelled(currentScope(), Promise.race([subscribed.promise, this.#gatePump]))
    if (this.#failure !== undefined) throw this.#failure.error
    const roots = await this.#addCurrentRoots()
    if (recent > 0 && discovery) {
      this.#recalling?.add(OLDEST_HISTORY)
      this.#pumps.set(
        OLDEST_HISTORY,
        this.#scope.run(async () => await this.#readOldestHistories(roots.slice(0, MAX_TELLERS))),
      )
    }
    this.#recall(MEMBERS, [])
  }

  /** Subscribes to all current roots and returns them, oldest first. */
  async #addCurrentRoots(): Promise<Target[]> {
    const roots = (await this.#connection.members()).filter(({ parent }) => parent === null)
    for (const { name, id, addresses } of roots) this.#addRoot({ name, id, addresses })
    return roots
  }

  /** Applies the joins and exits that happened between the subscriptions to two gates. */
  async #catchUp(): Promise<void> {
    const current = new Set((await this.#addCurrentRoots()).map(({ id }) => id))
    for (const id of this.#live.keys()) if (!current.has(id)) this.#live.delete(id)
  }

  async #past(): Promise<Followed[]> {
    if (this.#recalling === undefined) return []
    const late = Promise.withResolvers<void>()
    const timer = new LoopTimer(this.#request.timeoutMs, late.resolve)
    try {
      await untilCancelled(currentScope(), Promise.race([this.#allRecalled.promise, late.promise]))
    } finally {
      timer.stop()
    }
    // With `follow`, a slow root's past items still arrive later, so nothing is missing.
    if (!this.#request.follow) this.#reportLate(this.#recalling)
    this.#recalling = undefined
    // Fall back to the gate's history if none of the oldest roots answered.
    const histories = this.#oldestHistories.some((history) => history !== undefined)
      ? this.#oldestHistories
      : [this.#gateHistory]
    const sources = mergeEvents(histories.flatMap((history) => history ?? []))
    const ofMesh = [...sources.keys()].filter((item) => isWanted(item, this.#request))
    const past = withoutCopies([...this.#recalled.splice(0), ...ofMesh])
    return latestOf(past, this.#request.recent).map((item) => ({
      from: sources.get(item) ?? this.#connection.gate,
      item,
    }))
  }

  #reportLate(sources: ReadonlySet<string>): void {
    const why = `no answer within ${this.#request.timeoutMs} ms`
    for (const root of this.#live.values())
      if (sources.has(root.id)) this.#unread.push({ gap: { at: Date.now(), type: 'silent', actor: refOf(root), why } })
  }

  #addRoot(root: Target): void {
    this.#live.set(root.id, root)
    if (this.#pumps.has(root.id) || this.#pumps.size >= MAX_FOLLOWED_ROOTS) return
    this.#recalling?.add(root.id)
    const pump = this.#scope.run(async () => await this.#followRoot(root))
    this.#pumps.set(
      root.id,
      pump.finally(() => this.#pumps.delete(root.id)),
    )
  }

  /** Follows the gate's discovery events. Switches to another root if the gate stops answering. */
  async #followGate(onSubscribed: () => void): Promise<void> {
    const { follow, actors } = this.#request
    let hasSwitched = false
    while (!this.#scope.cancelled) {
      const { gate } = this.#connection
      const recent = this.#recalling?.has(GATE_HISTORY) === true ? this.#request.recent : 0
      try {
        for await (const batch of this.#observe(gate, { ...DISCOVERY_ONLY, recent, ...(actors && { actors }) })) {
          onSubscribed()
          if (this.#recalling?.has(GATE_HISTORY) === true) {
            this.#gateHistory ??= { from: gate, items: batch }
            this.#recall(GATE_HISTORY, [])
          } else for (const item of batch) this.#onDiscovery(gate, item)
          if (!follow) return
          if (hasSwitched) await this.#catchUp()
          hasSwitched = false
        }
        throw new ActorDied(gate, 'its event stream ended')
      } catch (error) {
        if (this.#scope.cancelled) return
        try {
          this.#connection.leaveGate(gate, error)
          // Unlike a subscription, this passes over further roots that do not answer.
          await this.#addCurrentRoots()
          hasSwitched = true
        } catch (cause) {
          this.#fail(cause)
          return
        }
      }
    }
  }

  /** Reads the discovery history of the oldest roots, because the gate may have joined recently. */
  async #readOldestHistories(roots: readonly Target[]): Promise<void> {
    const read = async (from: Target, rank: number): Promise<void> => {
      try {
        // Request it unfiltered: it shows whether that root was ever declared dead.
        for await (const items of this.#observe(from, { ...DISCOVERY_ONLY, recent: MAX_KEPT_NEWS })) {
          this.#oldestHistories[rank] = { from, items }
          return
        }
      } catch {
        // The subscription to this root's tree reports the gap.
      }
    }
    this.#oldestHistories = roots.map(() => undefined)
    await Promise.all(roots.map(read))
    this.#recall(OLDEST_HISTORY, [])
  }

  #onDiscovery(gate: Target, item: Observed): void {
    if (!('discovery' in item)) return
    const { discovery: event } = item
    if (event.type === 'up' && event.actor.parent === undefined) this.#addRoot(event.actor)
    if (event.type === 'down') this.#live.delete(event.actor.id)
    if (this.#request.discovery && isWanted(item, this.#request)) this.#queue.push({ from: gate, item })
  }

  /** Follows a root's tree for as long as the root is a member. */
  async #followRoot(root: Target): Promise<void> {
    const { events, level, recent, actors } = this.#request
    const request = { events, level, below: true, discovery: false, ...(actors === undefined ? {} : { actors }) }
    let lastError = ''
    for (let past = recent; this.#live.has(root.id); past = 0) {
      try {
        let first = true
        // A root that restarts with its identity may have new addresses.
        for await (const batch of this.#observe(this.#live.get(root.id)!, { ...request, recent: past })) {
          if (first && this.#recalling !== undefined) this.#recall(root.id, batch)
          else for (const item of batch) this.#take(root, item)
          first = false
          lastError = ''
        }
        throw new ActorDied(root, 'its event stream ended')
      } catch (error) {
        this.#recall(root.id, [])
        if (this.#scope.cancelled || !this.#live.has(root.id)) return
        const why = describeError(error)
        const refused = isNotGranted(error)
        const gaps = !this.#request.follow && refused ? this.#unread : this.#queue
        if (why !== lastError)
          gaps.push({ gap: { at: Date.now(), type: 'silent', actor: refOf(root), why, ...(refused && { refused }) } })
        lastError = why
        try {
          await sleep(OBSERVE_AGAIN_MS)
        } catch {
          return
        }
      }
    }
  }

  async *#observe(target: Target, request: ObserveRequest): AsyncGenerator<readonly Observed[]> {
    for await (const batch of this.#connection.portal(target).stream(builtinId('observe'), request))
      yield Array.isArray(batch) ? batch.flatMap((item) => readObserved(item) ?? []) : []
  }

  #take(root: Target, item: Observed): void {
    if (!('missed' in item)) this.#queue.push({ from: refOf(root), item })
    else this.#queue.push({ gap: { at: Date.now(), type: 'lagged', missed: item.missed, actor: refOf(root) } })
  }

  /** Records a source's history. A failed source passes an empty list. */
  #recall(from: string, items: readonly Observed[]): void {
    if (this.#recalling === undefined) return
    this.#recalled.push(...items)
    this.#recalling.delete(from)
    if (this.#recalling.size === 0) this.#allRecalled.resolve()
  }

  #fail(error: unknown): void {
    this.#failure = { error }
    this.#queue.wake()
  }
}

/** Removes duplicates. The audit event for stopping a root is stored by that root and by others. */
function withoutCopies(items: readonly Observed[]): Observed[] {
  return [...new Map(items.map((item) => [keyOf(item) ?? item, item])).values()]
}
