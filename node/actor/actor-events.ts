import { Ring } from '../async/ring.ts'
import type { ActorRef } from '../errors/errors.ts'
import { truncate } from './safe-text.ts'
import { withoutHiddenValues } from '../errors/hidden-values.ts'

/** Latest events kept per actor. @limit Internal */
export const MAX_KEPT_EVENTS = 256
/** Characters kept of each text in an event. @limit Internal */
export const MAX_EVENT_TEXT = 1_000

/** The peer that performed an operator action. Its id comes from the connection that carried the request. */
export interface Operator extends ActorRef {
  /** True for an observer, which is not a registered actor. Its name is then self-declared. */
  readonly observer: boolean
}

/** An operator action, such as `greenroom kill`. */
export type OperatorAction = 'cancel' | 'drain' | 'kill' | 'call' | 'logLevel' | 'fault' | 'debug'

/** The fields of an {@link ActorEvent} that depend on its type. */
export type ActorEventData =
  /** A child actor has started. */
  | {
      readonly type: 'spawned'
      readonly child: ActorRef
      readonly kind: 'actor' | 'one-shot'
      readonly pid: number | undefined
      readonly startMethod: string | undefined
      /** The number of earlier restarts. */
      readonly restarts: number
    }
  /** A failed child will be restarted after `delayMs`. */
  | { readonly type: 'restarting'; readonly child: ActorRef; readonly why: string; readonly delayMs: number }
  /** A child did not stop and was sent a signal. */
  | {
      readonly type: 'forced'
      readonly child: ActorRef
      readonly signal: 'SIGTERM' | 'SIGKILL'
      readonly why: string
    }
  /** A child has ended and will not be restarted. */
  | {
      readonly type: 'ended'
      readonly child: ActorRef
      readonly kind: 'actor' | 'one-shot' | 'task'
      readonly outcome: 'done' | 'cancelled' | 'failed'
      readonly why: string | undefined
    }
  /** An operator action. `what` is the function called or the log level set. */
  | {
      readonly type: 'act'
      readonly act: OperatorAction
      readonly by: Operator
      readonly target: ActorRef
      readonly what?: string
      readonly why?: string
      /** How long an injected fault lasts, in milliseconds. */
      readonly forMs?: number
    }

/** A lifecycle event or operator action in an actor, as plain data. */
export type ActorEvent = {
  /** Milliseconds since the epoch, by the actor's clock. */
  readonly at: number
  /** The actor that emitted the event. */
  readonly actor: ActorRef
  /** Sequence number within the actor, starting at 1. */
  readonly seq: number
} & ActorEventData

/** Emits an actor's events to listeners and keeps the most recent ones. */
export class ActorEvents {
  readonly #actor: ActorRef
  readonly #kept = new Ring<ActorEvent>({ maxItems: MAX_KEPT_EVENTS })
  readonly #counts = new Map<ActorEventData['type'], number>()
  #seq = 0
  readonly #listeners = new Set<(event: ActorEvent) => void>()

  constructor({ name, id }: ActorRef) {
    this.#actor = { name, id }
  }

  emit(fact: ActorEventData): ActorEvent {
    const event: ActorEvent = { at: Date.now(), actor: this.#actor, seq: ++this.#seq, ...fact }
    this.#counts.set(fact.type, this.count(fact.type) + 1)
    this.keep(event)
    for (const listener of this.#listeners) listener(event)
    return event
  }

  /** Stores an event without notifying listeners, for example one that another actor has already emitted. */
  keep(event: ActorEvent): void {
    this.#kept.push(event)
  }

  /** The number of events of a type since the actor started. */
  count(type: ActorEventData['type']): number {
    return this.#counts.get(type) ?? 0
  }

  /** The stored events, oldest first. */
  recent(): readonly ActorEvent[] {
    return this.#kept.toArray()
  }

  /** Returns a function that unsubscribes. */
  listen(listener: (event: ActorEvent) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }
}

/** Truncates text to {@link MAX_EVENT_TEXT}. */
export function eventText(text: string): string {
  return truncate(withoutHiddenValues(text), MAX_EVENT_TEXT)
}
