import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { CancelScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import { refusesFunction } from '../../rpc/caller/refusals.ts'

/** The notices that wait for one replica. */
export interface Outbox {
  /** Names the replica and the notices in the log. */
  readonly label: string
  readonly isEmpty: boolean
  /** Removes the notices of one request, and sends them. Returns false if the replica takes none. */
  sendNext(): Promise<boolean>
  /** Drops all notices, after a request has failed. */
  discard(error: unknown): void
}

/** Empties an outbox, one request at a time. A lost notice costs only time, because a poll of the store finds the same. */
export class NoticeSender {
  readonly #scope: CancelScope
  readonly #outbox: Outbox
  #refusedAt: number | undefined
  #busySince: number | undefined

  /** @param scope the actor's */
  constructor(scope: CancelScope, outbox: Outbox) {
    this.#scope = scope
    this.#outbox = outbox
  }

  /** Set if the replica takes no notices, as those of release 0.3.0, to the wall time at which that was found. */
  get refusedAt(): number | undefined {
    return this.#refusedAt
  }

  /** For how long it has been sending without a break. */
  get busyMs(): number {
    return this.#busySince === undefined ? 0 : performance.now() - this.#busySince
  }

  /** Call it after adding a notice. */
  flush(): void {
    if (this.#busySince !== undefined) return
    this.#busySince = performance.now()
    // A request is never cancelled, because an unanswered cancel would get a replica killed that is only busy.
    const scope = CancelScope.beside(this.#scope)
    void outsideScopes(() => scope.run(async () => await this.#sendAll()))
  }

  async #sendAll(): Promise<void> {
    // The other notices of this commit or page join the request.
    await Promise.resolve()
    try {
      while (!this.#outbox.isEmpty && !this.#scope.cancelled) {
        const isTaken = await this.#outbox.sendNext()
        if (!isTaken) this.#refusedAt = wallTime()
      }
    } catch (error) {
      if (refusesFunction(error)) this.#refusedAt = wallTime()
      this.#outbox.discard(error)
      areaLog('store').debug(`${this.#outbox.label} were lost: ${describeError(error)}`)
    } finally {
      this.#busySince = undefined
    }
  }
}
