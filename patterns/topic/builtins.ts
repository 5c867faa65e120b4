// Roots send many topics in one call. So calls between roots need only membership, and the router decides on each topic.
import { defineBuiltin, isTrue, returns, rightTo, unchecked } from '../../rpc/functions/define-builtin.ts'
import type { Delivery, Interest, Publication, Receipt } from './messages.ts'

/**
 * A root publishes each `[topic, batch]` for a descendant or the command; see [Topics](#topics). Returns when there is
 * room for more; with `flush`, when other roots have confirmed that caller's messages.
 *
 * @needs `publish` of each topic, or membership for none
 */
export const PUBLISH = defineBuiltin({
  name: 'publish',
  needs: ([publications]) =>
    Array.isArray(publications) && publications.length > 0
      ? Array.from(publications, (one) => rightTo('publish', Array.isArray(one) ? one[0] : undefined))
      : ['membership'],
  args: [
    ['publications', unchecked<readonly Publication[]>()],
    ['flush?', isTrue],
  ],
  // A stopping root takes the last messages of its children.
  whileStopping: 'own tree',
})

/**
 * For the command. Streams 0 once subscribed, then each `[message]` or number of lost messages.
 *
 * @needs `subscribe` of that topic
 */
export const SUBSCRIBE = defineBuiltin({
  name: 'subscribe',
  kind: 'stream',
  needs: ([topic]) => [rightTo('subscribe', typeof topic === 'string' ? topic.normalize() : undefined)],
  args: [['topic', unchecked<string>()]],
  result: returns<readonly [message: unknown] | number>(),
})

/**
 * `role` is `child`, `root` or `greeting`. A greeting carries and returns all interests, and the others carry changes. A
 * root that uses no topic returns null to other roots.
 */
export const TOPIC_INTEREST = defineBuiltin({
  name: 'topicInterest',
  needs: 'membership',
  args: [
    ['role', unchecked<'child' | 'root' | 'greeting'>()],
    ['interests', unchecked<readonly Interest[]>()],
  ],
  result: returns<readonly Interest[] | null>(),
})

/** Returns a receipt for each delivery: the next position, null if that interest has ended, or `[ageMs]`. */
export const TOPIC_DELIVER = defineBuiltin({
  name: 'topicDeliver',
  needs: 'membership',
  args: [['deliveries', unchecked<readonly Delivery[]>()]],
  result: returns<readonly Receipt[]>(),
})

/** A root reports a missing right, once for each peer and right. The peer logs the message. */
export const TOPIC_REFUSED = defineBuiltin({
  name: 'topicRefused',
  needs: 'membership',
  args: [
    ['right', unchecked<string>()],
    ['message', unchecked<string>()],
  ],
})
