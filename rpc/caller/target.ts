import type { ActorRef } from '../../node/errors/errors.ts'

/** An actor and where it listens. */
export interface Target extends ActorRef {
  readonly addresses: readonly string[]
  /** Set if a supervisor in this process restarts the actor. */
  readonly restartState?: RestartState
  /** Set for one incarnation of such an actor. Its streams wait to be accepted, so that they can go to the next. */
  readonly isSupervised?: boolean
}

/** Lets calls wait for an actor's restart. The target's id and addresses follow the latest incarnation. */
export interface RestartState {
  /** While the actor is down: resolves when it is up again, rejects when it stays down. */
  pending(): Promise<void> | undefined
  /** Whether the incarnation that could not be reached is known, after a short wait, to have ended. */
  hasEnded(id: string): Promise<boolean>
  /** Whether calls wait for the next incarnation while the present one still finishes its drain. */
  readonly isDraining: boolean
  /** Cancels a pending restart. Returns whether there was one. */
  giveUp(): boolean
  /** Marks an incarnation as ending, so that new calls wait for the next one. */
  willEnd(id: string): void
}
