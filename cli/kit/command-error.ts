import { visible } from '../../node/actor/safe-text.ts'
import { describeCauses, describeError } from '../../node/errors/errors.ts'

/** The command's exit codes. */
export const EXIT = {
  done: 0,
  /** The operation failed or was refused. */
  failed: 1,
  /** The arguments are invalid. */
  usage: 2,
  /** No program of the mesh can be reached. */
  unreachable: 3,
  /** No actor or function matches, or several actors do. */
  noActor: 4,
  /** The function that was called has failed. */
  callFailed: 5,
  /** `--timeout` expired. */
  timeOver: 6,
} as const

export type ExitCode = (typeof EXIT)[keyof typeof EXIT]

export const EXIT_CODES_HELP = `
Exit codes: 0 success, 1 failed or refused, 2 wrong usage, 3 mesh unreachable,
4 unknown or ambiguous actor or function, 5 the called function failed,
6 timed out, 130 interrupted.`

/** A failure of the command, with its exit code. */
export class CommandError extends Error {
  /** A stable identifier for scripts. */
  readonly code: string
  readonly exitCode: ExitCode
  /** Extra fields for `--json`. */
  readonly details: Readonly<Record<string, unknown>>

  constructor(code: string, exitCode: ExitCode, message: string, details: Readonly<Record<string, unknown>> = {}) {
    super(message)
    this.name = 'CommandError'
    this.code = code
    this.exitCode = exitCode
    this.details = details
  }
}

export function badOption(message: string): CommandError {
  return new CommandError('BAD_OPTION', EXIT.usage, message)
}

/** Library errors are matched by code, so that reporting a usage error does not load the library. */
const EXIT_CODES: Readonly<Record<string, ExitCode>> = {
  INVALID_ARGUMENT: EXIT.usage,
  NOT_EXPOSED: EXIT.noActor,
  UNKNOWN_MEMBER: EXIT.noActor,
  NOT_IN_HISTORY: EXIT.noActor,
  REMOTE_ACTOR_ERROR: EXIT.callFailed,
  DEADLINE_EXCEEDED: EXIT.timeOver,
  MESH_UNREACHABLE: EXIT.unreachable,
  SECRET_CHANGED: EXIT.unreachable,
}

export function exitCodeOf(error: unknown): ExitCode {
  if (error instanceof CommandError) return error.exitCode
  const code = codeOf(error)
  return code !== undefined && Object.hasOwn(EXIT_CODES, code) ? EXIT_CODES[code]! : EXIT.failed
}

/** The error that `--json` prints on stderr. */
export interface ErrorReport {
  readonly error: {
    /** A stable identifier, or `ERROR` if the error has none. */
    readonly code: string
    readonly message: string
    readonly exitCode: number
    readonly details: Readonly<Record<string, unknown>>
  }
}

export function reportOf(error: unknown): ErrorReport {
  const message = error instanceof Error ? error.message : String(error)
  return { error: { code: codeOf(error) ?? 'ERROR', message, exitCode: exitCodeOf(error), details: detailsOf(error) } }
}

/** An error's message, with control characters escaped. A called function's error also names its causes. */
export function describeFailure(error: unknown): string {
  const causes = codeOf(error) === 'REMOTE_ACTOR_ERROR' ? describeCauses((error as Error).cause) : ''
  return `${error instanceof Error ? error.message : String(error)}${causes}`.split('\n').map(visible).join('\n')
}

function detailsOf(error: unknown): Readonly<Record<string, unknown>> {
  if (error instanceof CommandError) return error.details
  const { actor, mayHaveRun, origin, path, cause } = error as Readonly<Record<string, unknown>>
  switch (codeOf(error)) {
    case 'ACTOR_DIED':
      return { actor, mayHaveRun }
    case 'REMOTE_ACTOR_ERROR':
      return { origin, path, cause: describeCause(cause) }
    default:
      return {}
  }
}

function describeCause(cause: unknown): object {
  if (!(cause instanceof Error)) return { message: describeError(cause) }
  const code = codeOf(cause)
  return { name: cause.name, message: cause.message, ...(code === undefined ? {} : { code }) }
}

function codeOf(error: unknown): string | undefined {
  const code = error instanceof Error ? (error as { code?: unknown }).code : undefined
  return typeof code === 'string' ? code : undefined
}
