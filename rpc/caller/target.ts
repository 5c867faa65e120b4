import type { ActorRef } from '../../node/errors/errors.ts'

/** An actor and where it listens. */
export interface Target extends ActorRef {
  readonly addresses: readonly string[]
  /** Of an actor that its supervisor, in this process, restarts. */
  readonly comeback?: Comeback
}

/** Lets calls wait for the next incarnation of an actor; id and addresses of its target are those of the latest one. */
export interface Comeback {
  /** While the actor is down: resolves when it is up again, rejects when it stays down. */
  pending(): Promise<void> | undefined
  /** Whether the incarnation that could not be reached is known, after a short wait, to have ended. */
  hasEnded(id: string): Promise<boolean>
  /** Asks an actor to end that waits for its restart; gives whether it does. */
  giveUp(): boolean
  /** An incarnation was asked to end and does so: what is called from now on is for the next one. */
  willEnd(id: string): void
}
