import { LimitExceeded } from '../../../node/errors/errors.ts'
import { type CancelScope, untilCancelled } from '../../../node/scopes/cancel-scope.ts'
import type { Link } from './link.ts'

/** Calls of one actor to the keys of one kind that have not ended. More throw. @limit Live state */
const MAX_KEY_CALLS = 262_144

/** A call's place among one caller's unfinished calls to one key. */
export class Place {
  readonly line: string
  previous: Place | undefined
  next: Place | undefined
  /** The attempt that is under way. Without one, `serial` is 0. */
  serial = 0
  link: Link | undefined
  #wake: (() => void) | undefined

  constructor(line: string) {
    this.line = line
  }

  onSent(serial: number, link: Link): void {
    this.serial = serial
    this.link = link
    this.next?.wake()
  }

  onReturned(): void {
    this.serial = 0
    this.link = undefined
  }

  /** Waits until the previous call is sent, or has ended. */
  async untilPreviousMoves(scope: CancelScope): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#wake = resolve
    await untilCancelled(scope, promise)
  }

  wake(): void {
    this.#wake?.()
    this.#wake = undefined
  }
}

/** The lines of one actor's calls to one kind. */
export class Lines {
  readonly #last = new Map<string, Place>()
  #size = 0

  /** @throws LimitExceeded */
  enter(line: string): Place {
    if (this.#size >= MAX_KEY_CALLS)
      throw new LimitExceeded(
        'MAX_KEY_CALLS',
        `${MAX_KEY_CALLS} calls to keys are open: await some before you make more`,
      )
    const place = new Place(line)
    place.previous = this.#last.get(line)
    if (place.previous !== undefined) place.previous.next = place
    this.#last.set(line, place)
    this.#size += 1
    return place
  }

  leave({ line, previous, next }: Place): void {
    this.#size -= 1
    if (previous !== undefined) previous.next = next
    if (next !== undefined) next.previous = previous
    else if (previous === undefined) this.#last.delete(line)
    else this.#last.set(line, previous)
    next?.wake()
  }
}
