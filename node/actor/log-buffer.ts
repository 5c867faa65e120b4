import { Ring } from '../async/ring.ts'
import type { CallRef } from '../scopes/cancel-scope.ts'
import type { ActorRef } from '../errors/errors.ts'

/** Latest log lines kept per actor. @limit Internal, with MAX_KEPT_CHARACTERS */
export const MAX_KEPT_LINES = 1_000
export const MAX_KEPT_CHARACTERS = 256 * 1024
/** Characters kept of a log line. @limit Internal */
export const MAX_LINE_TEXT = 8_192

/** One line of an actor's log, as plain data. */
export interface LogLine {
  /** Milliseconds since the epoch, by the actor's clock. */
  readonly at: number
  readonly level: 'trace' | 'debug' | 'info' | 'warn' | 'error'
  readonly actor: ActorRef
  /** Sequence number within the actor, starting at 1. */
  readonly seq: number
  /** `actor` for lines from `currentActor().log`, otherwise the part of the library that wrote the line. */
  readonly area: string
  /** At most 8,192 characters. */
  readonly text: string
  /** The incoming call during which the line was written, if any. */
  readonly call?: CallRef
}

/** Keeps an actor's recent log lines and passes new ones to subscribers. */
export class LogBuffer {
  readonly actor: ActorRef
  readonly #lines = new Ring<LogLine>({
    maxItems: MAX_KEPT_LINES,
    maxSize: MAX_KEPT_CHARACTERS,
    sizeOf: ({ text }) => text.length,
  })
  #written = 0
  readonly #readers = new Set<(line: LogLine) => void>()

  constructor({ name, id }: ActorRef) {
    this.actor = { name, id }
  }

  write(written: Omit<LogLine, 'actor' | 'seq'>): void {
    const line: LogLine = { ...written, actor: this.actor, seq: ++this.#written }
    this.#lines.push(line)
    for (const reader of this.#readers) reader(line)
  }

  /** The latest lines, the oldest first. */
  recent(): readonly LogLine[] {
    return this.#lines.toArray()
  }

  /** Subscribes to new lines. Returns a function that unsubscribes. */
  read(reader: (line: LogLine) => void): () => void {
    this.#readers.add(reader)
    return () => this.#readers.delete(reader)
  }
}
