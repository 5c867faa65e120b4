import type { ActorRef } from '../../node/errors/errors.ts'

export const FAULT_KINDS = ['kill', 'freeze', 'partition', 'delay'] as const
/** Longest freeze, partition or delay. @limit Option */
export const MAX_FAULT_MS = 600_000
/** Faults in a chaos schedule. @limit Option */
export const MAX_FAULTS = 10_000

/**
 * What a fault does to its target.
 *
 * - `kill`: the process gets SIGKILL, or the thread is terminated.
 * - `freeze`: the actor's event loop stops. Its children keep running.
 * - `partition`: a root's tree loses its connections to other roots, which fall silent. One that outlasts the partition
 *   loses no data.
 * - `delay`: messages take up to 500 ms longer in each direction.
 */
export type FaultKind = (typeof FAULT_KINDS)[number]

/** One step of a chaos schedule. */
export interface Fault {
  /** Milliseconds from the start of the run. The fault starts later if the mesh is still recovering. */
  readonly atMs: number
  readonly kind: FaultKind
  /** An actor's name, because peer ids change with each restart. */
  readonly target: string
  /** Chooses among actors of that name, oldest first; default 0. */
  readonly index?: number
  /** Milliseconds until the fault undoes itself; 0 for a kill. */
  readonly forMs: number
  /** The milliseconds that a delay adds in each direction. */
  readonly delayMs?: number
}

/** What came of a {@link Fault}. */
export interface FaultResult extends Fault {
  /** Its place in the schedule, from 1. The history records it as `seed 7, fault 12`. */
  readonly number: number
  /**
   * What followed the fault.
   *
   * - `recovered`: the mesh recovered within `recoverMs`.
   * - `unrecovered`: it did not.
   * - `skipped`: the fault was not injected, for example because its target was gone.
   * - `interrupted`: the run ended before the mesh had recovered.
   */
  readonly outcome: 'recovered' | 'unrecovered' | 'skipped' | 'interrupted'
  /** The actor that was hit. */
  readonly actor?: ActorRef
  /** Milliseconds from the kill, or from the end of another fault, until the mesh had recovered. */
  readonly recoveryMs?: number
  /** The actors that were in the mesh before the fault and not after it. */
  readonly ended: readonly ActorRef[]
  /** Why the fault was skipped, or what did not recover. */
  readonly why?: string
}

/** The result of a chaos run. */
export interface ChaosReport {
  readonly seed: number
  readonly schedule: readonly Fault[]
  /** One result for each fault that the run reached. */
  readonly results: readonly FaultResult[]
}

/** Says which connections a fault holds back. */
export interface LinkRule {
  /** `freeze` is for actors that share their thread, and so can only be silenced. */
  readonly kind: Exclude<FaultKind, 'kill'>
  /** The peer id of the actor that is cut off or slowed. A root's tree goes with it, except in a freeze. */
  readonly target: string
  /** The roots that allow chaos. Connections to other trees and to observers are left alone. */
  readonly roots: readonly string[]
  readonly delayMs: number
  /** By `machineTime`, so that a busy actor which reads the rule late still ends it on time. */
  readonly until: number
}

/** A fault in words, such as `freeze worker for 800 ms`. */
export function showFault({ kind, target, index = 0, forMs, delayMs }: Fault): string {
  const actor = index === 0 ? target : `${target}#${index + 1}`
  if (kind === 'kill') return `kill ${actor}`
  return `${kind} ${actor}${kind === 'delay' ? ` by ${delayMs} ms` : ''} for ${forMs} ms`
}
