import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { isClockFaked, wallTime } from '../../node/scopes/clock.ts'
import { Alarm } from './alarm.ts'
import type { FoundTimer, Work } from './work.ts'

/** Timers of the next seconds that a replica holds in memory. Others are read when they are due. @limit Internal */
const MAX_UPCOMING_TIMERS = 100_000

/** Holds the timers of the next seconds until they are due, so that none costs a poll of its own. */
export class Upcoming {
  /** By path and name. */
  readonly #works = new Map<string, Work>()
  /** In the order of their times. */
  readonly #groups: { readonly due: number; readonly works: Set<Work> }[] = []
  readonly #alarm: Alarm
  readonly #onDue: (work: Work) => void

  constructor(scope: CancelScope, onDue: (work: Work) => void) {
    this.#alarm = new Alarm(scope, () => this.#releaseDue())
    this.#onDue = onDue
  }

  /** A fake clock may skip any time, so all timers are held then. */
  get isFull(): boolean {
    return this.#works.size >= MAX_UPCOMING_TIMERS && !isClockFaked()
  }

  has({ path, name, id, due }: FoundTimer): boolean {
    const held = this.#works.get(mapKeyOf(path, name))?.timer
    return held?.id === id && held.due === due
  }

  add(work: Work): void {
    const { path, name, due } = work.timer
    this.delete(path, name)
    this.#works.set(mapKeyOf(path, name), work)
    const index = this.#indexOf(due)
    if (this.#groups[index]?.due !== due) this.#groups.splice(index, 0, { due, works: new Set() })
    this.#groups[index]!.works.add(work)
    this.#setAlarm()
  }

  delete(path: string, name: string): void {
    const work = this.#works.get(mapKeyOf(path, name))
    if (work === undefined) return
    this.#works.delete(mapKeyOf(path, name))
    const index = this.#indexOf(work.timer.due)
    const { works } = this.#groups[index]!
    works.delete(work)
    if (works.size === 0) this.#groups.splice(index, 1)
    this.#setAlarm()
  }

  #releaseDue(): void {
    const groups = this.#groups.splice(0, this.#indexOf(Math.floor(wallTime()) + 1))
    const due = groups.flatMap(({ works }) => [...works])
    for (const { timer } of due) this.#works.delete(mapKeyOf(timer.path, timer.name))
    this.#setAlarm()
    for (const work of due) this.#onDue(work)
  }

  #setAlarm(): void {
    this.#alarm.set(this.#groups[0]?.due ?? Infinity)
  }

  /** The index of the first group that is due at this time or later. */
  #indexOf(due: number): number {
    let [low, high] = [0, this.#groups.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#groups[middle]!.due < due) low = middle + 1
      else high = middle
    }
    return low
  }
}

function mapKeyOf(path: string, name: string): string {
  return `${path}\0${name}`
}
