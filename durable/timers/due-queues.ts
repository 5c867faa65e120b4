import type { FoundTimer, Work } from './work.ts'

/** Due timers of one key that a replica holds in memory. The rest waits in the store. @limit Internal */
const MAX_DUE_OF_KEY = 10_000
/** Keys with a due timer of one function that a replica holds in memory. @limit Internal */
const MAX_DUE_KEYS = 10_000
/** Once a replica holds this many timers, each key gets only {@link MIN_DUE_OF_KEY}. @limit Internal */
const MAX_DUE_TIMERS = 100_000
const MIN_DUE_OF_KEY = 16

/** The due timers and sends of one key, oldest first. */
export interface KeyQueue {
  readonly path: string
  /** `kind#function` of the timer whose turn it is. */
  functionId: string
  readonly works: Work[]
}

/** Due timers of one key or function that were left in the store. */
export interface Backlog {
  /** A path or a function id. */
  readonly queueId: string
  readonly kind: string
  /** No timer of the backlog is due before this time. */
  from: number
  /** The backlog is read when its queue has shrunk to this size. */
  readonly refillAt: number
}

/** The due timers in a replica's memory. Each key and each function has its own bound, so none can crowd out another. */
export class DueQueues {
  readonly #queues = new Map<string, KeyQueue>()
  readonly #keysByFunction = new Map<string, number>()
  readonly #ids = new Set<string>()
  readonly #backlogs = new Map<string, Backlog>()
  readonly #onRoom: () => void

  /** @param onRoom called when a backlog should be read */
  constructor(onRoom: () => void) {
    this.#onRoom = onRoom
  }

  get isEmpty(): boolean {
    return this.#queues.size === 0
  }

  all(): Iterable<KeyQueue> {
    return this.#queues.values()
  }

  has({ id }: FoundTimer): boolean {
    return this.#ids.has(id)
  }

  /** Adds a timer to the backlog of a key or function. Returns false if there is no such backlog. */
  joinBacklog(queueId: string, due: number): boolean {
    const backlog = this.#backlogs.get(queueId)
    if (backlog !== undefined) backlog.from = Math.min(backlog.from, due)
    return backlog !== undefined
  }

  /**
   * Queues a timer, or leaves it to a backlog. Returns the key's queue if it is new. The caller must empty and close
   * that queue.
   */
  add(work: Work): KeyQueue | undefined {
    const { path, id, due } = work.timer
    if (this.#ids.has(id) || this.joinBacklog(path, due)) return undefined
    const queue = this.#queues.get(path)
    if (queue === undefined) return this.#open(work)
    const limit = this.#ids.size < MAX_DUE_TIMERS ? MAX_DUE_OF_KEY : MIN_DUE_OF_KEY
    if (queue.works.length < limit) this.#push(queue, work)
    else this.#beginBacklog(path, work)
    return undefined
  }

  remove(work: Work): void {
    const { path, id } = work.timer
    const { works } = this.#queues.get(path)!
    if (works[0] === work) works.shift()
    else works.splice(works.indexOf(work), 1)
    this.#ids.delete(id)
    this.#checkRoom(path)
  }

  /** Makes a queued timer the first of its key. */
  moveToFront(work: Work): void {
    const { works } = this.#queues.get(work.timer.path)!
    works.splice(works.indexOf(work), 1)
    works.unshift(work)
  }

  /**
   * Counts a key against the function of its first timer. If the function has too many keys, the timer is left to a
   * backlog, and the result is false.
   */
  admitFirst(queue: KeyQueue): boolean {
    const work = queue.works[0]!
    const [before, functionId] = [queue.functionId, `${work.kind}#${work.functionName}`]
    if (functionId === before) return true
    if (this.#sizeOf(functionId) >= MAX_DUE_KEYS) {
      this.#beginBacklog(functionId, work)
      return false
    }
    queue.functionId = functionId
    this.#keysByFunction.set(functionId, this.#sizeOf(functionId) + 1)
    this.#keysByFunction.set(before, this.#sizeOf(before) - 1)
    this.#checkRoom(before)
    return true
  }

  /** Forgets a queue, with the timers that are left in it. */
  close({ path, functionId, works }: KeyQueue): void {
    for (const { timer } of works) this.#ids.delete(timer.id)
    this.#queues.delete(path)
    this.#keysByFunction.set(functionId, this.#sizeOf(functionId) - 1)
    this.#checkRoom(path)
    this.#checkRoom(functionId)
  }

  /** Ends the backlogs whose queues have room, and returns them. The caller must read them, or restore them. */
  takeBacklogs(): Backlog[] {
    const taken = [...this.#backlogs.values()].filter(({ queueId, refillAt }) => this.#sizeOf(queueId) <= refillAt)
    for (const { queueId } of taken) this.#backlogs.delete(queueId)
    return taken
  }

  hasBacklog(queueId: string): boolean {
    return this.#backlogs.has(queueId)
  }

  restoreBacklog(backlog: Backlog): void {
    if (!this.joinBacklog(backlog.queueId, backlog.from)) this.#backlogs.set(backlog.queueId, backlog)
  }

  #open(work: Work): KeyQueue | undefined {
    const functionId = `${work.kind}#${work.functionName}`
    if (this.#sizeOf(functionId) >= MAX_DUE_KEYS) this.#beginBacklog(functionId, work)
    if (this.joinBacklog(functionId, work.timer.due)) return undefined
    const queue: KeyQueue = { path: work.timer.path, functionId, works: [] }
    this.#queues.set(queue.path, queue)
    this.#keysByFunction.set(functionId, this.#sizeOf(functionId) + 1)
    this.#push(queue, work)
    return queue
  }

  #push(queue: KeyQueue, work: Work): void {
    queue.works.push(work)
    this.#ids.add(work.timer.id)
  }

  #beginBacklog(queueId: string, { kind, timer }: Work): void {
    this.restoreBacklog({ queueId, kind, from: timer.due, refillAt: this.#sizeOf(queueId) / 2 })
  }

  #checkRoom(queueId: string): void {
    const backlog = this.#backlogs.get(queueId)
    if (backlog !== undefined && this.#sizeOf(queueId) <= backlog.refillAt) this.#onRoom()
  }

  /** The timers of a key, or the keys of a function. */
  #sizeOf(queueId: string): number {
    return this.#queues.get(queueId)?.works.length ?? this.#keysByFunction.get(queueId) ?? 0
  }
}
