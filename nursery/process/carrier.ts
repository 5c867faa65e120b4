import type { ChildMessage, ParentMessage } from './boot-message.ts'
import type { ActorRef, Cancelled } from '../../node/errors/errors.ts'
import type { StepName } from '../events/report.ts'
import type { SocketSender } from './socket-sender.ts'
import type { Duplex } from 'node:stream'

/** Callbacks to a carrier's owner. */
export interface CarrierEvents {
  onMessage(message: ChildMessage): void
  /** The carrier failed before it ran any of our code. */
  onError(error: Error): void
  /** Called once, when the exit is confirmed. @param how such as `its process was killed by SIGKILL` */
  onExit(how: string, code: number | null, signal?: NodeJS.Signals | null): void
  /** A hosting root took a shutdown step. */
  onStep?(step: StepName, why: string): void
  /** The end that is reported next was planned. */
  onPlanned?(why: string): void
  /** Its host is being prepared until `done` settles, as by an upload. That time is not part of the boot. */
  onPreparing?(done: Promise<unknown>): void
  /** The actor's hosting root was lost. @param how the reason, for error messages */
  onLost?(how: string, cause?: unknown): void
}

/** The process or thread that runs an actor. */
export interface Carrier {
  /** For a thread, this process's pid. Missing if the process has not started. */
  readonly pid: number | undefined
  /** Set for a thread. */
  readonly threadId?: number
  /** Set for a local process: a pipe to its guard thread, which starts a debug agent on request. */
  readonly debugPipe?: Duplex | undefined
  readonly gone: boolean
  /** The hosting root of an actor started with `on`. */
  readonly host?: ActorRef | undefined
  /** The word for this carrier in messages. */
  readonly noun: 'process' | 'thread'
  /** Sends over the IPC channel. @throws Error if the message cannot be cloned */
  send(message: ParentMessage): void
  /** Only processes on this machine can receive sockets. */
  readonly sendSocket?: SocketSender
  /** Either signal terminates a thread. @returns whether the carrier was still running */
  kill(signal: 'SIGTERM' | 'SIGKILL'): boolean
  /** Makes a local process kill itself after `ms`, even if this one is frozen. Each call replaces the last; undefined cancels. */
  killAfter?(ms: number | undefined): void
  /** Set if a hosting root runs the shutdown escalation instead of the owner. */
  readonly shutdown?: Shutdown
}

/** Stops an actor's process or thread. */
export interface Shutdown {
  /**
   * Cancels the actor, and escalates to signals if it does not exit. A second call cuts an orderly end short.
   *
   * @param isUp false while the actor boots; it is then killed at once, as with a grace period of 0
   */
  end(reason: Cancelled, isUp: boolean, cause?: string): void
  /** Starts the grace period of an actor that is already shutting down. Signals follow when it expires. */
  startGracePeriod(): void
  kill(why: string): void
  /** Shortens the grace period of a local child's current or future shutdown. */
  shortenGracePeriod?(graceMs: number): void
  /** Gives a local child `extraMs` from now, before its grace period. */
  extendGracePeriod?(extraMs: number): void
  /** Cancels any pending step. */
  stop(): void
}

/** The carrier of a process or thread that could not be created. It reports the cause and its exit, never synchronously. */
export function failedCarrier(noun: Carrier['noun'], cause: Error | Promise<Error>, events: CarrierEvents): Carrier {
  void Promise.resolve(cause).then((error) => {
    events.onError(error)
    events.onExit('it was not started', null)
  })
  return { pid: undefined, noun, gone: true, send: () => {}, kill: () => false }
}
