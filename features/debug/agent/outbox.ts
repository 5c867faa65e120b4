import { LimitExceeded } from '../../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../../node/scopes/cancel-scope.ts'
import { Fifo } from '../../../node/async/fifo.ts'
import { MAX_INSPECTOR_BACKLOG } from '../limits.ts'

/** Inspector output that waits for a viewer. The inspector has no backpressure. */
export class Outbox {
  readonly #queue = new Fifo<{ readonly text: string }>()
  #characters = 0
  #end: { readonly error: unknown } | undefined
  #wake = (): void => {}

  push(text: string): void {
    if (this.#end !== undefined) return
    this.#characters += text.length
    if (this.#characters > MAX_INSPECTOR_BACKLOG)
      return this.end(
        new LimitExceeded('MAX_INSPECTOR_BACKLOG', 'the viewer reads more slowly than the inspector writes'),
      )
    this.#queue.push({ text })
    this.#wake()
  }

  end(error?: unknown): void {
    this.#end ??= { error }
    this.#wake()
  }

  async *read(): AsyncGenerator<string> {
    for (;;) {
      if (this.#end?.error !== undefined) throw this.#end.error
      const next = this.#queue.shift()
      if (next !== undefined) {
        this.#characters -= next.text.length
        yield next.text
      } else if (this.#end === undefined)
        await untilCancelled(currentScope(), new Promise<void>((wake) => (this.#wake = wake)))
      else return
    }
  }
}
