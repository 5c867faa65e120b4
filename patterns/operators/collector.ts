import { startTimer, stopTimer } from '../../node/scopes/clock.ts'
import { Fifo } from '../../node/async/fifo.ts'
import type { Next } from '../../rpc/streams/stream-reader.ts'
import type { Source } from './open-source.ts'
import { type Input, Operator } from './operator.ts'

export interface CollectorSettings<T, R> {
  /** Items that make a result. The sources are read only while fewer are waiting. */
  readonly size: number
  /** Milliseconds after its first item at which a smaller result is due. */
  readonly ms?: number | undefined
  readonly toResult: (items: T[]) => R
}

/** Reads several sources at a time, and groups their items into results. */
export class Collector<T, R> extends Operator<T, R> {
  readonly #settings: CollectorSettings<T, R>
  /** Complete groups: at most one from each source. */
  readonly #full = new Fifo<T[]>()
  /** Resolves when the complete groups have been taken. All paused sources share it. */
  #room: PromiseWithResolvers<void> | undefined
  /** The group that is being filled. */
  #items: T[] = []
  #timer: ReturnType<typeof startTimer> | undefined
  #isDue = false

  constructor(verb: string, sources: readonly Source<T>[], settings: CollectorSettings<T, R>) {
    super(verb, sources)
    this.#settings = settings
  }

  protected override takeReady(): Next<R> | undefined {
    const items =
      this.#full.shift() ?? (this.#items.length > 0 && (this.#isDue || this.isEnding) ? this.#cut() : undefined)
    return items === undefined ? undefined : { done: false, value: this.#settings.toResult(items) }
  }

  protected advance(): void {
    this.wake()
    if (this.#full.size === 0) this.#resume()
  }

  protected onStart(): void {
    void Promise.all(this.inputs.map((input) => this.#read(input))).then(() => this.end())
  }

  protected onEnd(): undefined {
    stopTimer(this.#timer)
    this.#resume()
    this.wake()
  }

  protected dropResults(): void {
    this.#full.clear()
    this.#items = []
  }

  async #read(input: Input<T>): Promise<void> {
    try {
      for (;;) {
        if (this.#full.size > 0 && !this.isEnding) {
          this.#room ??= Promise.withResolvers()
          await this.#room.promise
        }
        if (this.isEnding) return
        input.state = 'reading'
        const item = await input.reader.next()
        input.state = item.done === true ? 'done' : 'idle'
        if (item.done === true || this.isEnding) return
        this.#add(item.value)
      }
    } catch (error) {
      input.state = 'failed'
      this.noteError(error)
      this.end('another source failed')
    }
  }

  #resume(): void {
    this.#room?.resolve()
    this.#room = undefined
  }

  #add(item: T): void {
    const { size, ms } = this.#settings
    this.#items.push(item)
    if (this.#items.length >= size) {
      this.#full.push(this.#cut())
      this.advance()
    } else if (this.#items.length === 1 && ms !== undefined)
      this.#timer = startTimer(ms, () => {
        this.#isDue = true
        this.advance()
      })
  }

  /** Ends the group that is being filled, and returns it. */
  #cut(): T[] {
    const items = this.#items
    this.#items = []
    this.#isDue = false
    stopTimer(this.#timer)
    return items
  }
}
