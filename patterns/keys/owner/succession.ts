import type { Offer, Parcel } from '../kind/messages.ts'

/** What one owner knows of a shard's holders, and the parcel that it has left for the next. */
export class Succession {
  /** The highest token that it has heard of, and the version of that holder's code. */
  latest: { readonly token: string; readonly version: number } | undefined
  parcel: Parcel | undefined
  #previous: string | undefined
  /** Until when a new token counts as the one directly after the parcel's. */
  #wholeUntil = -Infinity
  #heir: string | undefined

  /** Notes a holder. Times are those of discovery. */
  note(token: string, version: number, now: number): void {
    const latest = this.latest?.token ?? ''
    if (token < latest && token > (this.#previous ?? '')) this.#previous = token
    if (token <= latest) return
    this.#previous = this.latest?.token
    this.latest = { token, version }
    // A new holder asks all owners before it serves, and waits a lease for those that are silent.
    if (latest === this.parcel?.token && now <= this.#wholeUntil) this.#heir = token
  }

  /** @param wholeUntil -Infinity if the claim was lost, and another holder may have served the shard since */
  leave(parcel: Parcel, wholeUntil: number): void {
    this.parcel = parcel
    this.#wholeUntil = wholeUntil
    this.#heir = undefined
  }

  /** Keeps the parcel of an owner that stops before the arbiter has granted the shard again. */
  keep(parcel: Parcel): void {
    this.note(parcel.token, 0, Infinity)
    this.leave(parcel, -Infinity)
  }

  /** @param token null for an owner that still waits for the shard */
  offerTo(token: string | null): Offer {
    const known = [this.latest?.token, this.#previous]
    const prior = known.find((one) => one !== undefined && (token === null || one < token)) ?? null
    const parcel = this.parcel?.token === prior ? this.parcel : null
    return { prior, parcel, isWhole: parcel !== null && this.#heir === token }
  }
}

/** Chooses the offer whose parcel is from the last holder that anybody knows of. */
export function lastOffer(offers: Iterable<Offer>): Offer | undefined {
  let last: Offer | undefined
  for (const offer of offers) {
    const isLater = (offer.prior ?? '') > (last?.prior ?? '')
    if (isLater || (offer.parcel !== null && offer.prior === last?.prior)) last = offer
  }
  return last
}
