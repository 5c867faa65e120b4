import { LimitExceeded } from '../../node/errors/errors.ts'
import type { Interest } from './messages.ts'
import { MAX_TOPICS_PER_PEER } from './outbound.ts'

/** Holds back the interests of peers without the right to subscribe, so that a later grant or its end takes effect. */
export class InterestFilter {
  readonly #allows: (peerId: string, topic: string) => boolean
  readonly #apply: (peerId: string, interests: readonly Interest[]) => void
  readonly #peers = new Map<string, Map<string, { readonly id: number; isAllowed: boolean }>>()

  constructor(
    allows: (peerId: string, topic: string) => boolean,
    apply: (peerId: string, interests: readonly Interest[]) => void,
  ) {
    this.#allows = allows
    this.#apply = apply
  }

  update(peerId: string, interests: readonly Interest[]): void {
    const wanted = this.#peers.get(peerId) ?? new Map<string, { readonly id: number; isAllowed: boolean }>()
    this.#peers.set(peerId, wanted)
    for (const [topic, id, ageMs] of interests) {
      if (id < (wanted.get(topic)?.id ?? 0)) continue
      if (ageMs !== null && !wanted.has(topic) && wanted.size >= MAX_TOPICS_PER_PEER)
        throw new LimitExceeded('MAX_TOPICS_PER_PEER', `one peer already wants ${wanted.size} topics`)
      const isAllowed = ageMs !== null && this.#allows(peerId, topic)
      if (ageMs === null) wanted.delete(topic)
      else wanted.set(topic, { id, isAllowed })
      this.#apply(peerId, [[topic, id, isAllowed ? ageMs : null]])
    }
  }

  review(): void {
    for (const [peerId, wanted] of this.#peers)
      for (const [topic, interest] of wanted) {
        if (this.#allows(peerId, topic) === interest.isAllowed) continue
        interest.isAllowed = !interest.isAllowed
        this.#apply(peerId, [[topic, interest.id, interest.isAllowed ? 0 : null]])
      }
  }

  forget(peerId: string): void {
    this.#peers.delete(peerId)
  }
}
