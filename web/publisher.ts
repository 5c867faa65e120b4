import { countOf } from '../patterns/topic/batch.ts'
import { Outbox } from '../patterns/topic/outbox.ts'
import { ask } from '../rpc/functions/define-builtin.ts'
import { PUBLISH } from '../patterns/topic/builtins.ts'
import type { WebPortal } from './types.ts'

interface Queue {
  readonly outbox: Outbox
  /** One for each message in the outbox, in order. */
  readonly receipts: PromiseWithResolvers<unknown>[]
}

/** Sends a page's messages in batches. Each topic has its own queue, so a refused topic fails no other. */
export class Publisher {
  readonly #gateway: WebPortal
  readonly #queues = new Map<string, Queue>()

  constructor(gateway: WebPortal) {
    this.#gateway = gateway
  }

  /** Resolves when the gateway has the message. */
  async publish(topic: string, message: unknown): Promise<void> {
    const queue = this.#queues.get(topic) ?? this.#newQueue(topic)
    void queue.outbox.add(topic, message)
    this.#queues.set(topic, queue)
    const receipt = Promise.withResolvers<unknown>()
    queue.receipts.push(receipt)
    await receipt.promise
  }

  #newQueue(topic: string): Queue {
    const receipts: Queue['receipts'] = []
    const outbox = new Outbox(async (publications) => {
      const sent = ask(this.#gateway, PUBLISH, publications)
      const count = publications.reduce((sum, [, batch]) => sum + countOf(batch), 0)
      for (const receipt of receipts.splice(0, count)) receipt.resolve(sent)
      await sent.catch(() => {})
      if (receipts.length === 0) this.#queues.delete(topic)
    })
    return { outbox, receipts }
  }
}
