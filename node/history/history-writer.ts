import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventText } from '../actor/actor-events.ts'
import { areaLog } from '../actor/log.ts'
import { ActorDied, type ActorRef, Cancelled, describeError, RemoteActorError } from '../errors/errors.ts'
import { placeIn } from '../errors/stack-place.ts'
import type { CancelScope } from '../scopes/cancel-scope.ts'
import { PerActor } from '../scopes/per-actor.ts'
import { notedCause } from './causes.ts'
import type { HistoryFact, StoredEntry } from './history-entry.ts'
import { HybridClock } from './hybrid-clock.ts'
import { appendToSpool, LOST_FILE, SPOOL_FILE } from './spool.ts'

/** Errors that an actor records in a minute only because they have cancelled a call. @limit Internal */
// Those that stop an actor are always recorded.
const CALL_ERRORS_PER_MINUTE = 60
/** How far to follow the `cause` properties of an error. */
const MAX_ERROR_DEPTH = 16

/** The writer of each actor that keeps a history. */
export const historyWriters = new PerActor<HistoryWriter>()

/** Writes one actor's entries to its host's spool. No method throws: entries that cannot be written become a gap. */
export class HistoryWriter {
  readonly directory: string
  readonly clock = new HybridClock()
  /** In a root, seals the host's entries and copies them to other hosts, in bounded time. */
  flush: () => Promise<void> = async () => {}
  readonly #spool: string
  readonly #actor: ActorRef
  readonly #scope: CancelScope
  /** The ids of the entries that stand for errors and cancellations. */
  readonly #recorded = new WeakMap<object, string | undefined>()
  #lost: { count: number; readonly why: string } | undefined
  #callErrors = { minute: 0, count: 0 }

  /** @param scope the actor's top scope */
  constructor(directory: string, { name, id }: ActorRef, scope: CancelScope) {
    this.directory = directory
    this.#spool = join(directory, SPOOL_FILE)
    this.#actor = { name, id }
    this.#scope = scope
  }

  /** Writes an entry. Returns its id, or undefined if it was lost. */
  record(fact: HistoryFact): string | undefined {
    try {
      if (this.#lost !== undefined) this.#recordGap(this.#lost.why, this.#lost.count)
      const entry = this.stamp(fact)
      appendToSpool(this.#spool, JSON.stringify(entry))
      return entry.id
    } catch (error) {
      this.#lose(describeError(error))
      return undefined
    }
  }

  /** Makes an entry without writing it. */
  stamp(fact: HistoryFact): StoredEntry {
    const { subject, by, why, cause } = fact
    const at = Date.now()
    this.clock.observe(cause, at)
    return {
      id: `${this.clock.next(at)}-${this.#actor.id.slice(-8)}`,
      at,
      actor: this.#actor,
      ...fact,
      subject: subject && { name: subject.name, id: subject.id },
      by: by && { name: by.name, id: by.id },
      why: why && eventText(why),
    }
  }

  /** Declares that an entry stands for an event, an error or a cancellation. */
  recordedAs(value: object, id: string | undefined): void {
    this.#recorded.set(value, id)
  }

  /** Returns the `cause` for entries that follow from a value. Records an error, or this actor's own stop, at first use. */
  causeOf(value: string | object | undefined): string | undefined {
    if (typeof value !== 'object') return value
    if (this.#recorded.has(value)) return this.#recorded.get(value)
    // Set first, in case causes form a cycle.
    this.#recorded.set(value, undefined)
    const id = value instanceof Cancelled ? this.#recordCancel(value) : this.#recordError(value)
    this.#recorded.set(value, id)
    return id
  }

  /** Like {@link causeOf}, but rate-limited, because a busy service may cancel thousands of calls a second. */
  causeOfCallCancel(reason: Cancelled): string | undefined {
    if (typeof notedCause(reason) === 'object' && !this.#recorded.has(reason)) {
      const minute = Math.floor(performance.now() / 60_000)
      if (minute !== this.#callErrors.minute) this.#callErrors = { minute, count: 0 }
      if (++this.#callErrors.count > CALL_ERRORS_PER_MINUTE) return undefined
    }
    return this.causeOf(reason)
  }

  #recordCancel(reason: Cancelled): string | undefined {
    const cause = this.causeOf(notedCause(reason))
    if (reason !== this.#scope.reason) return cause
    return this.record({ type: 'stopping', subject: this.#actor, why: `${reason.by}: ${reason.why}`, cause })
  }

  #recordError(error: object): string | undefined {
    let details: Partial<HistoryFact> = {}
    try {
      const isRemote = error instanceof RemoteActorError
      const place = placeIn(isRemote ? error.remoteStack : (error as Error).stack)
      details = {
        ...(isRemote ? { subject: error.origin, why: describeError(error.cause) } : {}),
        cause: this.causeOf(causeInside(error)),
        data: place === undefined ? undefined : { place },
      }
    } catch {
      // A getter of the user's error threw. The message alone will do.
    }
    return this.record({ type: 'error', subject: this.#actor, why: describeError(error), ...details })
  }

  #recordGap(why: string, count: number): void {
    appendToSpool(this.#spool, JSON.stringify(this.stamp({ type: 'gap', why, data: { count } })))
    this.#lost = undefined
    rmSync(join(this.directory, LOST_FILE), { force: true })
  }

  #lose(why: string): void {
    if (this.#lost === undefined) areaLog('node').warn(`history entries cannot be written to ${this.directory}: ${why}`)
    this.#lost ??= { count: 0, why }
    this.#lost.count++
    try {
      writeFileSync(join(this.directory, LOST_FILE), '', { mode: 0o600 })
    } catch {
      // The next entry that can be written marks the gap.
    }
  }
}

/** The cause to send with the cancel of a call. An actor without history passes on what it received. */
export function causeToSend(reason: Cancelled): string | undefined {
  const cause = historyWriters.current?.causeOfCallCancel(reason) ?? notedCause(reason)
  return typeof cause === 'string' ? cause : undefined
}

/** Looks through an error and those that it wraps for a noted cause, or for an actor whose end it reports. */
function causeInside(error: object): string | object | undefined {
  let inner: unknown = error
  for (let depth = 0; depth < MAX_ERROR_DEPTH && typeof inner === 'object' && inner !== null; depth++) {
    const noted = notedCause(inner)
    if (noted !== undefined) return noted
    if (inner instanceof ActorDied && inner.actor.id !== '') return inner.actor.id
    if (inner instanceof RemoteActorError && inner.cause instanceof Cancelled) return inner.origin.id
    if (inner instanceof RemoteActorError && depth > 0) return inner
    inner = inner instanceof AggregateError ? inner.errors[0] : (inner as Error).cause
  }
  return undefined
}
