import { type ActorRef, BootFailed, type Cancelled, describeError } from '../../node/errors/errors.ts'
import { asCause, because } from '../../node/history/causes.ts'
import type { HistoryFact } from '../../node/history/history-entry.ts'
import type { HistoryWriter } from '../../node/history/history-writer.ts'
import { whyCancelled } from '../events/report.ts'

/** Records the life of one child process or thread. Each restart has its own. */
export class ProcessHistory {
  readonly #writer: HistoryWriter
  readonly #child: () => ActorRef
  /** The latest entry about the child's end, which is the cause of the next. */
  #cause: string | undefined
  #reason: string | undefined
  #result: Pick<HistoryFact, 'what' | 'why' | 'cause'> | undefined
  #hasEnded = false

  /** @param child returns the child, whose id is empty at first */
  constructor(writer: HistoryWriter, child: () => ActorRef) {
    this.#writer = writer
    this.#child = child
  }

  /** @param host the hosting root of a child on another host @param more what the features say of the child */
  spawned(pid: number | undefined, host: ActorRef | undefined, more: object | undefined): void {
    this.#record({ type: 'spawned', data: { pid, on: host, ...more } })
  }

  /** Returns the entry's id, which is sent to the child with the cancel. */
  cancelled(reason: Cancelled): string | undefined {
    if (this.#hasEnded) return undefined
    this.askedToEnd(reason)
    this.#cause ??= this.#record({ type: 'cancel', why: this.#reason, cause: this.#writer.causeOf(reason) })
    return this.#cause
  }

  askedToEnd(reason: Cancelled): void {
    this.#reason ??= whyCancelled(reason)
  }

  forced(signal: string, why: string): void {
    const id = this.#record({ type: 'forced', what: signal, why, cause: this.#cause })
    this.#cause &&= id ?? this.#cause
  }

  /** The child's hosting root is unreachable or has abandoned it. */
  lost(why: string, host: ActorRef | undefined): void {
    this.#cause ??= this.#record({ type: 'lost', why, cause: host?.id })
  }

  /** The child's hosting root is leaving, and stops it. */
  abandoned(why: string, host: ActorRef | undefined): void {
    this.#reason ??= why
    this.#cause ??= this.#record({ type: 'cancel', why, cause: host?.id })
  }

  /** The main task of a one-shot has returned. */
  done(): void {
    this.#result ??= { what: 'done', why: undefined }
  }

  /** The child's boot, or the main task of a one-shot, has failed. */
  failed(error: unknown): void {
    // The child's end has a cause already, so the error follows from that.
    if (this.#cause !== undefined) {
      if (error instanceof BootFailed) because(error, this.#cause)
      return
    }
    this.#result ??= { what: 'failed', why: describeError(error), cause: this.#writer.causeOf(asCause(error)) }
  }

  ended(what: 'done' | 'cancelled' | 'failed', why = this.#reason): void {
    const result = what === 'failed' && this.#result?.what === 'done' ? undefined : this.#result
    this.#cause = this.#record({ type: 'ended', what, why, cause: this.#cause, ...result })
    this.#hasEnded = true
  }

  #record(fact: HistoryFact): string | undefined {
    return this.#hasEnded ? undefined : this.#writer.record({ ...fact, subject: this.#child() })
  }
}
