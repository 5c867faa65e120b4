import type { ActorDied } from '../../node/errors/errors.ts'
import { LoopTimer } from '../../node/scopes/loop-timer.ts'

/** Milliseconds that a cut lane waits for its peer's supervisor to say how the peer died, and that this is known after it. */
const OBITUARY_MS = 500

/** Actors whose ends are remembered; the first one goes first. */
const MAX_OBITUARIES = 1_000

/** How actors died whose supervisors, in this process, see their exits. */
export class Obituaries {
  readonly #deaths = new Map<string, Promise<ActorDied | undefined>>()
  readonly #ended = new Map<string, ActorDied | undefined>()

  /** @param death resolves at the end of the actor @param onForget called when nobody asks any more */
  expect(id: string, death: Promise<ActorDied | undefined>, onForget: () => void): void {
    this.#deaths.set(id, death)
    const forget = (): void => {
      this.#deaths.delete(id)
      onForget()
    }
    void death.then((how) => {
      this.#ended.set(id, how)
      if (this.#ended.size > MAX_OBITUARIES) this.#ended.delete(this.#ended.keys().next().value!)
      setTimeout(forget, OBITUARY_MS).unref()
    })
  }

  /** Calls `onForget` after a while, unless the actor has turned out to be a child, which may still be starting. */
  unlessExpected(id: string, onForget: () => void): void {
    setTimeout(() => {
      if (!this.#deaths.has(id)) onForget()
    }, OBITUARY_MS).unref()
  }

  /** Whether its end was seen here, and how it died unless that was asked for. */
  endOf(id: string): { readonly death: ActorDied | undefined } | undefined {
    return this.#ended.has(id) ? { death: this.#ended.get(id) } : undefined
  }

  /** Calls back at the end of an actor whose supervisor is in this process; never for others. */
  onDeath(id: string, listener: (death: ActorDied | undefined) => void): void {
    void this.#deaths.get(id)?.then(listener)
  }

  /** Nothing when nobody here knows, or does not within a bound. */
  async of(id: string): Promise<ActorDied | undefined> {
    const death = this.#deaths.get(id)
    if (death === undefined) return undefined
    const late = Promise.withResolvers<undefined>()
    const timer = new LoopTimer(OBITUARY_MS, () => late.resolve(undefined))
    try {
      return await Promise.race([death, late.promise])
    } finally {
      timer.stop()
    }
  }
}
