import type { ActorRef } from '../../node/errors/errors.ts'
import type { HistoryEntry } from '../../node/history/history-entry.ts'
import type { Milliseconds, PointInTime } from '../../node/scopes/times.ts'

/** Chooses the mesh whose history is read. */
export interface HistorySourceOptions {
  /**
   * The name of the mesh. Default: the current actor's mesh, else `GREENROOM_MESH`, else `default`. The history of
   * `default` includes this machine's programs that named no mesh.
   */
  readonly mesh?: string | undefined
  /** Milliseconds to wait for each answer of a machine before it counts as missing; default 10,000. */
  readonly timeoutMs?: Milliseconds | undefined
}

/** Options for `readHistory`. An entry must pass all filters. */
export interface HistoryOptions extends HistorySourceOptions {
  /** The earliest time, as a date or in milliseconds since the epoch. Default: the start. */
  readonly since?: PointInTime | number | undefined
  /**
   * At most 64 names, peer ids or id suffixes. Selects entries that these actors recorded or appear in. Default: all.
   */
  readonly actors?: readonly string[] | undefined
  /** At most 64 entry types, or names given to `recordHistory`. Default: all. */
  readonly types?: readonly string[] | undefined
  /** Whether to go on with new entries until the loop is left; default false. */
  readonly follow?: boolean | undefined
}

/** A part of the history that cannot be shown or trusted. */
export interface HistoryGap {
  /**
   * `unreachable`: a machine did not answer. `off`: roots keep no history. `expired`: old entries were deleted to make
   * room. `lost`: entries could not be written. `damaged`: stored entries were changed or removed. `rewritten`: a
   * machine's history log contradicts what it signed earlier.
   */
  readonly missing: 'unreachable' | 'off' | 'expired' | 'lost' | 'damaged' | 'rewritten'
  /** The machine or root concerned. Empty if there are several. */
  readonly host: string
  /** A description for people. */
  readonly why: string
  /** True if the machine is `unreachable` because the reader lacks a right. */
  readonly refused?: boolean
  /** The numbers of the first and last entry concerned, if known. */
  readonly first?: number
  readonly last?: number
}

/** The result of `explainActor`. */
export interface Explanation {
  readonly actor: ActorRef
  /**
   * `ended`: the history has the actor's end. `running`: it is in the mesh. `unknown`: no end is recorded, but the
   * actor is not in the mesh either.
   */
  readonly state: 'ended' | 'running' | 'unknown'
  /** Entries from the actor's end back to its first cause. Empty unless it has ended. */
  readonly chain: readonly HistoryEntry[]
  /** The last entry of the chain: the first error, signal or act. */
  readonly cause: HistoryEntry | undefined
  /** False if the chain leads to something that no readable entry explains. */
  readonly complete: boolean
  /** For a deployment whose latest rollout was reverted: the `reverted` entry of each host, oldest first. */
  readonly reverts?: readonly HistoryEntry[]
  readonly gaps: readonly HistoryGap[]
}

/** The result of `verifyHistory`. */
export interface HistoryVerification {
  /** Whether `problems` is empty. */
  readonly ok: boolean
  /** Each log that was checked, with its number of intact entries and of copies on other machines. */
  readonly logs: readonly {
    readonly id: string
    readonly host: string
    readonly entries: number
    readonly copies: number
  }[]
  /** Changed or removed entries, and machines that rewrote their past. */
  readonly problems: readonly HistoryGap[]
  /** What could not be checked. */
  readonly gaps: readonly HistoryGap[]
}
