import type { GossipSub, GossipSubEvents } from '@libp2p/gossipsub'
import { describeError } from '../../node/errors/errors.ts'
import { areaLog } from '../../node/actor/log.ts'
import { setGossipDegrees } from '../../node/network/libp2p-internals/gossip-degrees.ts'
import { decode, encode } from '../../rpc/codec/codec.ts'
import { HeapMeter } from '../../rpc/codec/heap-budget.ts'
import { encodeMessage, type Message } from '../core/state/messages.ts'
import type { Inbox, Verdict } from './inbox.ts'
import type { DiscoveryTraffic } from './traffic.ts'
import { withClock } from './message-clock.ts'

/** Gossipsub forwards only accepted messages, and penalises only rejected ones. */
const verdicts = { taken: 'accept', refused: 'reject', 'left out': 'ignore' } as Record<Verdict, never>

/** A mesh's gossipsub topic, which reaches all roots. */
export class MeshGossip {
  readonly #gossip: GossipSub
  readonly #topic: string
  readonly #inbox: Inbox
  readonly #traffic: DiscoveryTraffic
  readonly #onSubscription: (event: GossipSubEvents['subscription-change']) => void
  readonly #log = areaLog('discovery')

  /** @param onSubscribed called when a neighbour subscribes to the topic */
  constructor(
    gossip: GossipSub,
    mesh: string,
    inbox: Inbox,
    traffic: DiscoveryTraffic,
    onSubscribed: (peerId: string) => void,
  ) {
    this.#traffic = traffic
    this.#gossip = gossip
    this.#topic = `greenroom/1/${mesh}`
    this.#inbox = inbox
    this.#onSubscription = ({ detail }) => {
      if (detail.subscriptions.some(({ topic, subscribe }) => subscribe && topic === this.#topic))
        onSubscribed(detail.peerId.toString())
    }
  }

  /** Messages are handled in the validator, so a rejected message is neither applied nor forwarded. */
  subscribe(): void {
    this.#gossip.topicValidators.set(this.#topic, (peer, { data }) => {
      const from = peer.toString()
      this.#traffic.gossipReceived += 1
      this.#traffic.gossipReceivedBytes += data.length
      const meter = new HeapMeter()
      let value: unknown
      try {
        value = decode(data, false, meter)
      } catch (error) {
        return verdicts[this.#inbox.refuse(from, 'gossip', error)]
      }
      const verdict = this.#inbox.receive(from, 'gossip', value, Math.max(data.length, meter.used))
      return typeof verdict === 'string' ? verdicts[verdict] : verdict.then((late) => verdicts[late])
    })
    this.#gossip.addEventListener('subscription-change', this.#onSubscription)
    this.#gossip.subscribe(this.#topic)
  }

  /** Sets whether all of this root's gossip, also that of topics, goes to few neighbours. */
  setSparse(isSparse: boolean): void {
    setGossipDegrees(this.#gossip, isSparse ? 'sparse' : 'dense')
  }

  publish(message: Message): void {
    const bytes = encode(withClock(encodeMessage(message)))
    this.#traffic.gossipSent += 1
    this.#traffic.gossipSentBytes += bytes.length
    this.#gossip.publish(this.#topic, bytes).catch((error: unknown) => {
      // Gossip is a hint; anti-entropy repairs what it lost.
      this.#log.debug(`a publish was lost: ${describeError(error)}`)
    })
  }

  close(): void {
    this.#gossip.removeEventListener('subscription-change', this.#onSubscription)
    this.#gossip.topicValidators.delete(this.#topic)
    // The node may have stopped already.
    if (this.#gossip.getTopics().includes(this.#topic)) this.#gossip.unsubscribe(this.#topic)
  }
}
