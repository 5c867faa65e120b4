import { streamWaitQueue } from '../../node/async/wait-queue.ts'
import type { Cancelled } from '../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { noteInterrupted } from '../../node/scopes/cancellation-errors.ts'
import { StreamUsage } from './stream-usage.ts'

/**
 * Wraps one of the library's generators, so that a cancelled read does not end it. A plain generator would be done
 * afterwards, and so look complete.
 *
 * It is cancelled with the scope that has made it, and outlives a nursery that ends normally.
 *
 * @param doing describes a read, as in `watching the mesh`
 */
export function watcher<T, Return>(doing: string, source: AsyncGenerator<T, Return>): AsyncGenerator<T, Return> {
  return new Watcher(doing, source, false)
}

/** Like {@link watcher}, for items that have an end. A nursery closes it, as it does a remote stream. */
export function listing<T>(doing: string, source: AsyncGenerator<T, void>): AsyncGenerator<T, void> {
  return new Watcher(doing, source, true)
}

class Watcher<T, Return> implements AsyncGenerator<T, Return> {
  readonly #doing: string
  readonly #source: AsyncGenerator<T, Return>
  readonly #endsWithNursery: boolean
  readonly #maker = currentScope()
  readonly #usage: StreamUsage
  readonly #readers = streamWaitQueue('reads wait on one watcher')
  /** The source runs in this scope, from the first read on. */
  #scope: CancelScope | undefined
  #unlink: (() => void) | undefined
  /** The source's pending `next()`. It never rejects. */
  #pulling: Promise<void> | undefined
  /** A result that no reader has taken. The last one stays. */
  #result: IteratorResult<T, Return> | undefined
  #closing: Promise<void> | undefined

  constructor(doing: string, source: AsyncGenerator<T, Return>, endsWithNursery: boolean) {
    this.#doing = doing
    this.#source = source
    this.#endsWithNursery = endsWithNursery
    this.#usage = new StreamUsage(this, `the iterator for ${doing}`, this.#maker, async () => await this.#close())
  }

  async next(): Promise<IteratorResult<T, Return>> {
    const reader = currentScope()
    this.#usage.waiting += 1
    try {
      if (reader.cancelled) await reader.checkpoint()
      return await this.#read(reader)
    } catch (error) {
      if (reader.reason !== undefined && error === reader.reason) await this.#onReadCancelled(reader.reason)
      throw error
    } finally {
      this.#usage.waiting -= 1
    }
  }

  async return(value: Return | PromiseLike<Return>): Promise<IteratorResult<T, Return>> {
    if (this.#closing === undefined) this.#usage.onReturn()
    await this.#close()
    return { done: true, value: await value }
  }

  async throw(error: unknown): Promise<IteratorResult<T, Return>> {
    await this.#close()
    throw error
  }

  [Symbol.asyncIterator](): this {
    this.#usage.isLoop = true
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return(undefined as Return)
  }

  async #read(reader: CancelScope): Promise<IteratorResult<T, Return>> {
    if (this.#closing === undefined) this.#scope ??= this.#open(reader)
    for (;;) {
      this.#usage.assertOpen()
      if (this.#closing !== undefined) return { done: true, value: undefined as Return }
      const result = this.#result
      this.#result = undefined
      if (result?.done === true) await this.#close()
      if (result !== undefined) return result
      this.#pulling ??= this.#scope!.run(async () => await this.#pull())
      await this.#readers.wait(reader)
    }
  }

  /** The source acts for the first reader's actor and user. */
  #open(reader: CancelScope): CancelScope {
    this.#maker.throwIfCancelled()
    const actor = reader.lineage().at(-1)!
    // It may have been made before the actor started.
    const owner = this.#maker.belongsTo(actor) ? this.#maker : actor
    const scope = CancelScope.beside(reader)
    if (this.#endsWithNursery) owner.work?.add(this.#usage)
    this.#unlink = owner.onCancel((reason) => this.#fail(reason))
    return scope
  }

  async #pull(): Promise<void> {
    try {
      this.#result = await this.#source.next()
    } catch (error) {
      // `#close` has interrupted the source, or else this is its failure.
      if (this.#closing === undefined) this.#fail(error)
    }
    this.#pulling = undefined
    this.#readers.wakeAll()
  }

  async #onReadCancelled(reason: Cancelled): Promise<void> {
    noteInterrupted(reason, this.#doing)
    if (this.#usage.isLoop) this.#usage.onLoopCancelled(reason)
    if (this.#usage.isLoop || this.#closing !== undefined) await this.#close()
  }

  #fail(error: unknown): void {
    this.#usage.failReads(error)
    // The readers get the error, which says more than a failed clean-up would.
    this.#close().catch(() => {})
  }

  async #close(): Promise<void> {
    this.#usage.isEnding = true
    this.#closing ??= this.#closeSource().finally(() => this.#usage.finish())
    await this.#closing
  }

  async #closeSource(): Promise<void> {
    this.#unlink?.()
    this.#readers.wakeAll()
    // `return()` would wait for a pending read.
    if (this.#pulling !== undefined) this.#scope?.cancel('the consumer left the stream')
    await this.#pulling
    await this.#scope?.run(async () => await this.#source.return(undefined as Return))
  }
}
