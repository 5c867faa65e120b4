/** A period covers at most this part of its age. A year of messages then takes about 300 periods. */
const PRECISION = 1 / 8
const MERGE_EVERY = 32

/** The position and the time of a period's first message, and the time of its last. */
const [POSITION, FROM, TO, FIELDS] = [0, 1, 2, 3]

/** Remembers when a topic's messages were sent, older ones less exactly. Times are in milliseconds. */
export class Timeline {
  /** A flat list, because a root keeps a timeline for each of many topics. */
  #periods: number[] = []
  #added = 0

  /** The time of the newest message. */
  get lastAt(): number {
    return this.#periods.at(TO - FIELDS) ?? -Infinity
  }

  add(position: number, time: number): void {
    const periods = this.#periods
    if (periods.length === 0) this.#periods = [position, time, time]
    else if (time - periods.at(FROM - FIELDS)! < 1) {
      periods[periods.length - FIELDS + TO] = time
      return
    } else periods.push(position, time, time)
    this.#added++
    if (this.#added % MERGE_EVERY === 0) this.#merge(time)
  }

  /** The position of the first message since a time, or a slightly earlier one. Infinity if there was none. */
  firstSince(time: number): number {
    const periods = this.#periods
    for (let i = 0; i < periods.length; i += FIELDS) if (periods[i + TO]! >= time) return periods[i + POSITION]!
    return Infinity
  }

  #merge(now: number): void {
    const periods = this.#periods
    let last = 0
    for (let i = FIELDS; i < periods.length; i += FIELDS) {
      const to = periods[i + TO]!
      if (to - periods[last + FROM]! <= PRECISION * (now - to)) periods[last + TO] = to
      else {
        last += FIELDS
        periods.copyWithin(last, i, i + FIELDS)
      }
    }
    periods.length = last + FIELDS
  }
}
