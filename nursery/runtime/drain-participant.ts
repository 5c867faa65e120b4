import type { Connection } from '@libp2p/interface'
import type { Task } from '../../rpc/callee/task.ts'

/**
 * A part of an actor that has work in a drain. The step numbers are those of `Drain`.
 *
 * Its waits share the actor's drain time. When that is over, their scope is cancelled and the drain goes on without them.
 */
export interface DrainParticipant {
  /**
   * Milliseconds that `onBegin` needs. Like a child's `drainMs`, it makes SIGTERM and `leave()` wait for a drain, and
   * only an operator's time replaces it.
   */
  readonly drainMs?: number
  /** Whether every orderly end must be a drain, because the actor has state to hand over. */
  readonly isRequired?: boolean
  /** Step 1: ends work that no caller would end, and waits for the rest of it. @param ms the drain time */
  onBegin?(ms: number): Promise<void>
  /** Steps 2 and 4: calls that it serves outside the actor's `rpc`. They count as the actor's own. */
  readonly calls?: ServedCalls
  /** After step 5: ends work that the calls needed. @param leftMs the rest of the drain time */
  onEnd?(leftMs: number): Promise<void>
  /** Names the user's code that `onBegin` or `onEnd` is waiting for. Pools keep starting tasks for it. */
  readonly userCode?: string | undefined
  /** Step 6: messages that it still has to send. */
  readonly outbox?: DrainedOutbox
  /**
   * Runs when another actor drains. It stops calling that actor, and waits for its calls to it.
   *
   * @param isLast set when that actor is about to refuse calls, which it tells only its parent or owner
   */
  onPeerDraining?(peer: string, isLast?: boolean): Promise<void>
}

export interface ServedCalls {
  /** Follows "still running:" in the warning that the time is over. */
  readonly label: string
  running(): Task[]
  callers(): ServedCaller[]
  /** Refuses new calls. It may be called twice. */
  refuse(): void
}

/** A peer that has called exposed functions here, and may not have received their answers yet. */
export interface ServedCaller {
  readonly name: string
  readonly connection: Connection
  /** Set while a rate limit holds back what is sent to it. */
  readonly paced?: Promise<void> | undefined
}

export interface DrainedOutbox {
  /** Names the wait in the actor's list of waits. */
  readonly label: string
  /** Waits until the queued messages are sent, or their receivers are silent. */
  flush(): Promise<void>
}
