import type { ActorRef } from '../../node/errors/errors.ts'

/** An outgoing call that has no outcome yet. */
export interface CallMade {
  readonly functionId: string
  readonly actor: ActorRef
  /** On the clock of `performance.now()`. */
  readonly since: number
}

/** An incoming call that is running. */
export interface CallServed {
  readonly functionId: string
  /** Peer id of the caller. */
  readonly peer: string
  /** On the clock of `performance.now()`. */
  readonly since: number
}

/** The calls of one actor that have not ended. */
export interface UnderWay {
  readonly made: CallMade[]
  readonly served: CallServed[]
}
