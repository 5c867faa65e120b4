import { splitPath, STORE_PAGE } from '../store/format.ts'
import type { Store, TimerEntry } from '../store/store.ts'
import { areaLog } from '../../../node/actor/log.ts'
import { backoffMs } from '../../../node/async/backoff.ts'
import { Condition } from '../../../node/async/condition.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { describeError } from '../../../node/errors/errors.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { isClockFaked, startRealTimer, startTimer, stopTimer, wallTime } from '../../../node/scopes/clock.ts'
import { MAX_TIMEOUT_MS } from '../../../node/scopes/timeouts.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { CallScope } from '../../../rpc/caller/call-scope.ts'
import type { EntityClient } from '../client/client.ts'
import { ENTITY_CALL_MS, ENTITY_POLL_MS, isAnswer, type Reply } from '../protocol.ts'

/** The first and the longest delay after a timer or send has failed. @limit Entities, with MAX_TIMER_RETRY_MS */
const TIMER_RETRY_MS = 1_000
const MAX_TIMER_RETRY_MS = 3_600_000
/** Keys whose timers one member fires at a time. @limit Entities */
const MAX_FIRING_KEYS = 256
/** Due timers that a member holds in memory. @limit Internal */
const MAX_DUE_TIMERS = 10_000
/** A member fires another's timers if their oldest has stayed due this long. */
const TAKE_OVER_MS = 2 * ENTITY_CALL_MS
const MAX_ERROR_LENGTH = 500

/** All in this process, which are several only in a test mesh. Under a fake clock they cannot wait for a poll. */
const running = new Set<Timers>()

export interface TimersOptions {
  readonly runtime: ActorRuntime
  readonly client: EntityClient
  readonly store: Store
  /** The kinds that this member serves now. */
  readonly kinds: () => string[]
  readonly fire: (timer: TimerEntry) => Promise<Reply>
}

/** Fires the timers and sends of this member's keys. */
export class Timers {
  readonly #options: TimersOptions
  /** The due timers of the keys that wait for their turn, and of those that have it. */
  readonly #waiting = new Map<string, TimerEntry[]>()
  readonly #firing = new Map<string, TimerEntry[]>()
  readonly #ids = new Set<string>()
  readonly #idle = new Condition()
  /** The oldest due timer of each other member, and when it was first seen. */
  #oldest = new Map<string, { readonly id: string; readonly since: number }>()
  #wake = Promise.withResolvers<void>()
  #alarm: { readonly at: number; readonly timer: ReturnType<typeof startTimer> } | undefined
  #hasMore = false

  constructor(options: TimersOptions) {
    this.#options = options
  }

