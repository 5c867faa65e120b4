/** A period covers at most this part of its age. A year of messages then takes about 300 periods. */
const PRECISION = 1 / 8
const MERGE_EVERY = 32

interface Period {
  /** The position and the time of its first message. */
  readonly position: number
  readonly from: number
  /** The time of its last message. */
  to: number
}

/** Remembers when a topic's messages were sent, older ones less exactly. Times are in milliseconds. */
export class Timeline {
  #periods: Period[] = []
  #added = 0

  add(position: number, time: number): void {
    const last = this.#periods.at(-1)
    if (last !== undefined && time - last.from < 1) return void (last.to = time)
    this.#periods.push({ position, from: time, to: time })
    if (++this.#added % MERGE_EVERY === 0) this.#merge(time)
  }

  /** The position of the first message since a time, or a slightly earlier one. Infinity if there was none. */
  firstSince(time: number): number {
    return this.#periods.find(({ to }) => to >= time)?.position ?? Infinity
  }

  #merge(now: number): void {
    const merged: Period[] = []
    for (const period of this.#periods) {
      const last = merged.at(-1)
      if (last !== undefined && period.to - last.from <= PRECISION * (now - period.to)) last.to = period.to
      else merged.push(period)
    }
    this.#periods = merged
  }
}
