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
4 unknown or ambiguous actor or function, 5 the called function failed, 6 timed out, 130 interrupted.`
