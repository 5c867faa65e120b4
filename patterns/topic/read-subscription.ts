import { encodeInPlace } from '../../rpc/codec/codec.ts'
import { transferable } from '../../rpc/codec/transferable.ts'
import { askStream } from '../../rpc/functions/define-builtin.ts'
import { SUBSCRIBE } from './builtins.ts'
import { type Batch, BatchWriter } from './batch.ts'
import type { TopicSubscription } from './subscription.ts'

interface SubscriptionSink {
  /** The root has subscribed, so no later message is missed without a report. */
  onSubscribed(): void
  /** @param count `Infinity` if nobody could count them */
  onLost(count: number): void
  onMessage(message: unknown): void | Promise<void>
  /** Asked after each item. */
  isDone?(): boolean
}

/** Has a root subscribe for a client, until the stream ends or the sink is done. */
export async function readSubscription(
  root: { stream(functionId: string, ...args: unknown[]): AsyncIterable<unknown> },
  topic: string,
  sink: SubscriptionSink,
): Promise<void> {
  for await (const item of askStream(root, SUBSCRIBE, topic)) {
    if (item === 0) sink.onSubscribed()
    else if (typeof item === 'number') sink.onLost(item)
    else await sink.onMessage(item[0])
    if (sink.isDone?.() === true) return
  }
}

/** A sink that fills a subscription's backlog, which keeps messages encoded to bound its memory. */
export function sinkOf(subscription: TopicSubscription, onSubscribed: () => void): SubscriptionSink {
  return {
    onSubscribed,
    onLost: (count) => subscription.push(count),
    onMessage: (message) => subscription.push(batchOf(message)),
  }
}

export function batchOf(message: unknown): Batch {
  const writer = new BatchWriter(false)
  writer.add(encodeInPlace(transferable(message, 'message')))
  return writer.finish()
}
