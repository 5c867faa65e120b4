/** How Node prints that error when it is uncaught: the class and message, the stack, and the code. */
const RUNS_DO_NOT_FIT =
  /\n +GreenroomError(?: \[\w+\])?: ((?:(?!\n +GreenroomError).)+?)(?:\n {6}at [^\n]*)*\n +code: 'RUNS_DO_NOT_FIT'.*?\n {2}\}/s

/**
 * Leaves only the message if a deployed folder has refused the open runs. It does so by an uncaught error, and its host
 * knows only its last output, which is indented below the failure.
 */
export function withoutErrorDump(failure: string): string {
  const dump = RUNS_DO_NOT_FIT.exec(failure)
  if (dump === null) return failure
  const [reason] = failure.split('\n  ', 1)
  return `${reason}\n  ${dump[1]}${failure.slice(dump.index + dump[0].length)}`
}
