import { areaLog } from '../../node/actor/log.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { type Cancelled, InvalidArgument } from '../../node/errors/errors.ts'
import { type Next, StreamReader } from './stream-reader.ts'

/** A subscription of `share` or a topic closes if it is not read this long after an error. @limit Internal */
const ABANDONED_SUBSCRIPTION_MS = 60_000

/** The part of a fan-out or topic that a subscriber uses. */
export interface Feed<T> {
  /** Returns the next result, if available. @throws Lagged, or the source's error */
  take(): IteratorResult<T, undefined> | undefined
  /** Asks to be woken when a result is available. */
  wait(): void
  unwait(): void
  leave(): Promise<void>
}

/** One consumer of a fan-out or topic. It goes on after throwing `Lagged`. */
export class Subscriber<T> extends StreamReader<T> {
  readonly #feed: Feed<T>
  /** Index of the next item. */
  at: number
  /** Whether the source waits for this subscriber. */
  readonly holdsUp: boolean
  readonly #unlinks: (() => void)[] = []
  #leaving: Promise<void> | undefined
  #abandoned: NodeJS.Timeout | undefined

  constructor(feed: Feed<T>, at: number, holdsUp: boolean) {
    // It belongs to no block, unless `closeWith` names one.
    super({ what: 'this subscription', doing: 'reading a subscription', scope: CancelScope.beside(currentScope()) })
    this.#feed = feed
    this.at = at
    this.holdsUp = holdsUp
  }

  /**
   * Closes the subscription when the scope is cancelled, or when it is not read again after an error. `for await` does
   * not close an iterator that throws, so a source that outlives its subscribers would keep it for ever.
   */
  closeWith(scope: CancelScope): void {
    this.#unlinks.push(scope.onCancel((reason) => this.abort(reason)))
  }

  override async return(): Promise<Next<T>> {
    const result = await super.return()
    const leaving = this.#leaving
    this.#leaving = undefined
    await leaving
    return result
  }

  override wake(): void {
    super.wake()
  }

  override abort(error: unknown): void {
    super.abort(error)
  }

  protected override takeReady(): Next<T> | undefined {
    if (this.#abandoned !== undefined) clearTimeout(this.#abandoned)
    this.#abandoned = undefined
    try {
      const result = this.#feed.take()
      if (result?.done === true) this.#detach()
      return result
    } catch (error) {
      const why = 'this subscription has ended, because it was not read after its last error: subscribe again'
      if (this.#unlinks.length > 0)
        this.#abandoned = setTimeout(() => this.abort(new InvalidArgument(why)), ABANDONED_SUBSCRIPTION_MS).unref()
      throw error
    }
  }

  protected pull(): undefined {
    this.#feed.wait()
  }

  protected override onIdle(): void {
    this.#feed.unwait()
  }

  /** Only `return()` waits for the source, which is shared, and may ignore a cancel. */
  protected override async stopSource(_reason: Cancelled, isReturn: boolean): Promise<void> {
    this.#detach()
    const leaving = this.#feed.leave()
    const warn = (error: unknown): void => areaLog('rpc').warn('a shared stream failed to close', error)
    this.#leaving = isReturn ? leaving : leaving.catch(warn)
  }

  #detach(): void {
    clearTimeout(this.#abandoned)
    for (const unlink of this.#unlinks.splice(0)) unlink()
  }
}
