import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { startTimer, stopTimer } from '../../node/scopes/clock.ts'
import { Condition } from '../../rpc/queues/condition.ts'
import type { Source } from './open-source.ts'
import { type Input, type Next, Operator } from './operator.ts'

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
  readonly #items: T[] = []
  readonly #room = new Condition()
  readonly #result = new Condition()
  #timer: ReturnType<typeof startTimer> | undefined
  #isDue = false

  constructor(sources: readonly Source<T>[], settings: CollectorSettings<T, R>) {
    super(sources)
    this.#settings = settings
  }

  async next(): Promise<Next<R>> {
    this.start()
    const { size, toResult } = this.#settings
    const isReady = (): boolean => this.#items.length >= size || this.#isDue || this.isEnding
    const unlink = currentScope().onCancel(this.abort)
    // A concurrent `next()` may take the result first.
    while (!isReady()) await this.#result.until(isReady)
    unlink()
    if (this.#items.length === 0) return await this.last()
    const items = this.#items.splice(0, size)
    stopTimer(this.#timer)
    this.#isDue = false
    if (this.#items.length < size) this.#room.notify()
    return { done: false, value: toResult(items) }
  }

  protected onStart(): void {
    void Promise.all(this.inputs.map((input) => this.#read(input))).then(() => this.end())
  }

  protected onEnd(): undefined {
    stopTimer(this.#timer)
    this.#room.notify()
    this.#result.notify()
  }

  protected dropResults(): void {
    this.#items.length = 0
  }

  async #read(input: Input<T>): Promise<void> {
    try {
      for (;;) {
        await this.#room.until(() => this.#items.length < this.#settings.size || this.isEnding)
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

  #add(item: T): void {
    const { size, ms } = this.#settings
    if (this.#items.push(item) >= size) this.#result.notify()
    else if (this.#items.length === 1 && ms !== undefined)
      this.#timer = startTimer(ms, () => {
        this.#isDue = true
        this.#result.notify()
      })
  }
}
