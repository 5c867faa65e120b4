import type { ActorRef } from '../../node/errors/errors.ts'

/** A change of arbiter as seen by one actor; plain data. */
export interface LeadershipSnapshot {
  /** When this actor saw the change, in milliseconds since the epoch. */
  readonly since: number
  readonly term: number
  /** Null while there was no arbiter. */
  readonly arbiter: ActorRef | null
  /** Whether the arbiter saw fewer than half of the roots that it saw before. */
  readonly provisional: boolean
}
