import { setNewest } from '../../node/async/bounded.ts'
import { ActorDied, type ActorRef } from '../../node/errors/errors.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'

/** Milliseconds that a closed lane waits for an exit report, and that `of` still returns it after the exit. */
const EXIT_REPORT_MS = 500

/** Exits remembered. The oldest is evicted first. */
const MAX_EXIT_REPORTS = 1_000

/** Records how this actor's children ended, so that failed calls can report the cause. */
export class ExitReports {
  readonly #deaths = new Map<string, Promise<ActorDied | undefined>>()
  readonly #ended = new Map<string, ActorDied | undefined>()
  readonly #stopping = new Set<string>()

  /** @param death resolves when the actor exits @param onForget called shortly after the exit */
  expect(id: string, death: Promise<ActorDied | undefined>, onForget: () => void): void {
    this.#deaths.set(id, death)
    const forget = (): void => {
      this.#deaths.delete(id)
      this.#stopping.delete(id)
      onForget()
    }
    void death.then((how) => {
      setNewest(this.#ended, id, how, MAX_EXIT_REPORTS)
      setTimeout(forget, EXIT_REPORT_MS).unref()
    })
  }

  /** Calls `onForget` after a while, unless the actor has turned out to be a child, which may still be starting. */
  unlessExpected(id: string, onForget: () => void): void {
    setTimeout(() => {
      if (!this.#deaths.has(id)) onForget()
    }, EXIT_REPORT_MS).unref()
  }

  /** Notes that an actor starts no more calls, if it is a child. A root may come back under the same id. */
  noteStopping(id: string): void {
    if (this.#deaths.has(id)) this.#stopping.add(id)
  }

  isStopping(id: string): boolean {
    return this.#stopping.has(id)
  }

  /** Returns the recorded exit, if any. `death` is undefined after a requested exit. */
  endOf(id: string): { readonly death: ActorDied | undefined } | undefined {
    return this.#ended.has(id) ? { death: this.#ended.get(id) } : undefined
  }

  /** Calls the listener when the actor exits, if it is a child of this actor. */
  onDeath(id: string, listener: (death: ActorDied | undefined) => void): void {
    void this.#deaths.get(id)?.then(listener)
  }

  /** Waits briefly for the exit report. Returns `undefined` if the actor is not a child or no report arrives. */
  async of(id: string): Promise<ActorDied | undefined> {
    const death = this.#deaths.get(id)
    return death === undefined ? undefined : await waitAtMost(EXIT_REPORT_MS, death)
  }
}

/** Creates the error for a call to a child that has already exited. */
export function actorEndedError(target: ActorRef, death: ActorDied | undefined, cause: unknown): ActorDied {
  const how = death === undefined ? 'it has ended' : `it has ended (${death.message})`
  return new ActorDied(target, `${how}; the call was not sent`, { cause, mayHaveRun: false })
}
