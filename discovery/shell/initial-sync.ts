import { encodeMessage, parseMessage, type State } from '../core/state/messages.ts'
import { answerAhead } from '../core/swim/pull.ts'
import type { CoreState } from '../core/state/state.ts'
import { openRecord } from '../records/record.ts'

/** What a parent knew of the mesh when it gave a child its name, which is the first thing that a child asks for. */
export interface AnswerAhead {
  /** Milliseconds since the epoch, by the clock of their machine. */
  readonly at: number
  /** As it would have gone over the wire. */
  readonly message: unknown
}

/** Undefined when that is too much for one message. */
export function tellAhead(state: CoreState, now: number): AnswerAhead | undefined {
  const answer = answerAhead(state, now)
  return answer && { at: Date.now(), message: encodeMessage(answer) }
}

/**
 * After modules that took their time to load it is out of date, and asked for as usual.
 *
 * @param withinMs for which it is good
 */
export function readAhead({ at, message }: AnswerAhead, mesh: string, withinMs: number): State | undefined {
  if (Math.abs(Date.now() - at) >= withinMs) return undefined
  // a parent has checked what it tells
  const answer = parseMessage(message, (signed) => openRecord(signed, mesh, () => signed))
  return answer.type === 'state' ? answer : undefined
}
