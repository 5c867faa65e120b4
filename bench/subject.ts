import type { Question } from './timing/instruments.ts'

/** A stream's items: small numbers, or pieces of 64 KiB. */
export type Kind = 'items' | 'pieces'

export const PIECE_BYTES = 64 * 1024
/** A 64-byte argument, as RPC comparisons use. */
export const ARGUMENT = 'x'.repeat(64)

/** The actor lifecycle benchmarks. `idle` is in percent, the others in milliseconds. */
export type Lifetime = 'warm' | 'thread' | 'many' | 'threads' | 'cancel' | 'reap' | 'idle'

/** Actors, or bare processes, that are started at once. */
export const MANY = 25

/** The events whose spread through a mesh is timed. */
export type MeshEvent = 'visible' | 'killed' | 'root' | 'arbiter' | 'frozen'

/** The multi-host benchmarks. */
export type HostsEvent = 'join' | 'calls' | 'bulk' | 'spawn' | 'cut'

/** The caller's interface to a system under test: greenroom or a floor. */
export interface Subject {
  /** One call: the value comes back from the other process. */
  echo(value: unknown): Promise<unknown>
  /** Streams from the other process, calling `take` per item until it returns false. Resolves when the stream ends. */
  pull(kind: Kind, take: () => boolean): Promise<void>
  /** Asks the other process about itself. */
  ask(question: Question): Promise<number>
  /** Milliseconds of the first call of a new process to the other one: dial, handshake, stream, echo. */
  cold?(): Promise<number>
  /** Echoes values in place of this subject, as JSON. */
  json?(): Echoer
  /** Runs one lifecycle benchmark. */
  lifetime?(what: Lifetime): Promise<number>
  /** A new process: milliseconds from its spawn to its first result, and its resident and private MB when it idles. */
  spawn?(): Promise<{ ms: number; mb: number; privateMb?: number }>
}

export type Echoer = Pick<Subject, 'echo' | 'ask'>

/** Time for a new process to finish booting before its memory or first call is measured. */
export const IDLE_MS = 300
