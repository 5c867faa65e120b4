import { Readable } from 'node:stream'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { Cancelled } from '../../node/errors/errors.ts'

type Items = AsyncIterator<unknown, unknown>

/** Active sources, keyed by iterator. A Readable is its own key, because it returns a new iterator each time. */
const sources = new WeakMap<Items | Readable, SharedSource>()

/**
 * An iterator whose items are split among the calls that read it. It is closed when the last call leaves.
 *
 * It runs in its own scope, so that cancelling one call does not interrupt it for the others.
 */
export class SharedSource {
  readonly #key: Items | Readable
  readonly #items: Items
  /** Readers must call `next()` in this scope. */
  readonly scope: CancelScope
  #readers = 0
  /** The reason of the last cancelled reader, whose read may still be pending. */
  #reason: Cancelled | undefined
  #failure: { readonly error: unknown } | undefined
  #cleanUpFailure: { readonly error: unknown } | undefined

  private constructor(key: Items | Readable, reader: CancelScope) {
    this.#key = key
    this.#items = key instanceof Readable ? key[Symbol.asyncIterator]() : key
    this.scope = CancelScope.beside(reader)
    sources.set(key, this)
  }

  /** Adds a reader, which must call `leave` once. @param reader the scope of the reading call */
  static join(stream: AsyncIterable<unknown>, reader: CancelScope): SharedSource {
    const key = stream instanceof Readable ? stream : stream[Symbol.asyncIterator]()
    const source = sources.get(key) ?? new SharedSource(key, reader)
    source.#admit(reader)
    return source
  }

  /** Throws the source's error to every reader. */
  async next(): Promise<IteratorResult<unknown, unknown>> {
    try {
      const result = await this.#items.next()
      // A generator throws only once and then reports that it is done.
      if (result.done === true && this.#failure !== undefined) throw this.#failure.error
      return result
    } catch (error) {
      if (this.scope.cancelled) this.#cleanUpFailure ??= { error }
      else this.#failure ??= { error }
      throw error
    }
  }

  /** Removes a reader. The last one closes the source, and rejects if the clean-up throws. */
  async leave(reason: Cancelled | undefined): Promise<void> {
    this.#readers -= 1
    this.#reason = reason ?? this.#reason
    if (this.#readers > 0) return
    sources.delete(this.#key)
    if (this.#reason !== undefined) this.scope.cancel(this.#reason)
    // The iterator of a Readable waits for a pending read before it returns, and that read may never end.
    if (this.#key instanceof Readable) this.#key.destroy()
    await this.scope.run(async () => await this.#items.return?.())
    if (this.#cleanUpFailure !== undefined) throw this.#cleanUpFailure.error
  }

  /** The source gets the latest deadline and the longest `ackMs` of its readers. */
  #admit({ deadline, ackMs }: CancelScope): void {
    this.#readers += 1
    this.scope.deadline = this.#readers === 1 ? deadline : Math.max(deadline, this.scope.deadline)
    if (ackMs !== undefined) this.scope.ackMs = Math.max(ackMs, this.scope.ackMs ?? 0)
  }
}