  /** Runs until the actor is cancelled. */
  start(): void {
    const { scope } = this.#options.runtime
    running.add(this)
    scope.onCancel(() => {
      running.delete(this)
      stopTimer(this.#alarm?.timer)
    })
    // It ends only by that cancel.
    scope.run(async () => await this.#pollAlways()).catch(() => {})
  }

  /** Takes timers that were just committed, so that they need not wait for a poll. */
  offer(timers: readonly TimerEntry[]): void {
    for (const one of running) {
      if (one.#options.store.id !== this.#options.store.id) continue
      const kinds = one.#options.kinds()
      for (const timer of timers) {
        if (!kinds.includes(splitPath(timer.path).kind) || !one.isOwn(timer)) continue
        if (timer.due <= wallTime()) one.#enqueue(timer)
        else one.#wakeAt(timer.due)
      }
    }
  }

  /** Polls at once. */
  wake(): void {
    this.#wake.resolve()
  }

  isOwn({ path }: TimerEntry): boolean {
    const { kind, key } = splitPath(path)
    const { client, runtime } = this.#options
    return client.membersOf(kind).choose(key)?.record.peerId === runtime.self.id
  }

  async idle(): Promise<void> {
    await this.#idle.until(() => this.#firing.size === 0)
  }

  async #pollAlways(): Promise<void> {
    const { runtime } = this.#options
    for (;;) {
      this.#wake = Promise.withResolvers()
      try {
        await this.#poll()
      } catch (error) {
        runtime.scope.throwIfCancelled()
        // StoreHealth reports it.
        areaLog('store').debug(`timers wait for the store: ${describeError(error)}`)
      }
      await waitAtMost(ENTITY_POLL_MS, this.#wake.promise, { timer: startRealTimer, scopes: [runtime.scope] })
    }
  }

  async #poll(): Promise<void> {
    const { store } = this.#options
    const kinds = this.#options.kinds()
    const oldest = new Map<string, { id: string; since: number }>()
    let after: TimerEntry | undefined
    this.#hasMore = false
    while (kinds.length > 0 && !this.#hasMore) {
      const page = await store.due(kinds, horizon(), after)
      const time = wallTime()
      for (const timer of page) {
        if (timer.due > time) this.#wakeAt(timer.due)
        else if (this.isOwn(timer) || this.#isAbandoned(timer, oldest)) this.#enqueue(timer)
      }
      after = page.at(-1)
      if (page.length < STORE_PAGE || after!.due > time) break
    }
    this.#oldest = oldest
  }

  /** A frozen member loses its keys by the probe. One that answers but does not fire its timers loses them by time. */
  #isAbandoned({ path, id, due }: TimerEntry, oldest: Map<string, { id: string; since: number }>): boolean {
    const { kind, key } = splitPath(path)
    const members = this.#options.client.membersOf(kind)
    const owner = members.choose(key)
    if (owner === undefined || wallTime() - due < 2 * ENTITY_POLL_MS) return false
    const { peerId } = owner.record
    if (!oldest.has(peerId)) {
      const before = this.#oldest.get(peerId)
      oldest.set(peerId, before?.id === id ? before : { id, since: performance.now() })
      members.probe(owner)
    }
    return performance.now() - oldest.get(peerId)!.since > TAKE_OVER_MS
  }

  #wakeAt(at: number): void {
    if (at >= (this.#alarm?.at ?? Infinity) || at > horizon() || !running.has(this)) return
    stopTimer(this.#alarm?.timer)
    const timer = startTimer(Math.min(MAX_TIMEOUT_MS, Math.ceil(at - wallTime())), () => {
      this.#alarm = undefined
      this.wake()
    })
    this.#alarm = { at, timer }
  }

  #enqueue({ path, name, id, due, attempts, error }: TimerEntry): void {
    if (this.#ids.size >= MAX_DUE_TIMERS) this.#hasMore = true
    if (this.#hasMore || this.#ids.has(id)) return
    this.#ids.add(id)
    // The copy leaves out the body.
    const timer = { path, name, id, due, attempts, error }
    const queue = this.#firing.get(path) ?? this.#waiting.get(path)
    if (queue === undefined) this.#waiting.set(path, [timer])
    else queue.push(timer)
    this.#startKeys()
  }

  #startKeys(): void {
    for (const [path, queue] of this.#waiting) {
      if (this.#firing.size >= MAX_FIRING_KEYS) return
      this.#waiting.delete(path)
      this.#firing.set(path, queue)
      void this.#options.runtime.scope.run(async () => await this.#fireAll(path, queue))
    }
  }

  async #fireAll(path: string, queue: TimerEntry[]): Promise<void> {
    const { runtime } = this.#options
    // Not within the commit that has offered the timer.
    await Promise.resolve()
    for (let timer = queue.shift(); timer !== undefined; timer = queue.shift()) {
      if (!runtime.scope.cancelled && !runtime.drain.hasBegun) await this.#fire(timer)
      this.#ids.delete(timer.id)
      if (this.#hasMore && this.#ids.size === MAX_DUE_TIMERS / 2) this.wake()
    }
    this.#firing.delete(path)
    this.#startKeys()
    this.#idle.notify()
  }

  /** After a refusal of the store, the timer is still due at the next poll. */
  async #fire(timer: TimerEntry): Promise<void> {
    const { runtime, fire } = this.#options
    const limits = { signals: [], timeoutMs: ENTITY_CALL_MS }
    const scope = new CallScope(runtime.scope, new CancelScope(), limits, 'running a timer or send')
    try {
      const reply = await scope.run(fire, timer)
      if (!isAnswer(reply) && (reply.code === 'STATE_TOO_NEW' || reply.code === 'STORE_FAILED'))
        await this.#postpone(timer, reply.message)
    } catch (error) {
      if (!runtime.scope.cancelled) await this.#postpone(timer, describeError(scope.explain(error)))
    } finally {
      scope.close()
    }
  }

  async #postpone(timer: TimerEntry, why: string): Promise<void> {
    const ms = backoffMs(timer.attempts, TIMER_RETRY_MS, MAX_TIMER_RETRY_MS)
    const error = why.slice(0, MAX_ERROR_LENGTH).replaceAll('\0', '').toWellFormed()
    const what = `${JSON.stringify(timer.name)} of ${JSON.stringify(timer.path)}`
    areaLog('store').warn(`${what} failed, and is tried again in ${ms / 1_000} s: ${error}`)
    const due = Math.floor(wallTime()) + ms
    // StoreHealth reports a failure. The timer then stays due, and the next poll finds it.
    await this.#options.store.postpone({ ...timer, due, attempts: timer.attempts + 1, error }).catch(() => {})
    this.#wakeAt(due)
  }
}

/** Later timers are left to a later poll, but a fake clock may skip any time before that. */
function horizon(): number {
  return isClockFaked() ? Number.MAX_SAFE_INTEGER : Math.ceil(wallTime()) + ENTITY_POLL_MS
}
