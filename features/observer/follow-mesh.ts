import type { DiscoveryEvent } from '../../discovery/lookup/events.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import type { ActorRef } from '../../node/errors/errors.ts'
import { CancelScope, currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { isNotGranted } from '../../rpc/access/decide.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { lossyQueue, OBSERVED_AT_ONCE } from '../../nursery/events/observed-queue.ts'
import {
  isRef,
  isWanted,
  keyOf,
  latestOf,
  type Observed,
  type ObserveRequest,
  refOf,
  sizeOf,
  timeOf,
} from '../../nursery/events/observed.ts'
import { OBSERVER_ACK_MS, reasonOf } from '../../nursery/inspect/ask-all.ts'
import { watcher } from '../../rpc/streams/watcher.ts'
import { DISCOVERY_REQUEST, GateFollower } from './gate-follower.ts'
import type { Gap } from './mesh-observer.ts'
import type { ObserverConnection } from './observer-connection.ts'
import { SeenItems, TreeFollower, type TreeFollowerOptions } from './tree-follower.ts'

/** Default wait for past items. @limit Option */
export const RECALLED_MS = 1_500
/** The part of that wait that a tree may use. The rest is for connecting and for the reply. */
const TREE_SHARE = 2 / 3
/** Roots that one observer follows. @limit Internal */
const MAX_FOLLOWED_ROOTS = 1_024
/** Number of oldest roots that are asked for the discovery history. @limit Internal */
const MAX_TELLERS = 3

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
  async function* follow(): AsyncGenerator<T, void> {
    yield* new MeshFollower(connection, request).items(read)
  }
  return watcher('following the mesh', follow())
}

class MeshFollower {
  readonly #connection: ObserverConnection
  readonly #request: FollowRequest
  readonly #scope: CancelScope
  readonly #queue = lossyQueue<Followed>((followed) => ('item' in followed ? sizeOf(followed.item) : 0))
  readonly #seen = new SeenItems()
  #startedAt = 0
  /** The followers of the live roots, by root id. */
  readonly #trees = new Map<string, TreeFollower>()
  /** Background work that has not ended yet. */
  readonly #tasks = new Set<Promise<void>>()
  #gate: GateFollower | undefined
  /** The past items of the trees. Undefined unless they are awaited. */
  #recalled: Observed[] | undefined
  /** Roots whose past items have not arrived yet. */
  readonly #late = new Set<Target>()
  /** Discovery histories of the oldest roots, and then of the gate. `undefined` until a root answers. */
  readonly #histories: (DiscoveryHistory | undefined)[] = []
  /** Resolve when one source has sent its past items, or has failed. */
  readonly #recalls: Promise<void>[] = []

  constructor(connection: ObserverConnection, request: FollowRequest) {
    this.#connection = connection
    this.#request = request
    this.#scope = new CancelScope(connection.scope)
    this.#scope.ackMs = OBSERVER_ACK_MS
  }

