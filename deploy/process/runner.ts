import type { Cancelled } from '../../node/errors/errors.ts'
import type { ChildRecorder } from '../../nursery/events/report.ts'
import type { ChildExit } from '../../nursery/supervision/supervisor.ts'
import type { PreloadLink } from './preload-link.ts'

/** What a runner needs of its instance. */
export interface RunInstance {
  /** From 0. */
  readonly index: number
  readonly recorder: ChildRecorder
  /** Called again and again while the process uses more than `--memory`. */
  readonly onOverMemory: (why: string) => void
}

/** Starts and stops the process of one instance, any number of times. There is one for files and one for folders. */
export interface Runner {
  /** The peer id of its latest process, if that is an actor. */
  readonly id: string | undefined
  /** Milliseconds from `stop` to SIGKILL. */
  readonly graceMs: number
  /** Whether greenroom's debugger has stopped it. */
  readonly isPaused: boolean
  /** Resolves when the process runs. `onExit` is called once its helpers have ended too, unless `stop` came first. */
  start(link: PreloadLink, onExit: (exit: ChildExit) => void): Promise<void>
  /** Lets it finish the calls that it serves in the mesh. @param why for the history of a folder's root */
  finishCalls(why: string): Promise<void>
  /** Lets it finish the work that only its SIGTERM handlers know of, such as a queue's job. */
  finishWork(): Promise<void>
  /** Resolves when the process and its helpers have ended. */
  stop(reason: Cancelled): Promise<void>
  /** Sends SIGKILL. */
  kill(why: string): void
  /** Its last output, on further lines, to follow a reason why it is not ready. */
  lastOutput(): string
}
