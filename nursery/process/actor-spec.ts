import type { ChildProcess, SpawnOptions } from 'node:child_process'
import type { Metadata } from '../../discovery/records/metadata.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import type { LogLevel } from '../../node/actor/log.ts'
import type { ExposedModule } from '../../rpc/functions/exposed.ts'
import type { StartMethod } from '../events/start-method.ts'
import type { Setup } from './setup-options.ts'
import type { ActorStdio, OutputListener } from './actor-output.ts'
import type { ActorLimits } from './limits.ts'

/** A child's validated options, with defaults filled in. Every restart uses the same spec. */
export interface ActorSpec {
  readonly name: string
  readonly modules: readonly (ExposedModule | string)[]
  readonly statespace: Record<string, unknown>
  readonly metadata: Metadata
  readonly setup?: Setup | undefined
  readonly logLevel: LogLevel
  readonly graceMs: number
  /** Milliseconds that calls in flight get in a drain. */
  readonly drainMs?: number | undefined
  readonly bootTimeoutMs: number
  readonly startMethod: StartMethod
  readonly stdio: ActorStdio
  /** Applies only to a local process whose `stdio` is not `inherit`. */
  readonly onOutput?: OutputListener | undefined
  /** Applies only to a new local process. */
  readonly launcher?: Launcher | undefined
  readonly limits: ActorLimits
  /** The hosting roots that it may run on, or `undefined` for a child of this process. */
  readonly on: HostSelection | undefined
  /** The group whose replicas it stays apart from: on another value of the tag, or else on another hosting root. */
  readonly spread?: { readonly group: string; readonly tag: string | undefined } | undefined
  /** Features' settings that replace the inherited ones. */
  readonly settings?: object | undefined
}

/** Lets an owner start an actor's process in its own way. */
export interface Launcher {
  /** Stands for that of `node:child_process`. */
  readonly spawn: (command: string, args: readonly string[], options: SpawnOptions) => ChildProcess
  /** Edits each line of output before anything shows or keeps it. */
  readonly filterOutput: (line: string) => string
}

/** Which hosting roots an actor may be placed on. */
export interface HostSelection {
  readonly matches: (record: ActorRecord) => boolean
  /** A description for messages, such as `a hosting root named 'alpha'`. */
  readonly words: string
  /** Set if a feature has narrowed the user's choice. `lack` describes a root that it left out, after the root's name. */
  readonly narrowed?: { readonly from: HostSelection; readonly lack: string }
}
