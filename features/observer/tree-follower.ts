import { setNewest } from '../../node/async/bounded.ts'
import { ActorDied, describeError } from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { sleep } from '../../node/scopes/timeouts.ts'
import { MAX_RECALLED_ITEMS, type Observed, type ObserveRequest, refOf, timeOf } from '../../nursery/events/observed.ts'
import { isNotGranted } from '../../rpc/access/decide.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { Gap } from './mesh-observer.ts'
import type { ObserverConnection } from './observer-connection.ts'

/** How long an observer that follows a root waits before it reconnects. @limit Internal */
export const OBSERVE_AGAIN_MS = 1_000
/** Logs and event sequences in which an observer remembers its position. @limit Internal */
// The longest idle one is forgotten first.
const MAX_SEEN_SOURCES = 32_768

/** What the followers of all trees of a mesh share. */
export interface TreeFollowerOptions {
  readonly connection: ObserverConnection
  readonly request: ObserveRequest
  readonly seen: SeenItems
  /** When the follower began, on this process's monotonic clock. */
  readonly startedAt: number
  onItem(root: Target, item: Observed): void
  onGap(gap: Gap): void
}

/** Follows the events and log lines of one root's tree. After an interruption, it fetches what the tree has kept. */
export class TreeFollower {
  /** Its addresses may change. */
  root: Target
  /** Resolves when the subscription is closed for good. */
  readonly stopped: Promise<void>
  readonly #options: TreeFollowerOptions
  readonly #scope: CancelScope
  #onPast: ((items: readonly Observed[]) => void) | undefined
  #isMember = true
  #wasHeard = false
  #isSubscribed = false
  /** The reason for the current silence, once it has been reported. */
  #silence: string | undefined

  /**
   * @param onPast receives the requested past items, or none if the root fails. Without it, the root has appeared since
   *   `startedAt`, and its items from then on count as live ones.
   */
  constructor(
    root: Target,
    parent: CancelScope,
    options: TreeFollowerOptions,
    onPast?: (items: readonly Observed[]) => void,
  ) {
    this.root = root
    this.#options = options
    this.#onPast = onPast
    this.#scope = new CancelScope(parent)
    this.stopped = this.#scope.run(async () => await this.#run()).finally(() => this.#scope.close())
  }

  /** Yields a gap, unless one has been yielded since the root last answered. A refusal is always reported once. */
  noteSilence(why: string, refused = false): void {
    if (this.#silence === undefined || (refused && why !== this.#silence))
      this.#options.onGap({ at: Date.now(), type: 'silent', actor: refOf(this.root), why, ...(refused && { refused }) })
    this.#silence = why
  }

  /** Records a ping to the root, with the reason if it had no answer. */
  noteProbe(why: string | undefined): void {
    if (why !== undefined) this.noteSilence(why)
    else if (this.#isSubscribed) this.#silence = undefined
  }

  /** The root has left in order. Its stream may still hold its last items. */
  finish(): void {
    this.#isMember = false
  }

  /** Yields a gap and closes the subscription, which a frozen root would keep open. */
  abandon(why: string): void {
    this.noteSilence(why)
    this.#scope.cancel('the root is no longer a member')
  }

  async #run(): Promise<void> {
    while (this.#isMember) {
      try {
        await this.#subscribe()
      } catch (error) {
        this.#isSubscribed = false
        if (!this.#scope.cancelled && (this.#isMember || !this.#wasHeard))
          this.noteSilence(
            error instanceof ActorDied ? 'its connection is gone' : describeError(error),
            isNotGranted(error),
          )
        this.#takePast([])
      }
      if (this.#isMember) await sleep(OBSERVE_AGAIN_MS).catch(() => this.finish())
    }
  }

  async #subscribe(): Promise<never> {
    const { connection, request, startedAt } = this.#options
    const since = this.#onPast === undefined ? startedAt + (await connection.clockOffsetOf(this.root)) : undefined
    const recent = since === undefined ? request.recent : MAX_RECALLED_ITEMS
    let isFirst = true
    for await (const batch of connection.observe(this.root, { ...request, recent })) {
      this.#wasHeard = true
      this.#isSubscribed = true
      this.#silence = undefined
      for (const item of batch)
        if ('silent' in item) this.#options.onGap({ at: Date.now(), type: 'silent', ...item.silent })
      const items = batch.filter((item) => !('silent' in item))
      if (!isFirst) for (const item of items) this.#take(item)
      else if (since === undefined) this.#takePast(items)
      else this.#catchUp(items, since)
      isFirst = false
    }
    throw new ActorDied(this.root, 'its event stream ended')
  }

  #takePast(items: readonly Observed[]): void {
    for (const item of items) this.#options.seen.add(item)
    this.#onPast?.(items)
    this.#onPast = undefined
  }

  #catchUp(kept: readonly Observed[], since: number): void {
    const missed = kept.filter((item) => timeOf(item) >= since && !this.#options.seen.has(item))
    if (missed.length === MAX_RECALLED_ITEMS)
      this.noteSilence(`only its latest ${MAX_RECALLED_ITEMS} items can be fetched`)
    this.#silence = undefined
    for (const item of missed) this.#take(item)
  }

  #take(item: Observed): void {
    this.#options.seen.add(item)
    if (!('missed' in item)) this.#options.onItem(this.root, item)
    else this.#options.onGap({ at: Date.now(), type: 'lagged', missed: item.missed, actor: refOf(this.root) })
  }
}

/** The last event and the last log line that a follower has had of each actor. */
export class SeenItems {
  readonly #last = new Map<string, { readonly seq: number; readonly at: number }>()

  has(item: Observed): boolean {
    const position = positionOf(item)
    const last = position && this.#last.get(position.source)
    // A root that restarts with its identity counts from 1 again, so the time is compared too.
    return position !== undefined && last !== undefined && position.seq <= last.seq && position.at <= last.at
  }

  add(item: Observed): void {
    const position = positionOf(item)
    if (position === undefined || this.has(item)) return
    setNewest(this.#last, position.source, position, MAX_SEEN_SOURCES)
  }
}

function positionOf(item: Observed): { source: string; seq: number; at: number } | undefined {
  if (!('event' in item || 'line' in item)) return undefined
  const [kind, { actor, seq, at }] = 'event' in item ? ['event', item.event] : ['line', item.line]
  return { source: `${kind} ${actor.id}`, seq, at }
}
