import { logLostError } from '../../node/actor/lost-errors.ts'
import type { Cancelled } from '../../node/errors/errors.ts'
import { noteBlockEnd } from '../../node/scopes/block-ends.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { dependOn, WorkList } from '../../node/scopes/open-work.ts'
import { SavedContext } from '../../node/scopes/saved-context.ts'
import { Fifo } from '../../node/async/fifo.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { addObservableInterop } from '../../rpc/streams/observable.ts'
import { returnMsOf } from '../../rpc/streams/stream-sources.ts'
import { StreamUsage } from '../../rpc/streams/stream-usage.ts'
import { isClosingError, openSource, type Source, type SourceReader } from './open-source.ts'

export type Next<R> = IteratorResult<R, undefined>

/** An open source. The subclass that reads it keeps the state up to date. */
export interface Input<T> {
  readonly reader: SourceReader<T>
  /** Milliseconds to wait for it to close during a read. */
  readonly returnMs: number
  state: 'idle' | 'reading' | 'failed' | 'done'
}

/** A pending `next()`. */
interface Consumer<R> {
  readonly scope: CancelScope
  readonly resolve: (next: Next<R> | Promise<Next<R>>) => void
  unlink?: () => void
}

/**
 * The start and shutdown of a stream operator. It works in a cancel scope below the one that created it.
 *
 * It is not a generator, because `return()` must cancel the work even while a `next()` is pending.
 */
export abstract class Operator<T, R> implements AsyncIterableIterator<R, undefined>, AsyncDisposable {
  static {
    addObservableInterop(this.prototype)
  }

  protected readonly inputs: Input<T>[] = []
  protected isEnding = false
  readonly #sources: readonly Source<T>[]
  readonly #parent = currentScope()
  readonly #context = new SavedContext()
  readonly #ended = Promise.withResolvers<void>()
  readonly #consumers = new Fifo<Consumer<R>>()
  readonly #usage: StreamUsage
  #scope: CancelScope | undefined
  #unlink: (() => void) | undefined
  #hasShutDown = false
  #failure: { readonly error: unknown } | undefined

  /** @param verb the function that has made it, for errors and warnings */
  constructor(verb: string, sources: readonly Source<T>[]) {
    this.#sources = sources
    this.#usage = new StreamUsage(this, `the stream of ${verb}`, this.#parent, async () => await this.#closeUnread())
    dependOn(this, sources)
  }

  /** Removes and returns the next result, if it is ready. */
  protected abstract take(): Next<R> | undefined
  /** Calls {@link deliver}, and reads on if there is room. Runs after each `next()`. */
  protected abstract advance(): void
  /** Runs in the operator's scope, once the sources are open. */
  protected abstract onStart(): void
  /** Wakes whatever waits. The sources are closed when the result settles. */
  protected abstract onEnd(): Promise<void> | undefined
  protected abstract dropResults(): void

