import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { type Next, StreamReader } from './stream-reader.ts'

/**
 * Wraps one of the library's generators, so that a cancelled read does not end it. A plain generator would be done
 * afterwards, and so look complete.
 *
 * It is cancelled with the scope that has made it, and outlives a nursery that ends normally.
 *
 * @param doing describes a read, as in `watching the mesh`
 */
export function watcher<T, Return>(doing: string, source: AsyncGenerator<T, Return>): AsyncGenerator<T, Return> {
  return new Watcher(doing, source, false) as AsyncGenerator<T, Return>
}

/** Like {@link watcher}, for items that have an end. A nursery closes it, as it does a remote stream. */
export function listing<T>(doing: string, source: AsyncGenerator<T, void>): AsyncGenerator<T, void> {
  return new Watcher(doing, source, true)
}

class Watcher<T> extends StreamReader<T> {
  readonly #source: AsyncGenerator<T, unknown>
  readonly #endsWithNursery: boolean
  /** The source runs in this scope, from the first read on. */
  #scope: CancelScope | undefined
  #unlink: (() => void) | undefined
  /** The source's pending `next()`. */
  #pulling: Promise<unknown> | undefined

  constructor(doing: string, source: AsyncGenerator<T, unknown>, endsWithNursery: boolean) {
    super({ what: `the iterator for ${doing}`, doing, scope: currentScope(), isInternal: true, repeats: () => true })
    this.#source = source
    this.#endsWithNursery = endsWithNursery
  }

  override async return(value?: unknown): Promise<Next<T>> {
    await super.return()
    return { done: true, value: (await value) as undefined }
  }

  async throw(error: unknown): Promise<never> {
    await super.return()
    throw error
  }

  protected async pull(): Promise<Next<T>> {
    this.#scope ??= this.#open(currentScope())
    const pulling = this.#scope.run(async () => await this.#source.next())
    this.#pulling = pulling
    let result: IteratorResult<T, unknown> | undefined
    try {
      result = await pulling
      return result as Next<T>
    } finally {
      this.#pulling = undefined
      if (result === undefined || result.done === true) this.#unlink?.()
    }
  }

  protected override async stopSource(): Promise<void> {
    this.#unlink?.()
    // `return()` would wait for a pending read.
    if (this.#pulling !== undefined) this.#scope?.cancel('the consumer left the stream')
    // That read fails with the cancel.
    await this.#pulling?.catch(() => {})
    await this.#scope?.run(async () => await this.#source.return(undefined))
  }

  /** The source acts for the first reader's actor and user. */
  #open(reader: CancelScope): CancelScope {
    const maker = this.usage.scope
    const actor = reader.lineage().at(-1)!
    // It may have been made before the actor started.
    const owner = maker.belongsTo(actor) ? maker : actor
    maker.throwIfCancelled()
    owner.throwIfCancelled()
    if (this.#endsWithNursery) owner.work?.add(this.usage)
    this.#unlink = owner.onCancel((reason) => this.abort(reason))
    return CancelScope.beside(reader)
  }
}
