import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions } from '../../node/input/read-options.ts'
import { checkBody } from '../../node/scopes/timeouts.ts'
import type { Next } from '../../rpc/streams/stream-reader.ts'
import { checkSource, type Source } from './open-source.ts'
import { type Input, Operator } from './operator.ts'

/** Options for {@link mapConcurrent}. */
export interface MapConcurrentOptions {
  /** How many items may be read and not yet delivered, 1 to 1,000,000. */
  readonly concurrency: number
  /** Whether results keep the order of the source. Default true. */
  readonly ordered?: boolean
}

const OPTIONS: OptionTypes<MapConcurrentOptions> = {
  concurrency: option.integer(1, 1_000_000),
  ordered: option.boolean,
}

/**
 * Applies `fn` to several items of a source at a time, in this process. It stops at the first error, at a cancel, or
 * when you leave the loop. It then cancels the other calls of `fn`, waits for them and closes the source.
 *
 * @throws InvalidArgument naming the invalid argument
 * @example
 * ```ts
 * const pages = mapConcurrent(urls, (url) => fetch(url, { signal: currentSignal() }), { concurrency: 8 })
 * for await (const page of pages) console.log(page.status)
 * ```
 */
export function mapConcurrent<T, R>(
  source: Source<T>,
  fn: (item: T, index: number) => R | PromiseLike<R>,
  options: MapConcurrentOptions,
): AsyncIterableIterator<R, undefined> & AsyncDisposable {
  checkSource('mapConcurrent', source)
  checkBody('mapConcurrent', fn)
  const { concurrency, ordered = true } = readOptions('mapConcurrent', options, OPTIONS)
  const limit = OPTIONS.concurrency(concurrency, 'concurrency')
  return new ConcurrentMap('mapConcurrent', source, fn, { concurrency: () => limit, readAhead: () => limit, ordered })
}

interface ConcurrentMapSettings {
  /** Returns how many items may be in progress now. */
  readonly concurrency: () => number
  /** Returns how many items may be read and not yet delivered, while the consumer waits for a slow one. */
  readonly readAhead: () => number
  readonly ordered: boolean
  /** Called before the first read. `fail` ends the map with an error. Returns the clean-up for when the work ends. */
  readonly onStart?: (fail: (error: unknown) => void) => () => void
}

/** Maps a source concurrently. */
export class ConcurrentMap<T, R> extends Operator<T, R> {
  readonly #fn: (item: T, index: number) => R | PromiseLike<R>
  readonly #settings: ConcurrentMapSettings
  /** Undelivered results, by their position in the output. */
  readonly #results = new Map<number, R>()
  readonly #idle = Promise.withResolvers<void>()
  #cleanUp: (() => void) | undefined
  #read = 0
  #running = 0
  #completed = 0
  #delivered = 0

  constructor(
    verb: string,
    source: Source<T>,
    fn: (item: T, index: number) => R | PromiseLike<R>,
    settings: ConcurrentMapSettings,
  ) {
    super(verb, [source])
    this.#fn = fn
    this.#settings = settings
  }

  protected onStart(): void {
    this.#cleanUp = this.#settings.onStart?.(this.interrupt)
  }

  protected async onEnd(): Promise<void> {
    this.advance()
    await this.#idle.promise
    this.#cleanUp?.()
  }

  protected dropResults(): void {
    this.#results.clear()
  }

  get #input(): Input<T> {
    return this.inputs[0]!
  }

  protected override takeReady(): Next<R> | undefined {
    if (!this.#results.has(this.#delivered)) return undefined
    const value = this.#results.get(this.#delivered) as R
    this.#results.delete(this.#delivered++)
    return { done: false, value }
  }

  protected advance(): void {
    this.wake()
    if (this.#mayRead()) this.runInScope(this.#fill)
    if (this.#running > 0) return
    if (this.isEnding) this.#idle.resolve()
    else if (this.#input.state === 'done' || this.#input.state === 'failed') this.end()
  }

  #mayRead(): boolean {
    if (this.isEnding || this.#input.state !== 'idle') return false
    const held = this.#read - this.#delivered
    // Finished results make room only while the consumer waits. A slow consumer gains nothing from more of them.
    const busy = this.isAwaited ? this.#running : held
    return busy < this.#settings.concurrency() && held < this.#settings.readAhead()
  }

  readonly #fill = (): void => {
    try {
      do {
        this.#input.state = 'reading'
        const item = this.#input.reader.next()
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
    this.advance()
  }

  #onItem(item: IteratorResult<T, unknown>): void {
    if (item.done !== true && !this.isEnding) void this.#apply(item.value, this.#read++)
    this.#input.state = item.done === true ? 'done' : 'idle'
  }

  /** The items read before the error are still finished and delivered. */
  #onSourceError(error: unknown): void {
    this.#input.state = 'failed'
    this.noteError(error)
  }

  async #apply(item: T, index: number): Promise<void> {
    this.#running++
    try {
      const result = await this.#fn(item, index)
      if (!this.isEnding) this.#results.set(this.#settings.ordered ? index : this.#completed++, result)
    } catch (error) {
      if (!this.isEnding) this.noteError(error)
      this.end('its map failed')
    }
    this.#running--
    this.advance()
  }
}
