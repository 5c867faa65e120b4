import { InvalidArgument } from '../../node/errors/errors.ts'
import * as v from '../../node/input/shapes.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Member } from '../../patterns/service/member.ts'
import { ENTITY_TIMERS, type TimerNews, type TimerNotice } from '../kind/builtins.ts'
import { ENTITY_POLL_MS } from '../kind/protocol.ts'
import type { KindReplicas } from '../routing/kind-replicas.ts'
import { Outbox } from '../routing/outbox.ts'
import { fromBytes, STORE_PAGE } from '../store/format.ts'
import { type FoundTimer, MAX_KEPT_BODY_BYTES } from './work.ts'

/** Notices in each of the two queues for one replica of a kind. Beyond that, the replica is told to look in the store. @limit Internal */
const MAX_WAITING_NOTICES = 10_000
/** A timer that has been due for longer is part of a backlog. */
const BACKLOG_MS = 2 * ENTITY_POLL_MS

/** Texts are checked here, because a single text that the store refuses would fail the load of a whole batch of timers. */
const TEXT = v.matching<string>(
  'text that a store can hold',
  (text) => typeof text === 'string' && text.length <= 2_048 && text.isWellFormed() && !text.includes('\0'),
)
const NOTICE = v.object({
  path: TEXT,
  name: TEXT,
  id: TEXT,
  due: v.count,
  passed: v.list(TEXT, STORE_PAGE),
  call: v.optional(v.text(1, 2 * MAX_KEPT_BODY_BYTES)),
})
const NEWS: v.Shape<TimerNews> = v.object({
  kind: TEXT,
  timers: v.list(NOTICE, STORE_PAGE),
  hasPolled: v.boolean,
  hasMissed: v.boolean,
})

/** @throws InvalidArgument */
export function readNews(sent: unknown): TimerNews {
  return v.read(NEWS, sent, (why) => new InvalidArgument(`news of timers are malformed: ${why}`))
}

/** Tells one replica of a kind about its timers. */
export class TimerOutbox extends Outbox {
  readonly #kind: string
  readonly #replicas: KindReplicas
  /** By path, the first notice of each key that is on time. These leave first, so that a backlog delays no other key. */
  readonly #prompt = new Map<string, TimerNotice>()
  readonly #bulk: TimerNotice[] = []
  #hasPolled = false
  #hasMissed = false

  constructor(runtime: ActorRuntime, kind: string, replicas: KindReplicas, replica: Member) {
    super(runtime, replica, 'notices of timers')
    this.#kind = kind
    this.#replicas = replicas
  }

  protected get isEmpty(): boolean {
    return this.#prompt.size + this.#bulk.length === 0 && !this.#hasPolled
  }

  /** @param passed the peer ids of the replicas that cannot run the timer */
  tell({ path, name, id, due, error, body }: FoundTimer, passed: readonly string[]): void {
    const hasCall = error === '' && body !== undefined && body.length <= MAX_KEPT_BODY_BYTES
    const notice = { path, name, id, due, passed, ...(hasCall ? { call: fromBytes(body) } : {}) }
    const isPrompt = wallTime() - due < BACKLOG_MS && !this.#prompt.has(path)
    if (isPrompt && this.#prompt.size < MAX_WAITING_NOTICES) this.#prompt.set(path, notice)
    else if (this.#bulk.length < MAX_WAITING_NOTICES) this.#bulk.push(notice)
    else this.#hasMissed = true
    this.#probeAndFlush()
  }

  announcePoll(): void {
    this.#hasPolled = true
    this.#probeAndFlush()
  }

  protected async sendNext(): Promise<void> {
    const hasStore = await this.request(ENTITY_TIMERS, this.#take())
    if (hasStore === false) this.#hasMissed = true
  }

  protected discard(): void {
    this.#prompt.clear()
    this.#bulk.length = 0
    this.#hasMissed = true
    if (!this.runtime.scope.cancelled) this.#replicas.probe(this.replica)
  }

  #probeAndFlush(): void {
    // The replica may be frozen. If it does not answer the probe, its keys go to other replicas.
    if (this.busyMs > ENTITY_POLL_MS / 2) this.#replicas.probe(this.replica)
    this.flush()
  }

  #take(): TimerNews {
    const timers = this.#prompt.values().take(STORE_PAGE).toArray()
    for (const { path } of timers) this.#prompt.delete(path)
    timers.push(...this.#bulk.splice(0, STORE_PAGE - timers.length))
    const news = { kind: this.#kind, timers, hasPolled: this.#hasPolled, hasMissed: this.#hasMissed }
    this.#hasPolled = false
    this.#hasMissed = false
    return news
  }
}
