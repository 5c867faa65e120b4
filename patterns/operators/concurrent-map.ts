import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { isCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { waitAtMost } from '../../rpc/queues/wait-at-most.ts'
import { SOURCE_RETURN_MS } from '../../rpc/streams/argument-pumps.ts'
import { addObservableInterop } from '../../rpc/streams/observable.ts'
import { openSource, type Source, type SourceReader } from './open-source.ts'

export interface ConcurrentMapSettings {
  /** Returns how many items may be in progress now. */
  readonly concurrency: () => number
  /** Returns how many items may be read and not yet delivered, while the consumer waits for a slow one. */
  readonly readAhead: () => number
  readonly ordered: boolean
  /** Called before the first read. `fail` ends the map with an error. Returns the clean-up for when the work ends. */
  readonly onStart?: (fail: (error: unknown) => void) => () => void
}

type Next<R> = IteratorResult<R, undefined>

/**
 * Maps a source concurrently, in a cancel scope below the one that created it. It starts at the first `next()`.
 *
 * It is not a generator, because `return()` must cancel the work even while a `next()` is pending.
 */
export class ConcurrentMap<T, R> implements AsyncIterableIterator<R, undefined>, AsyncDisposable {
  static {
    addObservableInterop(this.prototype)
  }

  readonly #source: Source<T>
  readonly #fn: (item: T, index: number) => R | PromiseLike<R>
  readonly #settings: ConcurrentMapSettings
  readonly #parent = currentScope()
  /** Undelivered results, by their position in the output. */
  readonly #results = new Map<number, R>()
  readonly #consumers: { resolve: (next: Next<R> | Promise<Next<R>>) => void; unlink: () => void }[] = []
  readonly #idle = Promise.withResolvers<void>()
  #scope: CancelScope | undefined
  #reader: SourceReader<T> | undefined
  #cleanUp: (() => void) | undefined
  #read = 0
  #running = 0
  #completed = 0
  #delivered = 0
  #isReading = false
  #isExhausted = false
  #isEnding = false
  #ended: Promise<void> | undefined
  #failure: { readonly error: unknown } | undefined

  constructor(source: Source<T>, fn: (item: T, index: number) => R | PromiseLike<R>, settings: ConcurrentMapSettings) {
    this.#source = source
    this.#fn = fn
    this.#settings = settings
  }

  next(): Promise<Next<R>> {
    if (this.#scope === undefined) this.#start()
    const scope = currentScope()
    if (scope.cancelled) this.#abort(scope.reason)
    if (this.#results.has(this.#delivered)) {
      const next = this.#take()
      this.#advance()
      return Promise.resolve(next)
    }
    return new Promise((resolve) => {
      this.#consumers.push({ resolve, unlink: scope.onCancel((reason) => this.#abort(reason)) })
      this.#advance()
    })
  }

  /** Cancels the work in progress, waits for it and closes the source. */
  async return(): Promise<Next<R>> {
    if (this.#scope === undefined) this.#start()
    this.#results.clear()
    this.#failure = undefined
    this.#end('the consumer left the map')
    return await this.#last()
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  #start(): void {
    const scope = (this.#scope = new CancelScope(this.#parent))
    try {
      this.#reader = scope.run(() => openSource(this.#source))
      this.#cleanUp = this.#settings.onStart?.((error) => this.#abort(error))
    } catch (error) {
      this.#fail(error)
    }
    scope.onCancel((reason) => this.#abort(reason))
  }

  #take(): Next<R> {
    const value = this.#results.get(this.#delivered) as R
    this.#results.delete(this.#delivered++)
    return { done: false, value }
  }

  #advance(): void {
    while (this.#consumers.length > 0) {
      const hasResult = this.#results.has(this.#delivered)
      if (!hasResult && this.#ended === undefined) break
      const { resolve, unlink } = this.#consumers.shift()!
      unlink()
      resolve(hasResult ? this.#take() : this.#last())
    }
    if (this.#mayRead()) this.#scope!.run(this.#fill)
    if (this.#running > 0) return
    if (this.#isEnding) this.#idle.resolve()
    else if (this.#isExhausted) this.#end()
  }

  #mayRead(): boolean {
    if (this.#isReading || this.#isExhausted || this.#isEnding) return false
    const held = this.#read - this.#delivered
    // Finished results make room only while the consumer waits. A slow consumer gains nothing from more of them.
    const busy = this.#consumers.length > 0 ? this.#running : held
    return busy < this.#settings.concurrency() && held < this.#settings.readAhead()
  }

  readonly #fill = (): void => {
    try {
      do {
        this.#isReading = true
        const item = this.#reader!.next()
        if (item instanceof Promise) return void this.#awaitItem(item)
        this.#onItem(item)
      } while (this.#mayRead())
    } catch (error) {
      this.#onSourceError(error)
    }
  }

  async #awaitItem(item: Promise<IteratorResult<T, unknown>>): Promise<void> {
    try {
      this.#onItem(await item)
    } catch (error) {
      this.#onSourceError(error)
    }
    this.#advance()
  }

  #onItem(item: IteratorResult<T, unknown>): void {
    if (item.done === true) this.#isExhausted = true
    else if (!this.#isEnding) void this.#apply(item.value, this.#read++)
    this.#isReading = false
  }

  /** The items read before the error are still finished and delivered. */
  #onSourceError(error: unknown): void {
    this.#isReading = false
    this.#isExhausted = true
    if (!this.#isEnding) this.#failure = { error }
  }

  async #apply(item: T, index: number): Promise<void> {
    this.#running++
    try {
      const result = await this.#fn(item, index)
      if (!this.#isEnding) this.#results.set(this.#settings.ordered ? index : this.#completed++, result)
    } catch (error) {
      this.#fail(error)
    }
    this.#running--
    this.#advance()
  }

  /** Like a failure, but also drops the results that are ready. */
  #abort(error: unknown): void {
    if (this.#isEnding) return
    this.#results.clear()
    this.#fail(error)
  }

  #fail(error: unknown): void {
    if (this.#isEnding) return
    this.#failure ??= { error }
    this.#end('its map failed')
  }

  #end(cancelFor?: string): void {
    if (this.#isEnding) return
    this.#isEnding = true
    if (cancelFor !== undefined) this.#scope!.cancel(cancelFor)
    this.#ended = this.#close(this.#scope!)
    this.#advance()
  }

  async #close(scope: CancelScope): Promise<void> {
    await this.#idle.promise
    try {
      const closed = scope.run(async () => (this.#isExhausted ? undefined : await this.#reader?.close()))
      // A generator closes only after its pending read, which may never end.
      await (this.#isReading ? waitAtMost(SOURCE_RETURN_MS, closed) : closed)
    } catch (error) {
      if (!isCancellationError(error, scope.reason)) this.#failure ??= { error }
    }
    scope.close()
    this.#cleanUp?.()
  }

  /** Throws the failure once, as a generator does. */
  async #last(): Promise<Next<R>> {
    await this.#ended
    const failure = this.#failure
    this.#failure = undefined
    if (failure !== undefined) throw failure.error
    return { done: true, value: undefined }
  }
}
