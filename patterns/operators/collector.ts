import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { startTimer, stopTimer } from '../../node/scopes/clock.ts'
import { Condition } from '../../rpc/queues/condition.ts'
import { waitAtMost } from '../../rpc/queues/wait-at-most.ts'
import { SOURCE_RETURN_MS } from '../../rpc/streams/argument-pumps.ts'
import { addObservableInterop } from '../../rpc/streams/observable.ts'
import { isClosingError } from './closing-error.ts'
import { openSource, type Source, type SourceReader } from './open-source.ts'

export interface CollectorSettings<T, R> {
  /** Items that make a result. The sources are read only while fewer are waiting. */
  readonly size: number
  /** Milliseconds after its first item at which a smaller result is due. */
  readonly ms?: number | undefined
  readonly toResult: (items: T[]) => R
}

/**
 * Reads several sources at a time, in a cancel scope below the one that created it. It starts at the first `next()`.
 *
 * It is not a generator, because `return()` must cancel the sources even while a `next()` is pending.
 */
export class Collector<T, R> implements AsyncIterableIterator<R, undefined>, AsyncDisposable {
  static {
    addObservableInterop(this.prototype)
  }

  readonly #sources: readonly Source<T>[]
  readonly #settings: CollectorSettings<T, R>
  readonly #parent = currentScope()
  readonly #items: T[] = []
  /** The sources that have not ended, each with whether a read is pending. */
  readonly #open = new Map<SourceReader<T>, boolean>()
  readonly #room = new Condition()
  readonly #result = new Condition()
  #scope: CancelScope | undefined
  #timer: ReturnType<typeof startTimer> | undefined
  #isDue = false
  #isEnding = false
  #ended: Promise<void> | undefined
  #failure: { readonly error: unknown } | undefined

  constructor(sources: readonly Source<T>[], settings: CollectorSettings<T, R>) {
    this.#sources = sources
    this.#settings = settings
  }

  async next(): Promise<IteratorResult<R, undefined>> {
    this.#start()
    const { size, toResult } = this.#settings
    const isReady = (): boolean => this.#items.length >= size || this.#isDue || this.#isEnding
    const unlink = currentScope().onCancel((reason) => this.#abort(reason))
    // A concurrent `next()` may take the result first.
    while (!isReady()) await this.#result.until(isReady)
    unlink()
    if (this.#items.length === 0) return await this.#last()
    const items = this.#items.splice(0, size)
    stopTimer(this.#timer)
    this.#isDue = false
    if (this.#items.length < size) this.#room.notify()
    return { done: false, value: toResult(items) }
  }

  /** Cancels and closes the sources. Rejects if the clean-up of one throws. */
  async return(): Promise<IteratorResult<R, undefined>> {
    this.#start()
    this.#items.length = 0
    this.#failure = undefined
    this.#end('the consumer left the stream')
    return await this.#last()
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  #start(): void {
    if (this.#scope !== undefined) return
    const scope = (this.#scope = new CancelScope(this.#parent))
    for (const source of this.#sources) {
      try {
        this.#open.set(scope.run(openSource, source), false)
      } catch (error) {
        this.#failure ??= { error }
      }
    }
    scope.onCancel((reason) => this.#abort(reason))
    if (this.#failure !== undefined || this.#open.size === 0) this.#end('a source could not be opened')
    for (const reader of this.#open.keys()) void scope.run(() => this.#read(reader, scope))
  }

  async #read(reader: SourceReader<T>, scope: CancelScope): Promise<void> {
    try {
      for (;;) {
        await this.#room.until(() => this.#items.length < this.#settings.size || this.#isEnding)
        if (this.#isEnding) return
        this.#open.set(reader, true)
        const item = await reader.next()
        if (this.#isEnding) return
        if (item.done === true) break
        this.#open.set(reader, false)
        this.#add(item.value)
      }
      this.#open.delete(reader)
      if (this.#open.size === 0) this.#end()
    } catch (error) {
      if (!(this.#isEnding && isClosingError(error, scope))) this.#failure ??= { error }
      this.#end('another source failed')
    }
  }

  #add(item: T): void {
    const { size, ms } = this.#settings
    if (this.#items.push(item) >= size) this.#result.notify()
    else if (this.#items.length === 1 && ms !== undefined)
      this.#timer = startTimer(ms, () => {
        this.#isDue = true
        this.#result.notify()
      })
  }

  /** Like a failure, but also drops the items that are waiting. */
  #abort(error: unknown): void {
    if (this.#isEnding) return
    this.#items.length = 0
    this.#failure = { error }
    this.#end('the consumer was cancelled')
  }

  #end(cancelFor?: string): void {
    if (this.#isEnding) return
    this.#isEnding = true
    const scope = this.#scope!
    stopTimer(this.#timer)
    if (cancelFor !== undefined) scope.cancel(cancelFor)
    const closed = Array.from(this.#open, ([reader, isReading]) => this.#close(reader, isReading, scope))
    this.#ended = Promise.all(closed).then(() => scope.close())
    this.#room.notify()
    this.#result.notify()
  }

  async #close(reader: SourceReader<T>, isReading: boolean, scope: CancelScope): Promise<void> {
    try {
      const closed = scope.run(() => reader.close())
      // A generator closes only after its pending read, which may never end.
      await (isReading ? waitAtMost(SOURCE_RETURN_MS, closed) : closed)
    } catch (error) {
      if (!isClosingError(error, scope)) this.#failure ??= { error }
    }
  }

  /** Throws the failure once, as a generator does. */
  async #last(): Promise<IteratorResult<R, undefined>> {
    await this.#ended
    const failure = this.#failure
    this.#failure = undefined
    if (failure !== undefined) throw failure.error
    return { done: true, value: undefined }
  }
}
