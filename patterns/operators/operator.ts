import { logLostError } from '../../node/actor/lost-errors.ts'
import type { Cancelled } from '../../node/errors/errors.ts'
import { noteBlockEnd } from '../../node/scopes/block-ends.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { dependOn, WorkList } from '../../node/scopes/open-work.ts'
import { SavedContext } from '../../node/scopes/saved-context.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { returnMsOf } from '../../rpc/streams/stream-sources.ts'
import { DONE, type Next, StreamReader } from '../../rpc/streams/stream-reader.ts'
import { isClosingError, openSource, type Source, type SourceReader } from './open-source.ts'

/** An open source. The subclass that reads it keeps the state up to date. */
export interface Input<T> {
  readonly reader: SourceReader<T>
  /** Milliseconds to wait for it to close during a read. */
  readonly returnMs: number
  state: 'idle' | 'reading' | 'failed' | 'done'
}

/** The start and shutdown of a stream operator. It works in a cancel scope below the one that created it. */
export abstract class Operator<T, R> extends StreamReader<R> {
  protected readonly inputs: Input<T>[] = []
  protected isEnding = false
  readonly #sources: readonly Source<T>[]
  readonly #context = new SavedContext()
  readonly #ended = Promise.withResolvers<void>()
  #scope: CancelScope | undefined
  #unlink: (() => void) | undefined
  #hasShutDown = false
  #failure: { readonly error: unknown } | undefined

  /** @param verb the function that has made it, for errors and warnings */
  constructor(verb: string, sources: readonly Source<T>[]) {
    super({ what: `the stream of ${verb}`, scope: currentScope() })
    this.#sources = sources
    dependOn(this, sources)
  }

  /** Calls {@link wake}, and reads on if there is room. Runs after each `next()`. */
  protected abstract advance(): void
  /** Runs in the operator's scope, once the sources are open. */
  protected abstract onStart(): void
  /** Wakes whatever waits. The sources are closed when the result settles. */
  protected abstract onEnd(): Promise<void> | undefined
  protected abstract dropResults(): void

  override next(): Promise<Next<R>> {
    this.#start()
    const result = super.next()
    this.advance()
    return result
  }

  /** The end comes after the last result. */
  protected pull(): Promise<Next<R>> | undefined {
    return this.isEnding ? this.#last() : undefined
  }

  protected override async stopSource(_reason: Cancelled, isReturn: boolean): Promise<void> {
    this.#start()
    this.dropResults()
    // The consumer has not asked for the item that has failed.
    if (isReturn) this.#failure = undefined
    this.end('the consumer left the stream')
    await this.#last()
  }

  /** Available from {@link onStart} on. */
  protected get scope(): CancelScope {
    return this.#scope!
  }

  /** Runs the user's code in the operator's scope and its creator's context, whoever has called `next()`. */
  protected runInScope<Result>(body: () => Result): Result {
    return this.scope.runIn(this.#context, body)
  }

  #start(): void {
    if (this.#scope !== undefined) return
    const scope = new CancelScope(this.usage.scope)
    this.#scope = scope
    scope.work?.add(this.usage)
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
    this.#unlink = scope.onCancel(this.interrupt)
    if (this.#failure === undefined && !this.isEnding) attempt(() => this.onStart())
    if (this.#failure !== undefined) this.end('its stream could not start')
  }

  /** Keeps the first error for the consumer, unless it only results from the shutdown. */
  protected noteError(error: unknown): void {
    if (this.isEnding && isClosingError(error, this.scope)) return
    if (this.#hasShutDown) logLostError(`a source of ${this.usage.what} has failed after it was closed`, error)
    else this.#failure ??= { error }
  }

  /** Ends with an error at once, without the results that are ready. */
  protected readonly interrupt = (error: unknown): void => {
    if (!this.isEnding) this.abort(error)
  }

  /** @param cancelFor why the work in progress is cancelled; none if it has finished */
  protected end(cancelFor?: string): void {
    if (this.isEnding) return
    this.isEnding = true
    if (cancelFor !== undefined) this.scope.cancel(cancelFor)
    this.#ended.resolve(this.#shutDown())
  }

  /** Waits for the shutdown, and throws the failure, if any. */
  async #last(): Promise<Next<R>> {
    await this.#ended.promise
    if (this.#failure !== undefined) throw this.#failure.error
    return DONE
  }

  async #shutDown(): Promise<void> {
    await this.onEnd()
    await Promise.all(this.inputs.map((input) => this.#close(input)))
    this.#hasShutDown = true
    this.#unlink?.()
    this.scope.end()
    this.scope.work?.passOn()
    noteBlockEnd(this.scope, this.#failure?.error)
    if (!this.usage.isEnding) this.usage.onFailure(this.#failure?.error)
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
