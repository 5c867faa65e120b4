import { Readable } from 'node:stream'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { Cancelled } from '../../node/errors/errors.ts'

type Items = AsyncIterator<unknown, unknown>

/** Those that calls read from, by their iterator; a stream of Node gives a new one to whoever asks. */
const sources = new WeakMap<Items | Readable, SharedSource>()

/**
 * An iterator that one call reads from, or several, which split its items. It is left with the last of them.
 *
 * Its code runs in a scope of its own: what it waits for may go to any of them, whoever has asked.
 */
export class SharedSource {
  readonly #key: Items | Readable
  readonly #items: Items
  /** What its code runs in: whoever asks for an item does so in here. */
  readonly scope: CancelScope
  #readers = 0
  /** Of the latest reader that was cancelled: what it has asked for may still be under way. */
  #reason: Cancelled | undefined
  #failure: { readonly error: unknown } | undefined
  #cleanUpFailure: { readonly error: unknown } | undefined

  private constructor(key: Items | Readable, reader: CancelScope) {
    this.#key = key
    this.#items = key instanceof Readable ? key[Symbol.asyncIterator]() : key
    this.scope = CancelScope.beside(reader)
    sources.set(key, this)
  }

  /** Joins those that read from a stream; each one leaves once. @param reader the scope of its call */
  static join(stream: AsyncIterable<unknown>, reader: CancelScope): SharedSource {
    const key = stream instanceof Readable ? stream : stream[Symbol.asyncIterator]()
    const source = sources.get(key) ?? new SharedSource(key, reader)
    source.#admit(reader)
    return source
  }

  /** @throws what it has raised, to each reader */
  async next(): Promise<IteratorResult<unknown, unknown>> {
    try {
      const result = await this.#items.next()
      // a generator tells its failure once, and then that it has ended
      if (result.done === true && this.#failure !== undefined) throw this.#failure.error
      return result
    } catch (error) {
      if (this.scope.cancelled) this.#cleanUpFailure ??= { error }
      else this.#failure ??= { error }
      throw error
    }
  }

  /** Resolves when its clean-up has run, if no other call reads from it. @throws what that has raised */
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

  /** What it does goes on for as long as the most patient one of them. */
  #admit({ deadline, ackMs }: CancelScope): void {
    this.#readers += 1
    this.scope.deadline = this.#readers === 1 ? deadline : Math.max(deadline, this.scope.deadline)
    if (ackMs !== undefined) this.scope.ackMs = Math.max(ackMs, this.scope.ackMs ?? 0)
  }
}