  #leave(): void {
    this.#scope.cancel('the observer stopped following')
    this.#scope.close()
  }

  async *items<T>(read: (followed: Followed) => T | undefined): AsyncGenerator<T, void> {
    const select = (followed: readonly Followed[]): T[] => followed.flatMap((one) => read(one) ?? [])
    try {
      currentScope().throwIfCancelled()
      this.#scope.throwIfCancelled()
      await this.#wait(this.#begin())
      if (this.#request.recent > 0) yield* select(await this.#past())
      while (this.#request.follow) {
        if (this.#queue.isEmpty) this.#queue.throwIfFailed()
        await this.#wait(this.#queue.wait())
        const { missed, items } = this.#queue.take(OBSERVED_AT_ONCE)
        if (missed > 0) yield* select([{ gap: { at: Date.now(), type: 'lagged', missed, actor: undefined } }])
        yield* select(items)
      }
    } finally {
      this.#leave()
      await Promise.all(this.#tasks)
    }
  }

  /** Waits until the consumer is cancelled or the observer leaves, at most. */
  async #wait(promise: Promise<unknown>): Promise<void> {
    await untilCancelled(this.#scope, untilCancelled(currentScope(), promise))
  }

  #track(task: Promise<void>): void {
    const tracked: Promise<void> = task.finally(() => this.#tasks.delete(tracked))
    this.#tasks.add(tracked)
  }

  /** Resolves once the roots are known. */
  async #begin(): Promise<void> {
    const begun = Promise.withResolvers<void>()
    const onStart = (roots: readonly Target[]): void => {
      this.#start(roots)
      begun.resolve()
    }
    const run = async (): Promise<void> => {
      if (!this.#request.follow) return onStart((await Promise.all([this.#connection.roots(), this.#noteLost()]))[0])
      this.#gate = new GateFollower(this.#connection, {
        onStart,
        onEvent: (gate, event) => this.#onDiscovery(gate, event),
        onGap: (gap) => {
          if (this.#request.discovery) this.#queue.push({ gap })
        },
        onProbe: (gate, why) => this.#onProbe(gate, why),
      })
      await this.#gate.run()
    }
    this.#startedAt = performance.now()
    this.#track(
      this.#scope.run(run).catch((error: unknown) => {
        this.#queue.fail(error)
        begun.reject(error)
      }),
    )
    await begun.promise
  }

  /** A root that was declared dead is not asked for its logs. Discovery events show that verdict themselves. */
  async #noteLost(): Promise<void> {
    if (this.#request.discovery || this.#request.actors !== undefined) return
    const { lost = [] } = await this.#connection.snapshot({ limit: 0 })
    for (const root of lost.filter(isRef))
      this.#noteSilence(root, 'it was declared dead, and may only be frozen or cut off')
  }

  #start(roots: readonly Target[]): void {
    const { recent, discovery } = this.#request
    if (recent > 0) this.#recalled = []
    for (const root of roots) {
      const recall = Promise.withResolvers<void>()
      const tree = this.#follow(root, (items) => {
        // The past items of a slow root come among the live ones.
        if (this.#recalled !== undefined) this.#recalled.push(...items)
        else for (const item of items) this.#queue.push({ from: refOf(root), item })
        this.#late.delete(root)
        recall.resolve()
      })
      if (tree === undefined) continue
      this.#late.add(root)
      this.#recalls.push(recall.promise)
    }
    if (recent === 0 || !discovery) return
    // The gate may have joined recently, so it only stands in for the oldest roots.
    const { gate } = this.#connection
    const oldest = roots.slice(0, MAX_TELLERS)
    for (const [rank, from] of (oldest.some(({ id }) => id === gate.id) ? oldest : [...oldest, gate]).entries()) {
      const reading = this.#scope.run(async () => await this.#readHistory(from, rank))
      this.#recalls.push(reading)
      this.#track(reading)
    }
  }

  async #readHistory(from: Target, rank: number): Promise<void> {
    try {
      for await (const items of this.#connection.observe(from, DISCOVERY_REQUEST)) {
        this.#histories[rank] = { from, items }
        return
      }
    } catch (error) {
      // The follower of a root's tree reports its gaps.
      if (!this.#trees.has(from.id)) this.#noteSilence(from, reasonOf(error), isNotGranted(error))
    }
  }

  async #past(): Promise<Followed[]> {
    const { recent, follow, timeoutMs } = this.#request
    await waitAtMost(timeoutMs, Promise.all(this.#recalls), { scopes: [this.#scope, currentScope()] })
    // With `follow`, a slow root's past items still arrive later, so nothing is missing.
    if (!follow) for (const { id } of this.#late) this.#trees.get(id)?.noteSilence(`no answer within ${timeoutMs} ms`)
    const gaps = follow ? [] : this.#queue.take(Infinity).items.filter((followed) => 'gap' in followed)
    const histories = this.#histories.filter((history) => history !== undefined)
    const oldest = this.#histories.slice(0, MAX_TELLERS).filter((history) => history !== undefined)
    const sources = mergeEvents(oldest.length > 0 ? oldest : histories)
    const ofMesh = [...sources.keys()].filter(
      (item) =>
        'discovery' in item && isWanted(item, this.#request) && this.#gate?.acceptPast(item.discovery) !== false,
    )
    const past = latestOf(withoutCopies([...(this.#recalled ?? []), ...ofMesh]), recent)
    this.#recalled = undefined
    return [...past.map((item) => ({ from: sources.get(item) ?? this.#connection.gate, item })), ...gaps]
  }

  #follow(root: Target, onPast?: (items: readonly Observed[]) => void): TreeFollower | undefined {
    if (this.#trees.size >= MAX_FOLLOWED_ROOTS) {
      this.#noteSilence(root, `an observer follows at most ${MAX_FOLLOWED_ROOTS} roots`)
      return undefined
    }
    const { events, level, recent, actors, follow, timeoutMs } = this.#request
    // A follower keeps the default, because a tree holds its live items back while it waits for a child.
    const timeout = follow ? {} : { timeoutMs: timeoutMs * TREE_SHARE }
    const options: TreeFollowerOptions = {
      connection: this.#connection,
      request: { events, level, recent, below: true, discovery: false, ...(actors && { actors }), ...timeout },
      seen: this.#seen,
      startedAt: this.#startedAt,
      onItem: (from, item) => {
        if (this.#request.follow) this.#queue.push({ from: refOf(from), item })
      },
      onGap: (gap) => this.#queue.push({ gap }),
    }
    const tree = new TreeFollower(root, this.#scope, options, onPast)
    this.#trees.set(root.id, tree)
    this.#track(tree.stopped)
    return tree
  }

  #onProbe(gate: Target, why: string | undefined): void {
    const tree = this.#trees.get(gate.id)
    if (tree !== undefined) tree.noteProbe(why)
    else if (why !== undefined) this.#noteSilence(gate, why)
  }

  #noteSilence(root: ActorRef, why: string, refused = false): void {
    this.#queue.push({ gap: { at: Date.now(), type: 'silent', actor: refOf(root), why, ...(refused && { refused }) } })
  }

  #onDiscovery(gate: Target, event: DiscoveryEvent): void {
    const item = { discovery: event }
    if (this.#request.discovery && isWanted(item, this.#request)) this.#queue.push({ from: gate, item })
    if (event.type !== 'up' && event.type !== 'updated' && event.type !== 'down') return
    const tree = this.#trees.get(event.actor.id)
    if (event.type === 'down') {
      this.#trees.delete(event.actor.id)
      if (event.why === 'left') tree?.finish()
      else tree?.abandon(event.why === 'restarted' ? 'it has restarted' : 'it was declared dead')
    } else if (tree !== undefined) tree.root = event.actor
    else if (event.type === 'up' && event.actor.parent === undefined) this.#follow(event.actor)
  }
}

/** Removes duplicates. The audit event for stopping a root is stored by that root and by others. */
function withoutCopies(items: readonly Observed[]): Observed[] {
  return [...new Map(items.map((item) => [keyOf(item) ?? item, item])).values()]
}

/** One root's discovery history, in order of arrival. */
export interface DiscoveryHistory {
  readonly from: Target
  readonly items: readonly Observed[]
}

/**
 * Merges the discovery histories of several roots, given oldest root first. Maps each event to its source.
 *
 * The oldest root that was never declared dead is preferred, because a frozen or partitioned root sees events late or
 * never. Events from before the preferred root's history come from the oldest root.
 */
export function mergeEvents(histories: readonly DiscoveryHistory[]): Map<Observed, Target> {
  const [oldest] = histories
  if (oldest === undefined) return new Map()
  const preferred = histories.find(({ items }) => !items.some(isAccusation)) ?? oldest
  const [first] = preferred.items
  const before = first === undefined ? oldest.items : oldest.items.filter((item) => timeOf(item) < timeOf(first))
  return new Map([
    ...before.map((item) => [item, oldest.from] as const),
    ...preferred.items.map((item) => [item, preferred.from] as const),
  ])
}

/** Whether the item says that its own root was declared dead. */
function isAccusation(item: Observed): boolean {
  return 'discovery' in item && item.discovery.type === 'accused'
}
