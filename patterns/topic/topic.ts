import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { copyValue } from '../../rpc/codec/codec.ts'
import type { Subscription } from '../../rpc/streams/fan-out.ts'
import { closeStreams } from '../../rpc/caller/take-arguments.ts'
import { loadOwnEndpoint } from './load-endpoint.ts'
import type { TopicSubscribeOptions } from './subscription.ts'
import { readTopicName } from './topic-name.ts'

/** A named channel of the whole mesh. Each subscriber gets each message at most once, in order per publisher. */
export interface Topic<T> {
  readonly name: string
  /**
   * Queues a copy of a message for all current subscribers. A very fast publisher is slowed to the pace of the
   * subscribers that keep up. It never waits for a subscriber that is slow, frozen or behind a narrow link. A cancel
   * point; a message that was already queued is still sent.
   *
   * @param message any value that a call can carry, except a stream; at most 1 MiB when encoded
   * @throws InvalidArgument with the path to a part that cannot be sent
   * @throws LimitExceeded if the message is too large, or if 64 MiB were published without waiting
   * @throws GreenroomError `NOT_PUBLISHED` if earlier messages did not reach this actor's root
   */
  publish(message: T): Promise<void>
  /**
   * Waits until the subscribers' roots have all that this actor has published, or seem dead or frozen. An actor
   * that ends does this by itself, for at most 10 seconds, or for one second after a cancel. A cancel point.
   *
   * In a drain, it has its drain time. If that is too short, the actor logs a warning, and the subscribers that it can
   * reach count the remaining messages as lost.
   *
   * @throws GreenroomError `NOT_PUBLISHED` if messages did not reach this actor's root
   * @throws GreenroomError `NOT_DELIVERED` if a subscriber's root is alive, but has had no route to this actor's root
   *   for 6 seconds (16 in profile `wan`). An open connection that only drops packets gets 25 seconds more. It is also
   *   thrown, once, if a subscriber's tree requires grants and has refused a message. The other subscribers have the messages.
   */
  flush(): Promise<void>
  /**
   * Subscribes, and resolves once the mesh knows of it. The subscription ends when you leave its loop or dispose
   * of it, or when the current scope is cancelled.
   *
   * If messages were lost, the next read throws `Lagged`. Its `missed` is their number, or `Infinity` if that is not
   * known. You can catch the error and read on, but do so within a minute, or the subscription closes. The option
   * `onLag` takes a function in place of the error.
   *
   * **Not every loss is reported.** If a publisher is killed, for example, nobody knows what it had queued. See
   * docs/reference/scheduling.md#losses-that-are-not-counted.
   *
   * Small `Buffer`s in a message share their underlying memory, as those from Node's own buffer pool do.
   *
   * @throws InvalidArgument naming the invalid option
   * @throws LimitExceeded if this actor already has 10,000 subscriptions
   */
  subscribe(options?: TopicSubscribeOptions): Promise<Subscription<T>>
}

/**
 * Returns a handle to a topic. Topics need no declaration and keep no history. The handle opens nothing, so it can be
 * a constant of a module. Its methods reject with `NO_ACTOR` when no actor is running.
 *
 * @param name 1 to 256 bytes, without wildcards
 * @throws InvalidArgument if the name is invalid
 * @example
 * ```ts
 * const prices = topic<number>('prices')
 * await using subscription = await prices.subscribe()
 * await prices.publish(42)
 * for await (const price of subscription) console.log(price)
 * ```
 */
export function topic<T = unknown>(name: string): Topic<T> {
  name = readTopicName(name)
  return {
    name,
    publish: (message) => publish(name, message),
    flush: async () => {
      const { ready } = loadOwnEndpoint(currentRuntime())
      await untilCancelled(
        currentScope(),
        ready.then((endpoint) => endpoint.flush()),
      )
    },
    subscribe: async (options = {}) => {
      const endpoint = await untilCancelled(currentScope(), loadOwnEndpoint(currentRuntime()).ready)
      return (await endpoint.subscribe(name, options)) as Subscription<T>
    },
  }
}

async function publish(name: string, message: unknown): Promise<void> {
  // A stream is refused below.
  closeStreams([message])
  const scope = currentScope()
  if (scope.cancelled) await scope.checkpoint()
  const { endpoint, ready } = loadOwnEndpoint(currentRuntime())
  let room: Promise<void> | undefined
  if (endpoint === undefined) {
    // The caller may change the message while the endpoint starts.
    const copy = copyValue(message, 'message')
    room = ready.then((started) => started.publish(name, copy))
  } else room = endpoint.publish(name, message)
  if (room !== undefined) await untilCancelled(scope, room)
}