  /** Returns the next result. A cancel point, with the rules of `RemoteStream.next`. */
  next(): Promise<Next<R>> {
    this.#start()
    const reader = currentScope()
    if (reader.cancelled && !this.#endsWithRead()) return reader.checkpoint() as Promise<never>
    if (reader.cancelled) this.#onLoopCancelled(reader.reason!)
    const next = this.isAwaited ? undefined : this.take()
    const result =
      next === undefined ? new Promise<Next<R>>((resolve) => this.#wait(reader, resolve)) : Promise.resolve(next)
    this.advance()
    return result
  }

  /** Cancels the work in progress, waits for it and closes the sources. Rejects if the clean-up of one throws. */
  async return(): Promise<Next<R>> {
    this.#start()
    this.#usage.onReturn()
    this.dropResults()
    this.#failure = undefined
    this.end('the consumer left the stream')
    await this.#throwFailure()
    return { done: true, value: undefined }
  }

  [Symbol.asyncIterator](): this {
    this.#usage.isLoop = true
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  /** Available from {@link onStart} on. */
  protected get scope(): CancelScope {
    return this.#scope!
  }

  /** Runs the user's code in the operator's scope and its creator's context, whoever has called `next()`. */
  protected runInScope<Result>(body: () => Result): Result {
    return this.scope.runIn(this.#context, body)
  }

  /** Whether a `next()` is pending. */
  protected get isAwaited(): boolean {
    return this.#consumers.size > 0
  }

  /** Hands the ready results, and then the end, to the pending `next()` calls in their order. */
  protected deliver(): void {
    while (this.isAwaited) {
      const next = this.take()
      if (next === undefined && !this.isEnding) return
      const { scope, resolve, unlink } = this.#consumers.shift()!
      unlink?.()
      this.#usage.waiting -= 1
      // The delay lets a `return()` that has caused the end get the error of the clean-up.
      resolve(next ?? Promise.resolve().then(() => scope.run(() => this.#last())))
    }
  }

  /** Whether the cancel of a read ends the whole stream. */
  #endsWithRead(): boolean {
    return this.#usage.isLoop || this.#parent.cancelled
  }

  #wait(reader: CancelScope, resolve: Consumer<R>['resolve']): void {
    const consumer: Consumer<R> = { scope: reader, resolve }
    this.#consumers.push(consumer)
    this.#usage.waiting += 1
    if (reader.cancelled) return
    consumer.unlink = reader.onCancel((reason) => {
      if (this.#endsWithRead()) return this.#onLoopCancelled(reason)
      this.#consumers.remove(consumer)
      this.#usage.waiting -= 1
      resolve(Promise.reject(reason))
    })
  }

  #onLoopCancelled(reason: Cancelled): void {
    if (!this.isEnding) this.#usage.onLoopCancelled(reason)
    this.abort(reason)
  }

  /** Unlike `return()`, this keeps an error that no read has thrown. */
  async #closeUnread(): Promise<void> {
    this.dropResults()
    this.end('its nursery has ended')
    await this.#throwFailure()
  }

  #start(): void {
    if (this.#scope !== undefined) return
    const scope = new CancelScope(this.#parent)
    this.#scope = scope
    scope.work?.add(this.#usage)
    // Its calls stay with it if a nursery returns it.
    if (scope.work !== undefined) scope.work = new WorkList(scope.work)
    const attempt = (step: () => unknown): void => {
      try {
        this.runInScope(step)
      } catch (error) {
        this.noteError(error)
      }
    }
    // All are opened even if one fails, because only an open source can be closed.
    for (const source of this.#sources)
      attempt(() => this.inputs.push({ reader: openSource(source), returnMs: returnMsOf(source), state: 'idle' }))
    this.#unlink = scope.onCancel(this.abort)
    if (this.#failure === undefined && !this.isEnding) attempt(() => this.onStart())
    if (this.#failure !== undefined) this.end('its stream could not start')
  }

  /** Keeps the first error for the consumer, unless it only results from the shutdown. */
  protected noteError(error: unknown): void {
    if (this.isEnding && isClosingError(error, this.scope)) return
    if (this.#hasShutDown) logLostError(`a source of ${this.#usage.what} has failed after it was closed`, error)
    else this.#failure ??= { error }
  }

  /** Ends with an error at once, without the results that are ready. */
  protected readonly abort = (error: unknown): void => {
    if (this.isEnding) return
    this.dropResults()
    this.noteError(error)
    this.#usage.failReads(error)
    this.#usage.isEnding = true
    this.end('the consumer was cancelled')
  }

  /** @param cancelFor why the work in progress is cancelled; none if it has finished */
  protected end(cancelFor?: string): void {
    if (this.isEnding) return
    this.isEnding = true
    if (cancelFor !== undefined) this.scope.cancel(cancelFor)
    this.#ended.resolve(this.#shutDown())
  }

  /** The result of a read after the last item. */
  async #last(): Promise<Next<R>> {
    await this.#throwFailure()
    this.#usage.assertOpen()
    return { done: true, value: undefined }
  }

  /** Waits for the shutdown. Throws the failure once, as a generator does. */
  async #throwFailure(): Promise<void> {
    await this.#ended.promise
    this.#usage.finish()
    const failure = this.#failure
    this.#failure = undefined
    if (failure !== undefined) throw failure.error
  }

  async #shutDown(): Promise<void> {
    await this.onEnd()
    await Promise.all(this.inputs.map((input) => this.#close(input)))
    this.#hasShutDown = true
    this.#unlink?.()
    this.scope.end()
    this.scope.work?.passOn()
    noteBlockEnd(this.scope, this.#failure?.error)
    if (this.#usage.isEnding) this.#usage.finish()
    else this.#usage.onFailure(this.#failure?.error)
  }

  async #close({ reader, returnMs, state }: Input<T>): Promise<void> {
    if (state === 'done') return
    try {
      const closed = this.runInScope(() => reader.close())
      closed.catch((error: unknown) => {
        // An earlier error is handled below.
        if (this.#hasShutDown) this.noteError(error)
      })
      // A generator closes only after its pending read, which may never end.
      await (state === 'reading' ? waitAtMost(returnMs, closed) : closed)
    } catch (error) {
      if (state !== 'failed') this.noteError(error)
    }
  }
}
