// Roots send many topics in one call. So calls between roots need only membership, and the router decides on each topic.
import type { SignedRecord } from '../../discovery/records/record.ts'
import * as option from '../../node/input/option-types.ts'
import type { Need } from '../../rpc/access/needs.ts'
import { defineBuiltin, isTrue, returns, rightTo, unchecked } from '../../rpc/functions/define-builtin.ts'
import type { Delivery, FlushReport, Interest, Publication, PublisherAnswer, Receipt } from './messages.ts'

/** Roots that pass on one `topicPublisher` call. The publisher calls a more distant root itself. @limit Protocol */
export const MAX_TOPIC_ROUTE = 8
const MAX_PEER_ID_CHARS = 128

/**
 * A root publishes each `[topic, batch]` for a descendant or the command; see [Topics](#topics). Returns when there is
 * room for more; with `flush`, when other roots have confirmed that caller's messages. A flush fails with
 * `NOT_DELIVERED` if a subscriber's root has no route, or has refused them. Otherwise it returns the numbers of silent roots, as
 * `{ unconfirmed, unasked }`: those that subscribe, and those that could not be asked whether they do.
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
  result: returns<FlushReport | void>(),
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
  needs: subscribeRight,
  args: [['topic', unchecked<string>()]],
  result: returns<readonly [message: unknown] | number>(),
})

/**
 * For the command. Returns a sentence for each root that publishes the topic, and to which this one has no route.
 *
 * @needs `subscribe` of that topic
 */
export const TOPIC_MISSING_ROUTES = defineBuiltin({
  name: 'topicMissingRoutes',
  needs: subscribeRight,
  args: [['topic', unchecked<string>()]],
  result: returns<readonly string[]>(),
})

/**
 * `role` is `child`, `root` or `greeting`. A greeting carries and returns all interests in the topics that the other
 * root publishes, and the others carry changes. A root that uses no topic returns null to other roots.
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

/**
 * Gives a root the newer record of a root that publishes another topic; see [Topics](#topics). With a `route` of peer
 * ids, it passes the call on to the first of them. The last returns whether it subscribes to any of the publisher's
 * topics, and the roots that it has links to.
 */
export const TOPIC_PUBLISHER = defineBuiltin({
  name: 'topicPublisher',
  needs: 'membership',
  args: [
    ['publisher', option.string(MAX_PEER_ID_CHARS)],
    ['record', unchecked<SignedRecord>()],
    ['route', option.list(option.string(MAX_PEER_ID_CHARS), MAX_TOPIC_ROUTE)],
  ],
  result: returns<PublisherAnswer>(),
})

/** Returns a receipt for each delivery: the next position, null if that interest has ended, or `[ageMs]`. The indexes of the deliveries that lack the right follow. */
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

function subscribeRight([topic]: readonly unknown[]): Need[] {
  return [rightTo('subscribe', typeof topic === 'string' ? topic.normalize() : undefined)]
}
