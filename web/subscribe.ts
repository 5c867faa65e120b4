import { NotGranted } from '../node/errors/errors.ts'
import * as option from '../node/input/option-types.ts'
import { type OptionTypes, readOptions } from '../node/input/read-options.ts'
import { CancelScope } from '../node/scopes/cancel-scope.ts'
import { sleep } from '../node/scopes/timeouts.ts'
import { readSubscription, sinkOf } from '../patterns/topic/read-subscription.ts'
import { ReadTurns } from '../patterns/topic/read-turns.ts'
import { TOPIC_SUBSCRIBE_OPTIONS, TopicSubscription } from '../patterns/topic/subscription.ts'
import { CallScope } from '../rpc/caller/call-scope.ts'
import type { Subscription } from '../rpc/streams/fan-out.ts'
import { PagePortal } from './portal.ts'
import type { Session } from './session.ts'
import type { WebSubscribeOptions } from './types.ts'

/** Milliseconds between attempts at a gateway that is connected, but stopping or at a limit. */
const RESUBSCRIBE_PAUSE_MS = 1_000

const OPTIONS: OptionTypes<WebSubscribeOptions> = {
  ...TOPIC_SUBSCRIBE_OPTIONS,
  signal: option.signal,
  onResubscribe: option.callback,
}

/** Subscribes through the gateway, and again after each reconnect. Unread messages wait in the page. */
export async function subscribe(
  session: Session,
  name: string,
  options: WebSubscribeOptions,
): Promise<Subscription<unknown>> {
  const { signal, onResubscribe, ...buffering } = readOptions('topic.subscribe', options, OPTIONS)
  const reading = new CancelScope()
  const counters = { name, delivered: 0, lost: 0 }
  const subscription = new TopicSubscription(counters, buffering, new ReadTurns(), () => reading.cancel())
  const { reader } = subscription
  reader.closeWith(reading)
  const scope = new CallScope(session.scope, reading, { signals: signal ? [signal] : [] }, `subscribing to ${name}`)
  const gateway = new PagePortal(session, undefined, { signals: [scope.signal] })
  const subscribed = Promise.withResolvers<void>()
  let hasSubscribed = false

  const reportGap = (): void => {
    if (onResubscribe === undefined) subscription.push(Infinity)
    else queueMicrotask(onResubscribe)
  }
  const sink = sinkOf(subscription, () => {
    if (hasSubscribed) reportGap()
    hasSubscribed = true
    subscribed.resolve()
  })
  const receive = (): Promise<void> => readSubscription(gateway, name, sink)
  const keepReceiving = async (): Promise<never> => {
    for (;;) {
      try {
        await (hasSubscribed ? session.whenConnected(scope, receive, Infinity) : receive())
      } catch (error) {
        if (!hasSubscribed || error instanceof NotGranted || session.status === 'closed') throw error
      }
      scope.throwIfCancelled()
      if (session.status === 'connected') await scope.run(sleep, RESUBSCRIBE_PAUSE_MS)
    }
  }
  scope.translate(keepReceiving()).catch(async (error: Error) => {
    subscribed.reject(error)
    if (session.scope.cancelled || reading.cancelled) await reader.return()
    else reader.abort(error)
  })
  await subscribed.promise
  return reader
}
